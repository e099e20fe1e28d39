/** `gossip-price prices --at` and `--daily`, which look up past prices by time or by day. */

import { DAY_COLUMNS, ROUND_COLUMNS } from '../../../api/formats/csv.ts'
import { describeMissingPrice, formatApiTime, toPriceAtJson } from '../../../api/formats/price-json.ts'
import type { MultiNetworkReader } from '../../../db/read/multi-network-reader.ts'
import type { PostgresPriceReader } from '../../../db/read/postgres-price-reader.ts'
import type { PriceAtTime } from '../../../db/read/price-reader.ts'
import { systemClock } from '../../../lib/clock.ts'
import { readTextFile, readTextStream } from '../../../lib/files.ts'
import type { JsonObject } from '../../../lib/json.ts'
import { splitIntoChunks } from '../../../lib/lists.ts'
import {
  type DailyHours,
  DAY_MS,
  TIME_FORMAT_HINT,
  findDayStartingAt,
  parseLocalTime,
  parseTime,
} from '../../../lib/time.ts'
import { readLatestPrice } from '../../connect/database.ts'
import { CommandError } from '../../errors.ts'
import type { PriceFilterFlags, TimeRangeFlags } from '../../options/flags.ts'
import { type FormatFlags, createRowFormat, printPriceList } from './prices-formats.ts'

/** A date like 31.01.2026 at the start of a text, as spreadsheets in much of Europe format it. */
const DOTTED_DATE = /^(?<day>\d\d)\.(?<month>\d\d)\.(?<year>\d{4})/
/** Planning a statement takes Postgres much longer than looking up one time. A larger batch could reach the statement timeout. */
const TIMES_PER_QUERY = 100
/** Each day is hashed once for all times of a group, in whatever order they are. */
const TIMES_PROVEN_TOGETHER = 2_000

export interface PastPricesFlags extends PriceFilterFlags, TimeRangeFlags, FormatFlags {
  /** Each value is a time, `@FILE` for a file with one time per line, or `-` for standard input. */
  readonly at?: readonly string[]
  /** How old a price may be at the requested time, in seconds. */
  readonly maxAge?: number
  readonly daily?: boolean
  readonly hours?: DailyHours
  /** The maximum number of rounds or days to print, or Infinity. */
  readonly limit: number
}

/** A time range as dates such as `2026-01-31`. `to` is exclusive. */
interface DateRange {
  readonly from: string | undefined
  readonly to: string | undefined
}

/**
 * Prints the price at each time in `--at`.
 *
 * @returns whether anything was printed
 * @throws {CommandError} after printing all rows, if some times have no price
 */
export async function printPricesAt(prices: MultiNetworkReader, flags: PastPricesFlags): Promise<boolean> {
  const times = await readRequestedTimes(flags)
  const { network, pair } = (await readLatestPrice(prices, flags.pair)).statement
  const missingPriceReasons: string[] = []

  async function* generateRows(): AsyncGenerator<JsonObject> {
    for await (const { lookup, priceJson } of readPricesAt(prices.getReader(network), times, { ...flags, pair })) {
      const at = formatApiTime(lookup.timeMs)
      if (priceJson !== undefined) {
        yield { at, ...priceJson }
        continue
      }
      const detail = describeMissingPrice(lookup)
      missingPriceReasons.push(detail)
      yield { at, pair, price: null, detail }
    }
  }

  const hasRows = await printPriceList(generateRows(), createRowFormat(['at', ...ROUND_COLUMNS]), flags)
  if (missingPriceReasons.length > 0) throw new CommandError(missingPriceReasons.join('\n'))
  return hasRows
}

/**
 * Prints the days in the requested range, or else the newest days.
 *
 * @returns whether anything was printed
 */
export async function printDailyPrices(prices: MultiNetworkReader, flags: PastPricesFlags): Promise<boolean> {
  const { pair, timezone = 'UTC', hours, limit } = flags
  const { from, to } = getRangeDays(flags, '--daily')
  // Without a range, look back only as far as the limit requires, instead of aggregating the whole table.
  const defaultFrom = to === undefined ? getDateDaysAgo(limit) : undefined
  const rows = await prices.listDailyPrices({ pair, timezone, hours, from: from ?? defaultFrom, to })

  // The limit counts days, and each day has a row for every network and pair.
  const allDays = [...new Set(rows.map(({ day }) => day))]
  const shownDays = new Set(allDays.slice(0, limit))
  const shownRows = rows.filter(({ day }) => shownDays.has(day))

  const columnsWithNetwork = DAY_COLUMNS.toSpliced(-1, 0, 'network')
  return printPriceList(shownRows, createRowFormat(columnsWithNetwork), flags)
}

/**
 * Returns the times in `--at`, in milliseconds since the Unix epoch.
 *
 * @throws {CommandError} if a time is invalid, or if there are none
 */
export async function readRequestedTimes({ at = [], timezone }: PastPricesFlags): Promise<readonly number[]> {
  const texts = (await Promise.all(at.map(expandAtValue))).flat()
  if (texts.length === 0) throw new CommandError('the list for --at contains no times')
  return texts.map((text) => parseRequestedTime(text, timezone))
}

/**
 * Looks up the price at each time. `priceJson` is undefined if there is no such price. With `--json`, it includes the proof that the
 * price belongs to a signed day.
 */
export async function* readPricesAt(
  reader: PostgresPriceReader,
  timesMs: readonly number[],
  { pair, maxAge, json }: PastPricesFlags & { readonly pair: string },
): AsyncGenerator<{ readonly lookup: PriceAtTime; readonly priceJson: JsonObject | undefined }> {
  const query = { pair, maxAgeMs: maxAge && maxAge * 1_000 }
  for (const group of splitIntoChunks(timesMs, TIMES_PROVEN_TOGETHER)) {
    const lookups: PriceAtTime[] = []
    for (const batch of splitIntoChunks(group, TIMES_PER_QUERY))
      lookups.push(...(await reader.getPricesAt(batch, query)))

    const attestations = lookups.flatMap(({ price: round }) => round?.price.attestation ?? [])
    const dayProofs = json === true ? await reader.findDayProofs(attestations) : undefined
    for (const lookup of lookups) {
      const dayProof = lookup.price && dayProofs?.get(lookup.price.price.attestation.id)
      yield { lookup, priceJson: toPriceAtJson(lookup, dayProof) }
    }
  }
}

/**
 * Returns `--from` and `--to` as dates.
 *
 * @param option - the option that requires whole days, for the error message
 * @throws {CommandError} if `--from` or `--to` includes a time of day
 */
export function getRangeDays({ from, to }: TimeRangeFlags, option: string): DateRange {
  function requireDate(ms: number | undefined): string | undefined {
    if (ms === undefined) return undefined
    const date = findDayStartingAt(ms)
    if (date === undefined) throw new CommandError(`with ${option}, --from and --to must be dates without a time`)
    return date
  }
  return { from: requireDate(from), to: requireDate(to) }
}

/** Returns the UTC date `dayCount` days ago, or undefined if that is before 1970, for example because `dayCount` is Infinity. */
function getDateDaysAgo(dayCount: number): string | undefined {
  const timeMs = systemClock.now().wallMs - dayCount * DAY_MS
  return timeMs > 0 ? findDayStartingAt(timeMs - (timeMs % DAY_MS)) : undefined
}

/** Replaces `@FILE` and `-` with the non-empty lines of the file or of standard input. */
async function expandAtValue(value: string): Promise<readonly string[]> {
  if (value.startsWith('@')) return splitLines(readTextFile(value.slice(1)))
  if (value === '-') return splitLines(await readTextStream(process.stdin, 'standard input'))
  return [value]
}

function splitLines(content: string): readonly string[] {
  return content.split(/\r?\n/).filter((line) => line.trim() !== '')
}

/** Parses a time that may have been copied from a spreadsheet. Dates, and times without an offset, are in `timezone`. */
function parseRequestedTime(text: string, timezone: string | undefined): number {
  const isoText = text.trim().replace(DOTTED_DATE, '$<year>-$<month>-$<day>')
  const absoluteMs = parseTime(isoText)
  if (timezone === undefined) {
    if (absoluteMs !== undefined) return absoluteMs
    throw new CommandError(
      `invalid time "${text}" for --at: expected ${TIME_FORMAT_HINT}. For times without an offset, pass --timezone`,
    )
  }

  const isDateOnly = isoText.length <= 'YYYY-MM-DD'.length
  if (absoluteMs !== undefined && !isDateOnly) return absoluteMs

  // A local time doesn't exist if daylight saving time skipped it, and occurs twice if the clocks were set back.
  const [firstMs, secondMs] = parseLocalTime(isoText, timezone)
  if (firstMs === undefined) {
    throw new CommandError(`there is no time "${text}" in ${timezone}: use the format 2026-01-31 14:05`)
  }
  if (secondMs === undefined) return firstMs

  const choices = `${formatApiTime(firstMs)} or ${formatApiTime(secondMs)}`
  throw new CommandError(
    `clocks in ${timezone} showed ${text} twice, when daylight saving time ended: write ${choices}`,
  )
}
