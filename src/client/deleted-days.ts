// A node that has deleted old days, or has never copied them, returns no rows for them and no error. But its index
// still lists their signed records, which is how the client notices.

import { type Range, groupIntoRanges } from '../lib/ranges.ts'
import type { VerifiedPrice } from './client.d.ts'
import type { KnownRounds } from './known-rounds.ts'
import { PriceError } from './price-error.ts'
import { readRounds } from './read-rounds.ts'

interface PeriodPrices {
  readonly prices: readonly VerifiedPrice[]
  /** Set if the prices start late, because no node has the rows of an old signed day. */
  readonly deletedDayError: PriceError | undefined
}

/**
 * Like {@link readRounds}, but also checks whether the rounds begin with deleted days.
 *
 * @throws {PriceError} in the same cases as {@link readRounds}
 */
export async function readPeriod(known: KnownRounds, rounds: Range): Promise<PeriodPrices> {
  const { provenDays, settings } = known
  const result = await checkStart(known, rounds, await readRounds(known, rounds, settings.onProgress))
  if (result.deletedDayError === undefined || !provenDays.hasUnreachableNodes) return result

  // An archive may only have been slower than the node.
  await provenDays.retryUnreachableNodes([rounds])
  return checkStart(known, rounds, await readRounds(known, rounds))
}

export function createDeletedDayError({ provenDays, intervalMs }: KnownRounds, day: number): PriceError {
  const { first } = provenDays.toRoundRange({ first: day, last: day })
  const message =
    `no node has all prices of the signed day starting at ${new Date(first * intervalMs).toISOString()}, ` +
    'which may have been deleted: add an archive to the nodes, or choose a later time'
  return new PriceError('no-price', message, provenDays.problems)
}

async function checkStart(known: KnownRounds, rounds: Range, prices: readonly VerifiedPrice[]): Promise<PeriodPrices> {
  const { provenDays } = known
  for (const unpriced of listUnpricedRanges(known, rounds, prices).toReversed()) {
    const countBefore = provenDays.getPrices(unpriced).length
    const day = await provenDays.findDeletedDay(unpriced)
    if (day !== undefined) return { prices, deletedDayError: createDeletedDayError(known, day) }

    const wasServedLate = provenDays.getPrices(unpriced).length > countBefore
    if (wasServedLate) return checkStart(known, rounds, await readRounds(known, rounds))
  }
  return { prices, deletedDayError: undefined }
}

/**
 * Returns the rounds before the first price, and the empty days from there to the first price of a signed day. Deleted
 * days can follow a price, because old days that were never signed are kept.
 */
function listUnpricedRanges(
  { provenDays, newestRound }: KnownRounds,
  rounds: Range,
  prices: readonly VerifiedPrice[],
): readonly Range[] {
  const firstRound = prices[0]?.round ?? rounds.last + 1
  const beforeFirstPrice = firstRound > rounds.first ? [{ first: rounds.first, last: firstRound - 1 }] : []
  if (prices.length === 0) return beforeFirstPrice

  const lastRound = provenDays.getPrices(rounds)[0]?.round ?? Math.min(rounds.last, newestRound)
  const earlyRounds = prices
    .filter(({ round }) => round <= lastRound)
    .map(({ round }) => ({ first: round, last: round }))
  const pricedDays = new Set(provenDays.getDaysCovering(earlyRounds))
  const days = provenDays.getDaysCovering([{ first: firstRound, last: lastRound }])
  const emptyDays = groupIntoRanges(days.filter((day) => !pricedDays.has(day)))
  return [...beforeFirstPrice, ...emptyDays.map((run) => provenDays.toRoundRange(run))]
}
