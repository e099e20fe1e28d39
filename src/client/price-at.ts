import { mapInParallel } from '../lib/async.ts'
import { type Range, countBefore, mergeRanges } from '../lib/ranges.ts'
import { DAY_MS, HOUR_MS } from '../lib/time.ts'
import { getRoundAt } from '../protocol/statement.ts'
import type * as Api from './client.d.ts'
import { type KnownRounds, findArchiveRangeError, loadKnownRounds } from './known-rounds.ts'
import { PriceError } from './price-error.ts'
import { queryNodes } from './query-nodes.ts'
import { readRounds } from './read-rounds.ts'
import { computeRoundPrices } from './round-prices.ts'
import { type Settings, parseSettings, parseTimeArgument } from './settings.ts'

/** A spreadsheet can have thousands of timestamps without a price, which is too many for one error message. */
const MAX_LISTED_ERRORS = 10

/** Returns the verified price at a time, or at each time in a list. client.d.ts has the documentation for users. */
export const priceAt = (async (pair: string, times: Api.Moment | Api.Moment[], options: Api.PriceOptions) => {
  const settings = parseSettings(pair, options)
  if (Array.isArray(times)) {
    const timesMs = times.map((time) => (isEmptyCell(time) ? undefined : parseTimeArgument(time, settings)))
    return findPricesAt(timesMs, settings, options)
  }

  // `onMissing` only applies to lists.
  const [price] = await findPricesAt([parseTimeArgument(times, settings)], settings, { maxAgeMs: options.maxAgeMs })
  return price
}) as typeof Api.priceAt

/**
 * Looks up the price for each time. The fraction that is reported to `onProgress` goes from 0 to 0.5 while signed days are read,
 * to 0.75 while other rounds are read, and to 1 during the lookups.
 *
 * @param entries - undefined stands for an empty cell in the user's list
 * @throws {PriceError} if an entry has no price and there is no `onMissing` callback
 */
async function findPricesAt(
  entries: readonly (number | undefined)[],
  settings: Settings,
  options: Pick<Api.PriceOptions, 'maxAgeMs' | 'onMissing'>,
): Promise<readonly (Api.VerifiedPrice | undefined)[]> {
  const { onProgress } = settings
  const timesMs = entries.filter((timeMs) => timeMs !== undefined)
  const newestMs = timesMs.reduce((newest, timeMs) => Math.max(newest, timeMs), 0)
  const known = await loadKnownRounds(settings, { fromMs: newestMs - HOUR_MS, toMs: newestMs + 1 })
  const maxAgeMs = options.maxAgeMs ?? 2 * known.intervalMs

  // Read each signed day once, however many of the times fall on it.
  const neededRounds = timesMs.map((timeMs) => getRoundsBefore(known, timeMs, maxAgeMs))
  await known.provenDays.read(neededRounds, (fraction) => onProgress?.(fraction / 2))
  const provenOutcomes = new Map(timesMs.map((timeMs) => [timeMs, findProvenPrice(known, timeMs, maxAgeMs)]))

  // Read each other round once too. One request per time would take minutes for a busy day's payments.
  const unprovenTimesMs = timesMs.filter((timeMs) => provenOutcomes.get(timeMs) === undefined)
  const ranges = mergeRanges(unprovenTimesMs.map((timeMs) => getRoundsBefore(known, timeMs, maxAgeMs)))
  let readCount = 0
  const pricesByRange = await mapInParallel(ranges, async (rounds) => {
    const rangePrices = await readRounds(known, rounds)
    onProgress?.((2 + ++readCount / ranges.length) / 4)
    return rangePrices
  })
  const readPrices = pricesByRange.flat()
  // A missing round that isn't final yet passes in the middle of a range, but not at its end. A time in it needs its own range.
  const checkedRounds = new Set([...readPrices.map(({ round }) => round), ...ranges.map(({ last }) => last)])

  async function findPriceAt(timeMs: number): Promise<Api.VerifiedPrice | PriceError> {
    const rounds = getRoundsBefore(known, timeMs, maxAgeMs)
    const found =
      provenOutcomes.get(timeMs) ??
      findLastPrice(checkedRounds.has(rounds.last) ? readPrices : await readRounds(known, rounds), timeMs)
    if (found instanceof PriceError) return found
    return found !== undefined && found.time.getTime() >= timeMs - maxAgeMs ? found : explainMissingPrice(known, timeMs)
  }

  const errors: PriceError[] = []
  const { onMissing = (error: PriceError) => errors.push(error) } = options
  let finishedCount = 0
  const prices = await mapInParallel(entries, async (timeMs, index) => {
    const outcome = timeMs === undefined ? createMissingTimeError(index) : await findPriceAt(timeMs)
    if (outcome instanceof PriceError) onMissing(outcome, index)

    finishedCount += 1
    onProgress?.((3 + finishedCount / entries.length) / 4)
    return outcome instanceof PriceError ? undefined : outcome
  })

  throwCombinedError(errors)
  return prices
}

/** Returns the last price at or before a time if signed days prove it, or an error if no round can have it. */
function findProvenPrice(
  known: KnownRounds,
  timeMs: number,
  maxAgeMs: number,
): Api.VerifiedPrice | PriceError | undefined {
  if (timeMs > Date.now()) return new PriceError('no-price', `${new Date(timeMs).toISOString()} is in the future`)
  const archiveError = findArchiveRangeError(known, timeMs)
  if (archiveError !== undefined) return archiveError

  const { provenDays } = known
  const rounds = getRoundsBefore(known, timeMs, maxAgeMs)
  const price = findLastPrice(provenDays.getPrices(rounds), timeMs)
  // If signed days cover all rounds from that price to the requested time, it is the right price. In that case
  // we must not read the whole range, because an archive may not have the rounds before that price.
  const isProven = price !== undefined && provenDays.getGaps({ first: price.round, last: rounds.last }).length === 0
  return isProven ? price : undefined
}

/** Creates the error for a time without a price. Looks for an older price, to report when the gap began. */
async function explainMissingPrice(known: KnownRounds, timeMs: number): Promise<PriceError> {
  const { settings, provenDays, archive } = known
  const results = await queryNodes(settings, { endMs: timeMs + 1 })
  const { prices: olderPrices, problems } = computeRoundPrices(results, settings)
  const last24hRounds = getRoundsBefore(known, timeMs, DAY_MS)
  if (archive !== undefined) await provenDays.read([last24hRounds])

  const candidates = [...olderPrices, ...provenDays.getPrices(last24hRounds)].toSorted((a, b) => a.round - b.round)
  const lastPrice = findLastPrice(candidates, timeMs)
  const time = new Date(timeMs).toISOString()
  if (lastPrice === undefined) {
    return new PriceError('no-price', `no price for ${settings.pair} before ${time}`, problems)
  }
  const message = `no price for ${settings.pair} between ${lastPrice.time.toISOString()} and ${time}`
  return new PriceError('too-old', message, problems)
}

/** Returns the rounds that can contain the last price at or before a time. */
function getRoundsBefore({ intervalMs }: KnownRounds, timeMs: number, maxAgeMs: number): Range {
  return { first: getRoundAt(Math.max(0, timeMs - maxAgeMs), intervalMs), last: getRoundAt(timeMs, intervalMs) }
}

function findLastPrice(oldestFirst: readonly Api.VerifiedPrice[], latestMs: number): Api.VerifiedPrice | undefined {
  return oldestFirst[countBefore(oldestFirst, ({ time }) => time.getTime() > latestMs) - 1]
}

/** Detects the values that an empty spreadsheet cell turns into. */
function isEmptyCell(time: Api.Moment | null | undefined): boolean {
  const text = String(time ?? '').trim()
  return text === '' || text === 'Invalid Date'
}

function createMissingTimeError(index: number): PriceError {
  return new PriceError('no-price', `missing time at index ${index}`)
}

/** Throws one error that lists the given errors, unless there are none. */
function throwCombinedError(errors: readonly PriceError[]): void {
  const [firstError] = errors
  if (firstError === undefined) return

  const messages = errors.slice(0, MAX_LISTED_ERRORS).map(({ message }) => message)
  if (errors.length > MAX_LISTED_ERRORS) {
    messages.push(`and ${errors.length - MAX_LISTED_ERRORS} more: pass onMissing to receive all of them`)
  }
  throw new PriceError(firstError.code, messages.join('; '), firstError.problems)
}
