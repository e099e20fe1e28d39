import process from 'node:process'
import { DEVIATION_SCALE } from '../src/protocol/network.ts'
import type { Price } from '../src/protocol/price.ts'
import type { Round } from '../src/protocol/statement.ts'
import type { FeedPrice } from '../src/push/feed-contract.ts'
import { getDueReason } from '../src/push/feed-pusher.ts'
import type { FeedOptions } from '../src/push/feed-options.ts'
import { seededRandom } from '../test/helpers/seeded-random.ts'

/**
 * Prints how many prices `gossip-price push` sends in a year, for the table in docs/contracts.md: node bench/push-year.ts
 *
 * The price is a random walk in which the logarithm changes by 70 % in a year (standard deviation), about as that of ether.
 */

const HOUR_MS = 3_600_000
const INTERVAL_MS = HOUR_MS / 6
const ROUNDS = (365 * 24 * HOUR_MS) / INTERVAL_MS
const VOLATILITY = 0.7
/** Between the observation of a price and its transaction. */
const WRITTEN_AFTER_MS = 31_000

const random = seededRandom(1)
let logarithm = Math.log(3_000)
const prices = Array.from({ length: ROUNDS }, () => {
  logarithm += (VOLATILITY / Math.sqrt(ROUNDS)) * normal()
  return BigInt(Math.round(Math.exp(logarithm) * 1e6)) * 10n ** 12n
})

/** A random number with the standard normal distribution: Box–Muller. */
function normal(): number {
  const [a, b] = [random.below(2 ** 32) + 1, random.below(2 ** 32)]
  return Math.sqrt(-2 * Math.log(a / 2 ** 32)) * Math.cos((2 * Math.PI * b) / 2 ** 32)
}

function pushesWith(rules: Pick<FeedOptions, 'heartbeatMs' | 'deviation'>): number {
  let stored: FeedPrice | undefined
  let pushes = 0
  for (const [index, value] of prices.entries()) {
    const timeMs = index * INTERVAL_MS
    const next = { price: value as Price, round: index as Round }
    // The heartbeat can end at any moment until the next price.
    const nowMs = timeMs + INTERVAL_MS + WRITTEN_AFTER_MS - 1
    if (getDueReason(stored, next, { ...rules, nowMs }) === undefined) continue
    stored = { price: next.price, round: next.round, timeMs }
    pushes++
  }
  return pushes
}

const HEARTBEATS = [1, 6, 24]
process.stdout.write(`| deviation | ${HEARTBEATS.map((hours) => `heartbeat ${hours} h`).join(' | ')} |\n`)
for (const percent of [0.5, 1, 2, 5]) {
  const deviation = (DEVIATION_SCALE * BigInt(percent * 10)) / 1_000n
  const cells = HEARTBEATS.map((hours) => pushesWith({ heartbeatMs: hours * HOUR_MS, deviation }).toLocaleString('en'))
  process.stdout.write(`| ${percent} % | ${cells.join(' | ')} |\n`)
}
