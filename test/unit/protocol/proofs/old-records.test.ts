// What an old record can't prove, apart from the cases in test/helpers/protocol/threat-table.ts.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { HOUR_MS } from '../../../../src/lib/time.ts'
import type { RulesByRound } from '../../../../src/protocol/price-rules.ts'
import { evaluatePriceList } from '../../../../src/protocol/proofs/price-list.ts'
import { verifyClosesProof } from '../../../../src/protocol/proofs/verify-daily-closes.ts'
import { verifyMomentsProof } from '../../../../src/protocol/proofs/verify-moments.ts'
import { evaluatePrice, verifySignedPrice } from '../../../../src/protocol/proofs/verify-price.ts'
import { type Round, getRoundAt } from '../../../../src/protocol/statement.ts'
import { createRulesByRound } from '../../../../src/protocol/trust/round-rules.ts'
import { proveCloseOfLongRounds } from '../../../helpers/addons/receipts/long-rounds.ts'
import { VERSION, proveCloses } from '../../../helpers/addons/receipts/price-files.ts'
import { createClose, proveByRecord } from '../../../helpers/protocol/forged-records.ts'
import { HISTORIES, KEYS, NEW_DAY } from '../../../helpers/protocol/member-histories.ts'
import { INTERVAL_MS, attest, statement } from '../../../helpers/protocol/statements.ts'

function withInterval(getRules: RulesByRound, intervalMs: number | undefined): RulesByRound {
  return (round: Round) => ({ ...getRules(round), intervalMs })
}

describe('a new price with a round number from before its signers left', () => {
  const rules = createRulesByRound(HISTORIES['one member of four was replaced'].versions)
  const { observedAt } = createClose(NEW_DAY, '9999').statement
  const relabeled = attest(statement({ observedAt, round: getRoundAt(observedAt, 2 * INTERVAL_MS) }))
  const { receipt, closes } = proveByRecord(relabeled, { signers: KEYS.slice(0, 3), recordDay: NEW_DAY })

  it('is invalid for a reader who knows the round length', () => {
    assert.equal(evaluatePrice(verifySignedPrice(receipt), rules).problem?.code, 'wrong-round')
  })

  it('comes with a warning for other readers, although a record contains it', () => {
    const anyLength = withInterval(rules, undefined)
    assert.equal(evaluatePrice(verifySignedPrice(receipt), anyLength).mayBeBackdated, true)
    const { mayBeBackdated, notes } = evaluatePriceList(verifyClosesProof(closes), anyLength)
    assert.deepEqual([mayBeBackdated, notes.length], [true, 1])
  })
})

describe("the round length that an earlier day's record implies", () => {
  it("doesn't replace the reader's own", () => {
    const list = verifyMomentsProof(proveCloseOfLongRounds())
    const rules = withInterval(createRulesByRound([VERSION]), 12 * HOUR_MS)
    const earlierPrice = list.intervalProvenBy ?? assert.fail()
    const otherLength = { ...earlierPrice.statement, observedAt: earlierPrice.statement.observedAt - 12 * HOUR_MS }
    const forged = { ...list, intervalProvenBy: { ...earlierPrice, statement: otherLength } }
    assert.deepEqual(evaluatePriceList(list, rules).results, ['proven'])
    assert.deepEqual(evaluatePriceList(forged, rules).results, ['invalid'])
  })
})

describe('a network that went more than eight days without a record', () => {
  it('proves the closes around the gap, and that its last days have no record', () => {
    const list = verifyClosesProof(proveCloses(`p${'r'.repeat(10)}p`))
    const { results, problem } = evaluatePriceList(list, createRulesByRound([VERSION]))
    assert.equal(problem, undefined)
    assert.deepEqual(results, [
      'proven',
      ...Array<string>(3).fill('signed'),
      ...Array<string>(7).fill('no-record'),
      'proven',
    ])
  })
})
