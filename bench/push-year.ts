import process from 'node:process'
import { DEVIATION_SCALE } from '../src/protocol/network.ts'
import type { Price } from '../src/protocol/price.ts'
import type { Round } from '../src/protocol/statement.ts'
import type { FeedPrice } from '../src/addons/push/feed-contract.ts'
import { getDueReason } from '../src/addons/push/feed-pusher.ts'
import type { FeedOptions } from '../src/addons/push/feed-options.ts'
import { seededRandom } from '../test/helpers/seeded-random.ts'

/**
 * Prints how many transactions `gossip-price push` sends in a year, for the table in docs/feed-updates.md. Run it with
 * `node bench/push-year.ts`.
 *
 * The price follows a geometric random walk whose annual volatility is about the same as ether's.
 */

const HOUR_MS = 3_600_000
const INTERVAL_MS = HOUR_MS / 6
const ROUNDS = (365 * 24 * HOUR_MS) / INTERVAL_MS
/** The standard deviation of the price's logarithm over one year. */
const VOLATILITY = 0.7
/** The delay from the observation of a price to its transaction. */
const PUSH_DELAY_MS = 31_000
const HEARTBEAT_HOURS = [1, 6, 24]
const DEVIATION_PERCENTAGES = [0.5, 1, 2, 5]

const random = seededRandom(1)

/** Draws from the standard normal distribution with the Box–Muller transform. */
function drawNormal(): number {
  const radiusSample = (random.below(2 ** 32) + 1) / 2 ** 32
  const angleSample = random.below(2 ** 32) / 2 ** 32
  return Math.sqrt(-2 * Math.log(radiusSample)) * Math.cos(2 * Math.PI * angleSample)
}

/** Returns one price for each round of the year. */
function simulatePrices(): readonly Price[] {
  const prices: Price[] = []
  let logPrice = Math.log(3_000)
  for (let round = 0; round < ROUNDS; round++) {
    logPrice += (VOLATILITY / Math.sqrt(ROUNDS)) * drawNormal()
    // Round to six decimals, and then scale to the 18 decimals of a `Price`.
    const microDollars = BigInt(Math.round(Math.exp(logPrice) * 1e6))
    prices.push((microDollars * 10n ** 12n) as Price)
  }
  return prices
}

function countPushes(prices: readonly Price[], rules: Pick<FeedOptions, 'heartbeatMs' | 'deviation'>): number {
  let priceOnChain: FeedPrice | undefined
  let pushes = 0
  for (const [index, price] of prices.entries()) {
    const timeMs = index * INTERVAL_MS
    const latest = { price, round: index as Round }
    // The heartbeat can expire at any time while this price is the latest, so check just before the next one arrives.
    const nowMs = timeMs + INTERVAL_MS + PUSH_DELAY_MS - 1
    if (getDueReason(priceOnChain, latest, { ...rules, nowMs }) === undefined) continue
    priceOnChain = { ...latest, timeMs }
    pushes++
  }
  return pushes
}

const yearOfPrices = simulatePrices()
const headers = HEARTBEAT_HOURS.map((hours) => `heartbeat ${hours} h`)
process.stdout.write(`| deviation | ${headers.join(' | ')} |\n`)
for (const percent of DEVIATION_PERCENTAGES) {
  const tenthsOfPercent = BigInt(percent * 10)
  const deviation = (DEVIATION_SCALE * tenthsOfPercent) / 1_000n
  const counts = HEARTBEAT_HOURS.map((hours) => countPushes(yearOfPrices, { heartbeatMs: hours * HOUR_MS, deviation }))
  process.stdout.write(`| ${percent}% | ${counts.map((count) => count.toLocaleString('en')).join(' | ')} |\n`)
}
