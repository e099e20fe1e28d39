import { inParallel } from '../lib/async.ts'
import { DAY_MS, HOUR_MS } from '../lib/moment.ts'
import { roundAt } from '../protocol/statement.ts'
import { askNodes } from './ask-nodes.ts'
import type * as Api from './client.d.ts'
import { readMoment, readPeriod } from './moments.ts'
import { PriceError } from './price-error.ts'
import { pricesOfRounds } from './round-prices.ts'
import { type KnownRounds, openRounds, outsideArchive, readRounds, reportStart, requireUntil } from './rounds.ts'
import { readSettings } from './settings.ts'
import type { Range } from './proven-days.ts'

/** In the message of an error: a table can have thousands. */
const NAMED_GAPS = 10

export const prices: typeof Api.prices = async (pair, start, end, options) => {
  const settings = readSettings(pair, options)
  const [fromMs, toMs] = readPeriod(start, end, settings)
  const rounds = await openRounds(settings, { fromMs, toMs })
  await requireUntil(rounds, { fromMs, toMs })
  reportStart(rounds, fromMs)
  const range = { first: roundAt(fromMs, rounds.intervalMs), last: roundAt(toMs - 1, rounds.intervalMs) }
  const found = await readRounds(rounds, range, settings.onProgress)
  return found.filter(({ time }) => time.getTime() >= fromMs && time.getTime() < toMs)
}

export const priceAt = (async (pair: string, times: Api.Moment | readonly Api.Moment[], options: Api.PriceOptions) => {
  const settings = readSettings(pair, options)
  const isList = Array.isArray(times)
  const moments = (isList ? times : [times]).map((time: Api.Moment) =>
    isList && isEmpty(time) ? undefined : readMoment(time, settings),
  )
  const known = moments.flatMap((timeMs) => timeMs ?? [])
  const newestMs = known.reduce((newest, timeMs) => Math.max(newest, timeMs), 0)
  const rounds = await openRounds(settings, { fromMs: newestMs - HOUR_MS, toMs: newestMs + 1 })
  const { intervalMs } = rounds
  const maxAgeMs = options.maxAgeMs ?? 2 * intervalMs
  const { onProgress } = settings
  const ranges = known.map((timeMs) => rangeBefore(timeMs, { intervalMs, maxAgeMs }))
  await rounds.signedDays.read(ranges, (part) => onProgress?.(part / 2))
  const found: Api.VerifiedPrice[] = Array.from({ length: moments.length })
  const { onMissing } = isList ? options : {}
  const gaps: PriceError[] = []
  let done = 0
  await inParallel(moments, async (timeMs, index) => {
    const price =
      timeMs === undefined
        ? new PriceError('no-price', `there is no time at index ${index}`)
        : await priceBefore(rounds, timeMs, maxAgeMs)
    if (!(price instanceof PriceError)) found[index] = price
    else if (onMissing === undefined) gaps.push(price)
    else onMissing(price, index)
    onProgress?.((1 + ++done / moments.length) / 2)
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

interface RoundsBefore {
  readonly intervalMs: number
  readonly maxAgeMs: number
}

/** The rounds whose price can be the last one before or at a moment. */
function rangeBefore(timeMs: number, { intervalMs, maxAgeMs }: RoundsBefore): Range {
  return { first: roundAt(Math.max(0, timeMs - maxAgeMs), intervalMs), last: roundAt(timeMs, intervalMs) }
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
  const outside = outsideArchive(rounds, timeMs)
  if (outside !== undefined) return outside
  const isBefore = (price: Api.VerifiedPrice): boolean => price.time.getTime() <= timeMs
  const range = rangeBefore(timeMs, { intervalMs, maxAgeMs })
  const proven = signedDays.pricesOf(range).findLast(isBefore)
  // Then earlier rounds make no difference, which can be older than an archive.
  const isLast = proven !== undefined && signedDays.gapsIn({ first: proven.round, last: range.last }).length === 0
  const price = isLast ? proven : (await readRounds(rounds, range)).findLast(isBefore)
  if (price !== undefined && price.time.getTime() >= timeMs - maxAgeMs) return price
  const { prices: older, problems } = pricesOfRounds(await askNodes(settings, { endMs: timeMs + 1 }), settings)
  const dayBefore = rangeBefore(timeMs, { intervalMs, maxAgeMs: DAY_MS })
  if (rounds.archive !== undefined) await signedDays.read([dayBefore])
  const ofDay = signedDays.pricesOf(dayBefore)
  const before = [...older, ...ofDay].toSorted((a, b) => a.round - b.round).findLast(isBefore)
  const { pair } = settings
  if (before === undefined) return new PriceError('no-price', `there is no price of ${pair} before ${time}`, problems)
  const message = `there is no price of ${pair} between ${before.time.toISOString()} and ${time}`
  return new PriceError('too-old', message, problems)
}
