import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { surveyDay } from '../../../../src/db/verify/day-survey.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import type { Attestation, PriceStatement } from '../../../../src/protocol/statement.ts'
import { createRowRules } from '../../../../src/protocol/trust/round-rules.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { rawRow } from '../../../helpers/db/verify/raw-rows.ts'
import {
  INTERVAL_MS,
  type TestSigner,
  alice,
  attest,
  bob,
  carol,
  dave,
  price,
  round,
  statement,
  testCurve,
  testSigner,
} from '../../../helpers/protocol/statements.ts'

const FIRST_ROUND = statement().round
const STRANGER = testSigner(9)
const BASE = createSettings([alice, bob, carol])
/** Dave is listed, but only for later rounds. */
const SETTINGS = createFixedSettings({
  ...BASE,
  minimumSigners: 3,
  signers: createSignerSet([
    ...BASE.signers.entries,
    { address: dave.address, fromRound: round(FIRST_ROUND + 50), toRound: undefined },
  ]),
})

/** The first signer is the proposer. */
function createRow(
  laterRounds: number,
  signers: readonly TestSigner[],
  changes: Partial<PriceStatement> = {},
): Attestation {
  const observedAt = statement().observedAt + laterRounds * INTERVAL_MS
  return attest(statement({ observedAt, proposer: (signers[0] as TestSigner).address, ...changes }), ...signers)
}

function survey(rows: readonly Attestation[], { hasMembers = false } = {}) {
  const sources = {
    curve: testCurve,
    settings: SETTINGS,
    rowRules: createRowRules(SETTINGS, () => hasMembers),
    yieldIfDue: async () => undefined,
    table: { readRawRows: async () => rows.map((row) => rawRow(row)) },
    copies: { findLost: () => [] },
  }
  return surveyDay(sources, { from: FIRST_ROUND, before: round(FIRST_ROUND + 10) })
}

/** Returns the status of the last row, which must not be valid. */
async function judge(...rows: readonly Attestation[]): Promise<unknown> {
  return (await survey(rows)).groups.at(-1)?.status
}

describe('a row without a quorum', () => {
  const valid = createRow(1, [alice, bob, carol])

  it('holds its day if enough listed keys have signed it, even if its round has a price', async () => {
    assert.equal(await judge(valid, createRow(1, [bob, carol, dave])), 'holds')
    assert.equal(await judge(valid, createRow(1, [bob, carol, STRANGER])), 'invalid')
  })

  it('holds its day if a listed key has signed it and its round would otherwise have no price', async () => {
    assert.equal(await judge(valid, createRow(2, [bob])), 'holds')
    assert.equal(await judge(valid, createRow(2, [bob], { pair: 'ETH-EUR' })), 'invalid')
  })

  it("of strangers can hold only a day's rounds before its first price", async () => {
    const later = createRow(3, [alice, bob, carol])
    assert.equal(await judge(valid, later, createRow(0, [STRANGER])), 'holds-if-first')
    assert.equal(await judge(valid, later, createRow(2, [STRANGER])), 'invalid')
    const otherPair = createRow(1, [alice, bob, carol], { pair: 'ETH-EUR' })
    assert.equal(await judge(otherPair, createRow(1, [STRANGER])), 'invalid')
  })

  it('holds nothing if it is disputed, or if members have signed the rules', async () => {
    assert.equal(await judge(createRow(2, [bob]), createRow(2, [bob], { price: price('1') })), 'invalid')
    assert.equal((await survey([createRow(2, [bob])], { hasMembers: true })).groups[0]?.status, 'invalid')
  })

  it('is reported separately from the valid rows', async () => {
    const { groups } = await survey([valid, createRow(2, [bob])])
    assert.deepEqual(
      groups.map(({ status }) => status),
      ['valid', 'holds'],
    )
  })

  it('is grouped with the rows of the same signers, and gives its day no price', async () => {
    const { groups, hasPrice } = await survey([2, 1, 4, 3].map((laterRounds) => createRow(laterRounds, [bob])))
    assert.deepEqual(
      groups.map(({ signers, first, last, rowCount }) => [
        signers,
        first.round - FIRST_ROUND,
        last.round - FIRST_ROUND,
        rowCount,
      ]),
      [[[bob.address], 1, 4, 4]],
    )
    assert.deepEqual([hasPrice, (await survey([valid])).hasPrice], [false, true])
  })
})
