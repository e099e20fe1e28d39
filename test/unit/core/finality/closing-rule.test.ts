import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type RoundSignatures, hasAllPossibleRows } from '../../../../src/core/finality/closing-rule.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { attest, createSettings } from '../../../helpers/core/test-driver.ts'
import {
  alice,
  bob,
  dave,
  digest,
  round,
  statement,
  testSigner,
  testSigners,
} from '../../../helpers/protocol/statements.ts'

const ROUND = statement().round
const ID = digest(statement())

interface Options extends Partial<RoundSignatures> {
  readonly signerCount?: number
  readonly quorum?: number
  readonly rows?: readonly { readonly id: StatementId }[]
}

/** The lists belong to the first signers, in order. */
const toLists = (lists: StatementId[][]) => new Map(lists.map((ids, index) => [testSigner(index + 1).address, ids]))
const createEmptyLists = (length: number) => Array.from({ length }, () => [])

function isFinal(lists: StatementId[][], { signerCount = 4, quorum = 3, rows = [], ...known }: Options = {}) {
  const settings = createFixedSettings({ ...createSettings(testSigners(signerCount)), minimumSigners: quorum })
  const seen = [{ id: ID, signatures: new Map() }]
  return hasAllPossibleRows(ROUND, rows, { lists: toLists(lists), seen, lowestQuorum: quorum, ...known }, settings)
}

describe('finality by closing', () => {
  for (const [quorum, signerCount, required] of [
    [2, 2, 2],
    [2, 3, 2],
    [3, 3, 3],
    [3, 4, 3],
    [3, 5, 4],
    [3, 7, 6],
    [5, 7, 5],
    [5, 9, 7],
  ] as const) {
    it(`needs ${required} lists with a quorum of ${quorum} of ${signerCount}`, () => {
      assert.equal(isFinal(createEmptyLists(required - 1), { quorum, signerCount }), false)
      assert.equal(isFinal(createEmptyLists(required), { quorum, signerCount }), true)
    })
  }

  it("never rests on a single node's list", () => {
    assert.equal(isFinal([[]], { quorum: 1, signerCount: 1 }), false)
  })

  it('needs a row for each statement that a quorum has listed', () => {
    assert.equal(isFinal([[ID], [ID], [], []]), true)
    assert.equal(isFinal([[ID], [ID], [ID], []]), false)
    assert.equal(isFinal([[ID], [ID], [ID], []], { rows: [{ id: ID }] }), true)
  })

  it('assumes that a signer without a list signs everything', () => {
    assert.equal(isFinal([[ID], [], []]), true)
    assert.equal(isFinal([[ID], [ID], []]), false)
  })

  it('counts a signature that a list omits', () => {
    assert.equal(isFinal([[ID], [], []], { seen: [attest(statement(), bob)] }), false)
    assert.equal(isFinal([[ID], [], []], { seen: [attest(statement(), alice, bob)], rows: [{ id: ID }] }), true)
  })

  it('assumes that dishonest signers omit a statement that this node has missed', () => {
    assert.equal(isFinal([[ID], [ID], [], []], { seen: [] }), false)
    assert.equal(isFinal([[ID], [], []], { seen: [] }), false)
    assert.equal(isFinal([[ID], [ID], [], []], { seen: [], rows: [{ id: ID }] }), true)
  })

  it("isn't delayed by a statement that one signer has made up", () => {
    assert.equal(isFinal([[ID], [], [], []], { seen: [] }), true)
  })

  it('counts each signer once', () => {
    assert.equal(isFinal([[ID, ID], [], []], { seen: [attest(statement(), alice, dave)] }), true)
  })

  it('allows for rows with the former quorum after it was raised', () => {
    assert.equal(isFinal([[ID], [ID], [], []], { lowestQuorum: 2 }), false)
    assert.equal(isFinal([[], [], []], { lowestQuorum: 2 }), false)
  })

  it("ignores the list of a key that isn't a signer in the round", () => {
    const entries = testSigners(5).map(({ address }) => ({
      address,
      fromRound: undefined,
      toRound: address === alice.address ? round(ROUND - 1) : undefined,
    }))
    const settings = createFixedSettings({ ...createSettings(testSigners(5)), signers: createSignerSet(entries) })
    const check = (listCount: number) =>
      hasAllPossibleRows(
        ROUND,
        [],
        { lists: toLists(createEmptyLists(listCount)), seen: [], lowestQuorum: 3 },
        settings,
      )
    assert.deepEqual([check(3), check(4)], [false, true])
  })
})
