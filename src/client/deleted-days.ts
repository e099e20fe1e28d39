// A node that has deleted old days, or has never copied them, returns no rows for them and no error. But its index
// still lists their signed records, which is how the client notices.

import type { Range } from '../lib/ranges.ts'
import type { VerifiedPrice } from './client.d.ts'
import type { KnownRounds } from './known-rounds.ts'
import { PriceError } from './price-error.ts'
import { readRounds } from './read-rounds.ts'

interface PeriodPrices {
  readonly prices: readonly VerifiedPrice[]
  /** Set if the prices start late, because no node has the rows of an earlier signed day. */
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
  const firstPricedRound = prices[0]?.round ?? rounds.last + 1
  if (firstPricedRound <= rounds.first) return { prices, deletedDayError: undefined }

  const unpricedRounds = { first: rounds.first, last: firstPricedRound - 1 }
  const countProvenPrices = (): number => known.provenDays.getPrices(unpricedRounds).length
  const countBefore = countProvenPrices()
  const day = await known.provenDays.findDeletedDay(unpricedRounds)
  if (day !== undefined) return { prices, deletedDayError: createDeletedDayError(known, day) }

  // A node may have served the day only now.
  if (countProvenPrices() > countBefore) return checkStart(known, rounds, await readRounds(known, rounds))
  return { prices, deletedDayError: undefined }
}
