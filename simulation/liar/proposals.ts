// The prices and times that the liar proposes. A random change to the bytes of a price would almost never land near the
// limits that co-signers enforce, so these are drawn around those limits.

import { MAX_CO_SIGN_AGE_MS, MAX_CO_SIGN_AHEAD_MS } from '../../src/core/consensus/timing.ts'
import type { Address } from '../../src/protocol/address.ts'
import { formatPrice, isPriceParseError, parsePrice } from '../../src/protocol/price.ts'
import { type PriceStatement, type Round, getRoundAt } from '../../src/protocol/statement.ts'
import { drawOne } from '../runtime/random-streams.ts'
import type { Knowledge } from './knowledge.ts'

/**
 * How far a price may lie beyond the highest or lowest other proposal. Honest signers tolerate 0.1%, and never sign a price
 * that is more than 1% from their own.
 */
const MAX_PRICE_OFFSETS = [0, 0.003, 0.003, 0.009, 0.009, 0.03, 0.2]
/** How far the claimed time may be from the true time. */
const MAX_TIME_OFFSETS_MS = [0, 0, MAX_CO_SIGN_AHEAD_MS, 3 * MAX_CO_SIGN_AHEAD_MS, -2 * MAX_CO_SIGN_AGE_MS]

export function drawProposal(knowledge: Knowledge, proposer: Address): PriceStatement {
  const { random, world } = knowledge
  const { network, source, pairs, intervalMs } = world.scenario.settings
  const pair = drawOne(random, pairs)
  const observedAt = drawObservationTime(knowledge)
  const round = getRoundAt(observedAt, intervalMs)

  const amount = drawAmount(knowledge, pair, round)
  const price = parsePrice(amount.toFixed(2))
  if (isPriceParseError(price)) throw new RangeError(`${amount} is not a valid price for ${pair}`)
  return { network, pair, price, round, observedAt, source, proposer }
}

function drawObservationTime(knowledge: Knowledge): number {
  const { random, nowMs, currentRound, world } = knowledge
  const { intervalMs } = world.settings
  const roundStartMs = currentRound * intervalMs
  if (knowledge.chance('otherRound')) {
    // The start of the previous or the next round, or the end of the previous round.
    return drawOne(random, [roundStartMs - intervalMs, roundStartMs + intervalMs, roundStartMs - 1])
  }
  const offsetMs = Math.floor(random() * drawOne(random, MAX_TIME_OFFSETS_MS))
  return Math.max(roundStartMs, nowMs + offsetMs)
}

function drawAmount({ random, world, statements, key }: Knowledge, pair: string, round: Round): number {
  const proposed = [...statements.values()]
    .filter(({ statement }) => statement.pair === pair && statement.round === round)
    .filter(({ statement }) => statement.proposer !== key.address)
    .map(({ statement }) => Number(formatPrice(statement.price)))
  const marketPrice = world.market.getCents(pair) / 100
  const references = proposed.length > 0 && random() < 0.5 ? proposed : [marketPrice]

  const offset = random() * drawOne(random, MAX_PRICE_OFFSETS)
  const amount = random() < 0.5 ? Math.min(...references) * (1 - offset) : Math.max(...references) * (1 + offset)
  // Other liars may have proposed absurd prices.
  return Math.min(Math.max(amount, marketPrice / 2), 2 * marketPrice)
}
