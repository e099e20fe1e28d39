import { mapInParallel } from '../lib/async.ts'
import { DAY_MS, HOUR_MS, formatLocalDay, getNextDay, getStartOfDay, getTimeOnDay } from '../lib/time.ts'
import type { Range } from '../lib/ranges.ts'
import type { DayNumber } from '../protocol/days/day-record.ts'
import type { VersionChain } from '../protocol/members/version-chain.ts'
import { formatPrice, computeMeanPrice } from '../protocol/price.ts'
import { getCandidateRounds } from '../protocol/proofs/verify-moments.ts'
import { getRoundAt } from '../protocol/statement.ts'
import { queryNodes } from './query-nodes.ts'
import type * as Api from './client.d.ts'
import { queryTimestamps } from './day-files.ts'
import { PriceError } from './price-error.ts'
import type { DaySettings } from './proven-days.ts'
import { computeRoundPrices } from './round-prices.ts'
import {
  type KnownRounds,
  loadKnownRounds,
  findArchiveRangeError,
  readRounds,
  reportArchiveStart,
  requirePeriodEnd,
} from './known-rounds.ts'
import { isCalendarDay, parsePeriod, parseSettings, parseTimeArgument } from './settings.ts'

/** In the message of an error: a table can have thousands. */
const NAMED_GAPS = 10

export const prices: typeof Api.prices = async (pair, start, end, options) => {
  const settings = parseSettings(pair, options)
  const { fromMs, toMs } = parsePeriod(start, end, settings)
  const rounds = await loadKnownRounds(settings, { fromMs, toMs })
  await requirePeriodEnd(rounds, { fromMs, toMs })
  reportArchiveStart(rounds, fromMs)
  const range = { first: getRoundAt(fromMs, rounds.intervalMs), last: getRoundAt(toMs - 1, rounds.intervalMs) }
  const found = await readRounds(rounds, range, settings.onProgress)
  return found.filter(({ time }) => time.getTime() >= fromMs && time.getTime() < toMs)
}

export const priceAt = (async (pair: string, times: Api.Moment | readonly Api.Moment[], options: Api.PriceOptions) => {
  const settings = parseSettings(pair, options)
  const isList = Array.isArray(times)
  const moments = (isList ? times : [times]).map((time: Api.Moment) =>
    isList && isEmpty(time) ? undefined : parseTimeArgument(time, settings),
  )
  const known = moments.flatMap((timeMs) => timeMs ?? [])
  const newestMs = known.reduce((newest, timeMs) => Math.max(newest, timeMs), 0)
  const rounds = await loadKnownRounds(settings, { fromMs: newestMs - HOUR_MS, toMs: newestMs + 1 })
  const { intervalMs, signedDays } = rounds
  const maxAgeMs = options.maxAgeMs ?? 2 * intervalMs
  const { onProgress } = settings
  const ranges = known.map((timeMs) => rangeBefore(timeMs, maxAgeMs, intervalMs))
  await signedDays.read(ranges, (part) => onProgress?.(part / 2))
  const gaps: PriceError[] = []
  const { onMissing = (gap: PriceError) => gaps.push(gap) } = isList ? options : {}
  let done = 0
  const found = await mapInParallel(moments, async (timeMs, index) => {
    const price =
      timeMs === undefined
        ? new PriceError('no-price', `there is no time at index ${index}`)
        : await priceBefore(rounds, timeMs, maxAgeMs)
    if (price instanceof PriceError) onMissing(price, index)
    onProgress?.((1 + ++done / moments.length) / 2)
    return price instanceof PriceError ? undefined : price
  })
  const [gap] = gaps
  if (gap === undefined) return isList ? found : found[0]
  const messages = gaps.slice(0, NAMED_GAPS).map(({ message }) => message)
  if (gaps.length > NAMED_GAPS) messages.push(`and ${gaps.length - NAMED_GAPS} more: onMissing is told of each`)
  throw new PriceError(gap.code, messages.join('; '), gap.problems)
}) as typeof Api.priceAt

/** Whether a list has no time at a place, as tables with empty cells. */
function isEmpty(time: Api.Moment | null | undefined): boolean {
  return ['', 'Invalid Date'].includes(String(time ?? '').trim())
}

/** The rounds whose price can be the last one before or at a moment. */
function rangeBefore(timeMs: number, maxAgeMs: number, intervalMs: number): Range {
  return { first: getRoundAt(Math.max(0, timeMs - maxAgeMs), intervalMs), last: getRoundAt(timeMs, intervalMs) }
}

/** The last price before or at a moment, or the error that there is none. */
async function priceBefore(
  rounds: KnownRounds,
  timeMs: number,
  maxAgeMs: number,
): Promise<Api.VerifiedPrice | PriceError> {
  const { settings, intervalMs, signedDays } = rounds
  const time = new Date(timeMs).toISOString()
  if (timeMs > Date.now()) return new PriceError('no-price', `${time} is in the future`)
  const outside = findArchiveRangeError(rounds, timeMs)
  if (outside !== undefined) return outside
  const isBefore = (price: Api.VerifiedPrice): boolean => price.time.getTime() <= timeMs
  const range = rangeBefore(timeMs, maxAgeMs, intervalMs)
  const proven = signedDays.getPrices(range).findLast(isBefore)
  // Then earlier rounds make no difference, which can be older than an archive.
  const isLast = proven !== undefined && signedDays.getGaps({ first: proven.round, last: range.last }).length === 0
  const price = isLast ? proven : (await readRounds(rounds, range)).findLast(isBefore)
  if (price !== undefined && price.time.getTime() >= timeMs - maxAgeMs) return price
  const { prices: older, problems } = computeRoundPrices(await queryNodes(settings, { endMs: timeMs + 1 }), settings)
  const dayBefore = rangeBefore(timeMs, DAY_MS, intervalMs)
  if (rounds.archive !== undefined) await signedDays.read([dayBefore])
  const ofDay = signedDays.getPrices(dayBefore)
  const before = [...older, ...ofDay].toSorted((a, b) => a.round - b.round).findLast(isBefore)
  const { pair } = settings
  if (before === undefined) return new PriceError('no-price', `there is no price of ${pair} before ${time}`, problems)
  const message = `there is no price of ${pair} between ${before.time.toISOString()} and ${time}`
  return new PriceError('too-old', message, problems)
}

export const dailyPrices: typeof Api.dailyPrices = async (pair, start, end, options) => {
  const settings = parseSettings(pair, options)
  const { timeZone, hours, onProgress } = settings
  const { fromMs, toMs } = parsePeriod(start, end, settings)
  const endMs = Math.min(Date.now(), toMs)
  const rounds = await loadKnownRounds(settings, { fromMs, toMs: endMs })
  const { intervalMs, signedDays } = rounds
  /** The rounds that begin on each day, or in its hours: the first, and the one after the last. */
  const days: { readonly day: string; readonly first: number; readonly next: number }[] = []
  for (let day = formatLocalDay(fromMs, timeZone); getStartOfDay(day, timeZone) < endMs; day = getNextDay(day)) {
    const firstMs = hours ? getTimeOnDay(day, hours[0], timeZone) : getStartOfDay(day, timeZone)
    const nextMs = hours ? getTimeOnDay(day, hours[1], timeZone) : getStartOfDay(getNextDay(day), timeZone)
    days.push({ day, first: Math.ceil(firstMs / intervalMs), next: Math.ceil(nextMs / intervalMs) })
  }
  // All of the last day counts, also if the period ends before it does.
  const all = { first: days.at(0)?.first ?? 0, last: (days.at(-1)?.next ?? 0) - 1 }
  const period = { fromMs: all.first * intervalMs, toMs: Math.min(Date.now(), (all.last + 1) * intervalMs) }
  const known = await requirePeriodEnd(rounds, period)
  reportArchiveStart(rounds, fromMs)
  const found = await readRounds(rounds, all, onProgress)
  return days.map(({ day, first, next }) => {
    const last = Math.min(next - 1, known)
    const ofDay = found.filter(({ round }) => round >= first && round <= last)
    const ascending = ofDay.toSorted((a, b) => (a.value < b.value ? -1 : 1))
    const mean = computeMeanPrice(ofDay.map(({ value }) => value))
    return {
      day,
      open: ofDay.at(0)?.price,
      high: ascending.at(-1)?.price,
      low: ascending.at(0)?.price,
      close: ofDay.at(-1)?.price,
      closeId: ofDay.at(-1)?.id,
      mean: mean && formatPrice(mean),
      rounds: ofDay.length,
      missing: Math.max(0, last + 1 - first) - ofDay.length,
      signed: first <= last && signedDays.getGaps({ first, last }).length === 0,
    }
  })
}

export const pricesWithProof: typeof Api.pricesWithProof = async (pair, moments, options) => {
  /** By day. As text, since a year has millions of small values. */
  const proofs = new Map<number, string>()
  const leaves = new Map<number, Uint8Array>()
  const onSignedDay: DaySettings['onSignedDay'] = (day, signed, ofRounds) => {
    proofs.set(day.record.day, JSON.stringify({ ...day, signed }))
    const joined = new Uint8Array(32 * ofRounds.length)
    ofRounds.forEach((leaf, index) => joined.set(leaf, 32 * index))
    leaves.set(day.record.day, joined)
  }
  const settings = { ...parseSettings(pair, options), onSignedDay }
  const { timeZone, signal, onProgress } = settings
  const times = moments.map((moment) => parseTimeArgument(moment, settings))
  const newestMs = times.reduce((newest, timeMs) => Math.max(newest, timeMs), 0)
  const fromMs = newestMs - (newestMs % DAY_MS)
  const rounds = await loadKnownRounds(settings, { fromMs, toMs: fromMs + DAY_MS })
  const { intervalMs, newest, signedDays } = rounds
  const needed = moments.map((moment, index) =>
    getCandidateRounds(isCalendarDay(moment) ? { day: moment, rule: 'close' } : { at: times[index] ?? 0 }, {
      intervalMs,
      timeZone,
    }),
  )
  await signedDays.read(needed, onProgress)

  const stamps = await queryTimestamps(settings, [...proofs.keys()] as DayNumber[])
  for (const [day, stamp] of stamps) proofs.set(day, JSON.stringify({ ...JSON.parse(proofs.get(day) ?? ''), stamp }))
  let lost: PriceError | undefined
  return mapInParallel(signedDays.getDaysCovering(needed), async (day) => {
    const { first, last } = signedDays.toRoundRange({ first: day, last: day })
    const [start, end] = [new Date(first * intervalMs), new Date((last + 1) * intervalMs)]
    let found: readonly Api.VerifiedPrice[] = []
    let until = start
    let error: PriceError | undefined
    try {
      const missing = lost ?? findArchiveRangeError(rounds, start.getTime())
      if (missing !== undefined) throw missing
      found = await readRounds(rounds, { first, last })
      until = new Date(Math.max(first, newest + 1) * intervalMs)
      await requirePeriodEnd(rounds, { fromMs: start.getTime(), toMs: Math.min(end.getTime(), Date.now()) })
      until = end
    } catch (fault) {
      signal?.throwIfAborted()
      if (!(fault instanceof PriceError)) throw fault
      error = fault
      // Requests for other days would take as long.
      if (fault.code === 'unreachable') lost = fault
    }
    const timing = { intervalMs, quietPeriodMs: findLongestQuietPeriodMs(settings.trust.versions, { first, last }) }
    return { start, end, until, ...timing, prices: found, proof: proofs.get(day), leaves: leaves.get(day), error }
  })
}

/** Returns undefined if none of the versions applies to these rounds. */
function findLongestQuietPeriodMs(versions: VersionChain = [], { first, last }: Range): number | undefined {
  const applicable = versions.filter(({ version }, index) => {
    const endRound = versions[index + 1]?.version.firstRound ?? Infinity
    return version.firstRound <= last && endRound > first
  })
  return applicable.length === 0 ? undefined : Math.max(...applicable.map(({ version }) => version.quietPeriod))
}
