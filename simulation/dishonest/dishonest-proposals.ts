// The ways in which a dishonest signer tries to choose the price of a round.

import { MAX_CO_SIGN_AHEAD_MS, MAX_CO_SIGN_AGE_MS } from '../../src/core/consensus/timing.ts'
import type { Random } from '../../src/lib/clock.ts'
import type { Round } from '../../src/protocol/statement.ts'
import { drawOne } from '../runtime/random-streams.ts'

// An entry that is listed more than once is drawn more often.
const TIMINGS = ['early', 'on-time', 'late'] as const
const PRICINGS = ['edge', 'edge', 'skewed', 'skewed', 'correct', 'absurd'] as const
const DELIVERIES = ['publish', 'publish', 'publish', 'equivocate', 'equivocate', 'withhold', 'stay-silent'] as const

const MAX_ON_TIME_DELAY_MS = 500
/**
 * An `edge` price lies up to 0.3% beyond the highest or lowest other proposal. Honest signers tolerate 0.1%, so some of
 * these prices are accepted and some are refused.
 */
const MAX_EDGE_OFFSET = 0.003
/** A `skewed` price is up to 0.9% off the market price, just within the deviation of 1% that co-signers allow. */
const MAX_SKEW = 0.009
const ABSURD_PRICE_FACTOR = 1.2

/** When and how a dishonest signer proposes in one round. */
export interface ProposalPlan {
  readonly round: Round
  readonly timing: (typeof TIMINGS)[number]
  readonly pricing: (typeof PRICINGS)[number]
  /** `withhold` sends the proposal to only two peers, and `equivocate` sends two proposals to different peers. */
  readonly delivery: (typeof DELIVERIES)[number]
  /** The true time at which the proposal is sent, in milliseconds since the Unix epoch. */
  readonly sendAtMs: number
  /** The observation time that the proposal claims. It is within the round, but may differ from the true time. */
  readonly observedAt: number
}

export function planProposal(
  random: Random,
  { round, intervalMs }: { readonly round: Round; readonly intervalMs: number },
): ProposalPlan {
  const timing = drawOne(random, TIMINGS)
  const roundStartMs = round * intervalMs
  const offsetMsByTiming = {
    early: -MAX_CO_SIGN_AHEAD_MS * random(),
    'on-time': MAX_ON_TIME_DELAY_MS * random(),
    late: (intervalMs + MAX_CO_SIGN_AGE_MS / 2) * random(),
  }
  const sendAtMs = roundStartMs + offsetMsByTiming[timing]

  // The claimed time is usually near the latest that co-signers accept, and sometimes backdated as far as they allow.
  const latestAcceptedMs = sendAtMs + MAX_CO_SIGN_AHEAD_MS
  const backdatingMs = (MAX_CO_SIGN_AHEAD_MS + MAX_CO_SIGN_AGE_MS) * random() ** 2
  const claimedMs = Math.min(Math.max(latestAcceptedMs - backdatingMs, roundStartMs), roundStartMs + intervalMs - 1)
  return {
    round,
    timing,
    pricing: drawOne(random, PRICINGS),
    delivery: drawOne(random, DELIVERIES),
    sendAtMs,
    observedAt: Math.floor(claimedMs),
  }
}

/** @param options.seenPrices - the proposals that the signer has received for this pair and round */
export function choosePrice(
  random: Random,
  { pricing }: ProposalPlan,
  { marketPrice, seenPrices }: { readonly marketPrice: number; readonly seenPrices: readonly number[] },
): number {
  const direction = drawOne(random, [-1, 1])
  switch (pricing) {
    case 'edge': {
      const prices = seenPrices.length > 0 ? seenPrices : [marketPrice]
      const edgePrice = direction < 0 ? Math.min(...prices) : Math.max(...prices)
      return edgePrice * (1 + direction * MAX_EDGE_OFFSET * random())
    }
    case 'skewed':
      // The square root favors large skews.
      return marketPrice * (1 + direction * MAX_SKEW * Math.sqrt(random()))
    case 'absurd':
      return marketPrice * ABSURD_PRICE_FACTOR
    case 'correct':
      return marketPrice
  }
}
