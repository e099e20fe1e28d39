// The ways in which a dishonest signer tries to choose the price of a round.

import { MAX_CO_SIGN_AHEAD_MS, MAX_CO_SIGN_AGE_MS } from '../../src/core/consensus/timing.ts'
import type { Random } from '../../src/lib/clock.ts'
import type { Round } from '../../src/protocol/statement.ts'
import { drawOne } from '../runtime/random-streams.ts'

// A repeated entry is drawn more often.
const TIMINGS = ['early', 'on-time', 'late'] as const
const PRICINGS = ['edge', 'edge', 'skewed', 'skewed', 'correct', 'false'] as const
const DELIVERIES = ['publish', 'publish', 'publish', 'equivocate', 'equivocate', 'withhold', 'stay-silent'] as const

export interface ProposalPlan {
  readonly round: Round
  readonly timing: (typeof TIMINGS)[number]
  readonly pricing: (typeof PRICINGS)[number]
  /** `withhold` sends the proposal to two peers only; `equivocate` sends two proposals to different peers. */
  readonly delivery: (typeof DELIVERIES)[number]
  /** The true time at which the proposal is sent, in milliseconds since the Unix epoch. */
  readonly sendAtMs: number
  /** The time that the proposal claims: any within its round that the others still accept. */
  readonly observedAt: number
}

export function planProposal(
  random: Random,
  { round, intervalMs }: { readonly round: Round; readonly intervalMs: number },
): ProposalPlan {
  const timing = drawOne(random, TIMINGS)
  const startMs = round * intervalMs
  const offsetsMs = {
    early: -MAX_CO_SIGN_AHEAD_MS * random(),
    'on-time': 500 * random(),
    late: (intervalMs + MAX_CO_SIGN_AGE_MS / 2) * random(),
  }
  const sendAtMs = startMs + offsetsMs[timing]
  // Mostly near the latest time that is accepted, and sometimes backdated as far as possible.
  const claimedMs = sendAtMs + MAX_CO_SIGN_AHEAD_MS - (MAX_CO_SIGN_AHEAD_MS + MAX_CO_SIGN_AGE_MS) * random() ** 2
  const observedAt = Math.floor(Math.min(Math.max(claimedMs, startMs), startMs + intervalMs - 1))
  return {
    round,
    timing,
    pricing: drawOne(random, PRICINGS),
    delivery: drawOne(random, DELIVERIES),
    sendAtMs,
    observedAt,
  }
}

/** @param known - `seenPrices`: the proposals that the signer has received for this pair and round */
export function choosePrice(
  random: Random,
  { pricing }: ProposalPlan,
  { marketPrice, seenPrices }: { readonly marketPrice: number; readonly seenPrices: readonly number[] },
): number {
  const direction = drawOne(random, [-1, 1])
  switch (pricing) {
    case 'edge': {
      // Up to 0.3% beyond the others: on both sides of the tolerance of 0.1%.
      const prices = seenPrices.length > 0 ? seenPrices : [marketPrice]
      const edge = direction < 0 ? Math.min(...prices) : Math.max(...prices)
      return edge * (1 + direction * 0.003 * random())
    }
    case 'skewed':
      // As far as the allowed deviation of 1% lets it.
      return marketPrice * (1 + direction * 0.009 * Math.sqrt(random()))
    case 'false':
      return marketPrice * 1.2
    case 'correct':
      return marketPrice
  }
}
