import { describeMissingPrice, toPriceAtJson, formatApiTime } from '../../../api/formats/price-json.ts'
import { DAY_COLUMNS, ROUND_COLUMNS } from '../../../api/formats/csv.ts'
import type { MultiNetworkReader } from '../../../db/read/multi-network-reader.ts'
import type { PriceAtTime, PriceReader } from '../../../db/read/price-reader.ts'
import { systemClock } from '../../../lib/clock.ts'
import { readTextFile, readTextStream } from '../../../lib/files.ts'
import type { JsonObject } from '../../../lib/json.ts'
import {
  type DailyHours,
  DAY_MS,
  TIME_FORMAT_HINT,
  findDayStartingAt,
  parseLocalTime,
  parseTime,
} from '../../../lib/time.ts'
import { CommandError } from '../../errors.ts'
import type { PriceFilterFlags, TimeRangeFlags } from '../../options/flags.ts'
import { readLatestPrice } from '../../connect/database.ts'
import { type FormatFlags, createRowFormat, printPriceList } from './prices-formats.ts'

export interface PastPricesFlags extends PriceFilterFlags, TimeRangeFlags, FormatFlags {
  /** Times, `@` and a file, or `-` for the standard input. */
  readonly at?: readonly string[]
  readonly maxAge?: number
  readonly daily?: boolean
  readonly hours?: DailyHours
  /** Infinity for all. */
  readonly limit: number
}

/** Prints the price at each moment. @throws {CommandError} after that, if some have none */
export async function printPricesAt(prices: MultiNetworkReader, flags: PastPricesFlags): Promise<boolean> {
  const times = await readTimes(flags)
  const { network, pair } = (await readLatestPrice(prices, flags.pair)).statement
  const missing: string[] = []
  async function* rows(): AsyncGenerator<JsonObject> {
    for (const timeMs of times) {
      const { found, price } = await readPriceAt(prices.getReader(network), { ...flags, pair, timeMs })
      if (price === undefined) missing.push(describeMissingPrice(found))
      yield { at: formatApiTime(timeMs), ...(price ?? { pair, price: null, detail: missing.at(-1) }) }
    }
  }
  const found = await printPriceList(rows(), createRowFormat(['at', ...ROUND_COLUMNS]), flags)
  if (missing.length > 0) throw new CommandError(missing.join('\n'))
  return found
}

/** The moments of `--at`. @throws {CommandError} */
export async function readTimes({ at = [], timezone }: PastPricesFlags): Promise<readonly number[]> {
  const times = (await Promise.all(at.map(readLines))).flat().map((text) => readTime(text, timezone))
  if (times.length === 0) throw new CommandError('--at got a list without times')
  return times
}

export async function readPriceAt(
  reader: PriceReader,
  { pair, timeMs, maxAge, json }: PastPricesFlags & { readonly pair: string; readonly timeMs: number },
): Promise<{ readonly found: PriceAtTime; readonly price: JsonObject | undefined }> {
  const found = await reader.getPriceAt({ pair, timeMs, maxAgeMs: maxAge && maxAge * 1_000 })
  const attestation = json === true ? found.price?.price.attestation : undefined
  return { found, price: toPriceAtJson(found, attestation && (await reader.findDayProof(attestation))) }
}

/** Prints the newest days, or those of a range. */
export async function printDailyPrices(prices: MultiNetworkReader, flags: PastPricesFlags): Promise<boolean> {
  const { pair, timezone = 'UTC', hours, limit } = flags
  const [from, to] = getRangeDays(flags, '--daily')
  // The newest days are not searched for in all years.
  const oldest = systemClock.now().wallMs - limit * DAY_MS
  const first = from ?? (to === undefined && oldest > 0 ? findDayStartingAt(oldest - (oldest % DAY_MS)) : undefined)
  const days = await prices.listDailyPrices({ pair, timezone, hours, from: first, to })
  const shown = new Set([...new Set(days.map(({ day }) => day))].slice(0, limit))
  const rows = days.filter(({ day }) => shown.has(day))
  return printPriceList(rows, createRowFormat(DAY_COLUMNS.toSpliced(-1, 0, 'network')), flags)
}

/** Start and end of a range as days. @param option - which needs them @throws {CommandError} when they are other times */
export function getRangeDays({ from, to }: TimeRangeFlags, option: string): readonly (string | undefined)[] {
  return [from, to].map((ms) => {
    const day = ms === undefined ? undefined : findDayStartingAt(ms)
    if (ms !== undefined && day === undefined) throw new CommandError(`with ${option}, --from and --to are days`)
    return day
  })
}

async function readLines(text: string): Promise<readonly string[]> {
  const isFile = text.startsWith('@')
  if (!isFile && text !== '-') return [text]
  const content = isFile ? readTextFile(text.slice(1)) : await readTextStream(process.stdin, 'standard input')
  return content.split(/\r?\n/).filter((line) => line.trim() !== '')
}

/** Reads a time as people have it in a spreadsheet. @throws {CommandError} */
function readTime(text: string, timezone: string | undefined): number {
  const iso = text.trim().replace(/^(\d\d)\.(\d\d)\.(\d{4})/, '$3-$2-$1')
  const exact = parseTime(iso)
  if (timezone === undefined || (exact !== undefined && iso.length > 'YYYY-MM-DD'.length)) {
    if (exact !== undefined) return exact
    throw new CommandError(
      `"${text}" is no time for --at: write ${TIME_FORMAT_HINT}, or name the time zone of times without one with --timezone`,
    )
  }
  const [ms, second] = parseLocalTime(iso, timezone)
  if (ms === undefined)
    throw new CommandError(`there is no time "${text}" in ${timezone}: write it as 2026-01-31 14:05`)
  if (second === undefined) return ms
  const both = [ms, second].map(formatApiTime).join(' or ')
  throw new CommandError(`clocks in ${timezone} showed ${text} twice, when summer time ended: write ${both}`)
}
