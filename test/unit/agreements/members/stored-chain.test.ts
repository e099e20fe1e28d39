import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { selectStoredChain } from '../../../../src/agreements/members/stored-chain.ts'
import { selectChainItems } from '../../../../src/protocol/members/pinned-chain.ts'
import type { SignedVersion } from '../../../../src/protocol/members/version-chain.ts'
import { toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import { firstVersion, nextVersion, signVersion } from '../../../helpers/agreements/members/version-chains.ts'
import {
  type TestSigner,
  alice,
  attest,
  bob,
  carol,
  dave,
  statement,
  testCurve,
  testSigner,
} from '../../../helpers/protocol/statements.ts'

const stranger = testSigner(9)
const listIds = (chain: readonly SignedVersion[]) => chain.map(({ id }) => id)

/** A single node that adds bob, carol and dave. */
function grow(founder: TestSigner, attempt = { firstRound: 5_000, number: 2 }) {
  const first = firstVersion([[founder, '']], { minimum: 1 })
  const members = [founder, bob, carol, dave].map(({ address }) => ({ signer: address, name: '' }))
  return [first, nextVersion(first, { members, minimum: 3, ...attempt }, [founder])] as const
}

const GENUINE = grow(alice)

function select(others: readonly SignedVersion[], { signers = [bob, carol, alice], hasLocalNode = false } = {}) {
  const rows = [...others, ...GENUINE].toSorted((a, b) => a.version.number - b.version.number).map(toSignedVersionJson)
  const price = attest(statement({ proposer: bob.address }), ...signers)
  const localChains = hasLocalNode ? [GENUINE] : []
  return listIds(selectStoredChain(testCurve, [{ version: 'junk' }, ...rows], { price, localChains }))
}

describe('the chain for a proof file', () => {
  for (const [what, others] of Object.entries({
    "a stranger's first version": [firstVersion([[stranger, 'oslo']], { minimum: 1, number: 9 })],
    "a stranger's chain that lists the members": grow(stranger),
    'a successor without signatures': [nextVersion(GENUINE[1], { deviation: 1, firstRound: 6_000 }, [stranger])],
    'a copy without signatures': [signVersion(GENUINE[1].version, [])],
    'a postponed repeat': grow(alice, { firstRound: 9_000, number: 3 }),
    'a backdated repeat': grow(alice, { firstRound: 1, number: 3 }),
    "a member's own first version": [firstVersion([[carol, '']], { minimum: 1 })],
  })) {
    it(`omits ${what}`, () => assert.deepEqual(select(others), listIds(GENUINE)))
  }

  it('is empty if the price cannot decide, unless a local node can', () => {
    const signers = [bob, carol, dave]
    assert.deepEqual(select([], { signers }), listIds(GENUINE))
    assert.deepEqual(select(grow(stranger), { signers }), [])
    assert.deepEqual(select(grow(stranger), { signers, hasLocalNode: true }), listIds(GENUINE))
  })

  it("is a local node's, even if the table is missing a version, or the node has none", () => {
    const price = attest(statement(), alice, bob, carol)
    const rows = [GENUINE[0]].map(toSignedVersionJson)
    assert.deepEqual(selectStoredChain(testCurve, rows, { price, localChains: [[GENUINE[0]], GENUINE] }), GENUINE)
    assert.deepEqual(
      selectStoredChain(testCurve, grow(stranger).map(toSignedVersionJson), { price, localChains: [[]] }),
      [],
    )
  })

  it('is the one that verifiers prefer if local nodes follow different repeats', () => {
    const price = attest(statement(), alice, bob, carol)
    const rivals = [grow(alice, { firstRound: 9_000, number: 3 }), GENUINE]
    for (const localChains of [rivals, rivals.toReversed()]) {
      assert.deepEqual(selectStoredChain(testCurve, [], { price, localChains }), GENUINE)
    }
  })

  it("has no stranger's signature", () => {
    const rows = [toSignedVersionJson(signVersion(GENUINE[0].version, [alice, stranger]))]
    const [first] = selectStoredChain(testCurve, rows, { price: attest(statement(), alice), localChains: [] })
    assert.deepEqual([...(first?.signatures.keys() ?? [])], [alice.address])
  })

  it("omits the extra versions in a server's list", () => {
    const items = [...grow(stranger), ...GENUINE].map(toSignedVersionJson)
    assert.deepEqual(selectChainItems(items, GENUINE), GENUINE.map(toSignedVersionJson))
  })
})
