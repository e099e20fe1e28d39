import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  STRAGGLER_MS,
  findLeftOutReason,
  getPatienceMs,
  includesHonestProposer,
  isLate,
  judgeRange,
} from '../../../../src/core/consensus/honest-range.ts'
import { findUncoveredSide } from '../../../../src/core/consensus/price-evidence.ts'
import type { PriceStatement } from '../../../../src/protocol/statement.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  price,
  statement,
} from '../../../helpers/protocol/statements.ts'

const SETTINGS = createSettings([alice, bob, carol, dave])
const PATIENCE_MS = getPatienceMs(INTERVAL_MS)

function propose({ address }: TestSigner, amount: string, observedAt = OBSERVED_AT): PriceStatement {
  return statement({ proposer: address, price: price(amount), observedAt })
}

/** Judges a proposal in a round without a price. The signer has fetched the same price itself. */
function judge(judged: PriceStatement, others: readonly PriceStatement[], waitedMs: number): string {
  const proposals = { all: [judged, ...others], withQuorum: [] }
  return judgeRange(judged, proposals, SETTINGS, { localPrices: [judged.price], waitedMs, untilDeadlineMs: 1_000 }).kind
}

// In each test, dave makes a second proposal. For comparison, carol then makes that proposal instead.
describe('the range check counts a signer with two proposals once', () => {
  it('among the proposers at or below a price', () => {
    const outcomes = [dave, carol].map((signer) =>
      judge(propose(dave, '2980'), [propose(signer, '2970'), propose(alice, '3000'), propose(bob, '3000')], 0),
    )
    assert.deepEqual(outcomes, ['wait', 'pass'])
  })

  it('among the proposers at or above a price', () => {
    const outcomes = [dave, carol].map((signer) =>
      judge(propose(dave, '3020'), [propose(signer, '3030'), propose(alice, '3000'), propose(bob, '3000')], 0),
    )
    assert.deepEqual(outcomes, ['wait', 'pass'])
  })

  it('in a simultaneous quorum, after which evidence alone is not enough', () => {
    const outcomes = [dave, carol].map((signer) =>
      judge(propose(alice, '3000'), [propose(dave, '3020'), propose(signer, '3030')], PATIENCE_MS),
    )
    assert.deepEqual(outcomes, ['pass', 'wait'])
  })

  it('when it determines how many signers are absent', () => {
    const others = [propose(bob, '3020'), propose(dave, '3020')]
    const outcomes = [dave, carol].map((signer) =>
      judge(propose(alice, '3000'), [...others, propose(signer, '3030')], 2 * PATIENCE_MS),
    )
    assert.deepEqual(outcomes, ['pass', 'wait'])
  })

  it('among the proposers that make a later proposal late', () => {
    const later = propose(alice, '3000', OBSERVED_AT + STRAGGLER_MS + 1)
    const signed = propose(bob, '3000')
    const outcomes = [dave, carol].map((signer) => {
      const all = [later, signed, propose(dave, '3000'), propose(signer, '3001')]
      return isLate(later, { all, withQuorum: [signed] }, SETTINGS)
    })
    assert.deepEqual(outcomes, [false, true])
  })

  it('when it decides whether a proposer must be honest', () => {
    const outcomes = [dave, carol].map((signer) =>
      includesHonestProposer([propose(dave, '3000'), propose(signer, '3001')], SETTINGS),
    )
    assert.deepEqual(outcomes, [false, true])
  })
})

describe('once a round has a price', () => {
  const [signed, ...others] = [propose(bob, '3000'), propose(carol, '3000'), propose(dave, '3000')] as const
  const getProposals = (judged: PriceStatement) => ({ all: [judged, signed, ...others], withQuorum: [signed] })
  const explain = (judged: PriceStatement, wasRefusedForPrice = false) =>
    findLeftOutReason({ statement: judged, wasRefusedForPrice }, getProposals(judged), SETTINGS)

  it('a late proposal is refused, although it has support and evidence', () => {
    const late = propose(alice, '3000', OBSERVED_AT + STRAGGLER_MS + 1)
    const state = { localPrices: [late.price], waitedMs: 0, untilDeadlineMs: 1_000 }
    assert.deepEqual(judgeRange(late, getProposals(late), SETTINGS, state), { kind: 'late' })
    assert.equal(explain(late), 'late')
  })

  it('a proposal without support is refused, however long the signer has waited', () => {
    const edge = propose(alice, '3020')
    const state = { localPrices: [edge.price], waitedMs: 10 * PATIENCE_MS, untilDeadlineMs: 1_000 }
    assert.deepEqual(judgeRange(edge, { all: [edge, signed], withQuorum: [signed] }, SETTINGS, state), { kind: 'edge' })
  })

  it('a proposal counts as left out only if it has no evidence, or was refused for its price', () => {
    assert.equal(explain(propose(alice, '3020')), 'edge')
    assert.equal(explain(propose(alice, '3000'), true), 'edge')
    assert.equal(explain(propose(alice, '3000')), undefined)
  })
})

it('proposals form a simultaneous quorum only within 30 seconds', () => {
  const outcomes = [-30_001, -30_000, 30_000, 30_001].map((offsetMs) => {
    const others = [propose(bob, '3020'), propose(carol, '3030', OBSERVED_AT + offsetMs)]
    return judge(propose(alice, '3000'), others, PATIENCE_MS)
  })
  assert.deepEqual(outcomes, ['pass', 'wait', 'wait', 'pass'])
})

it('a signer waits for a quorum of proposals for half a round, and at most 20 seconds', () => {
  assert.deepEqual([getPatienceMs(10_000), getPatienceMs(600_000)], [5_000, 20_000])
})

it('a local price is evidence on both sides only within 0.1%', () => {
  const sides = ['2990', '2999', '3001', '3010'].map((local) => findUncoveredSide(price('3000'), price(local)))
  assert.deepEqual(sides, ['above', undefined, undefined, 'below'])
})
