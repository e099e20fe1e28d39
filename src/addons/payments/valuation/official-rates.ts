import type { Result } from '../../../lib/result.ts'
import { DAY_MS } from '../../../lib/time.ts'
import { type Price, formatPrice, parsePrice } from '../../../protocol/price.ts'
import { parseCellTime } from '../cells/dates.ts'
import { readCsv } from '../files/csv.ts'
import { SpreadsheetError, formatCell } from '../files/grid.ts'
import { type NamedBytes, decodeTextFile } from '../files/open-spreadsheet.ts'
import { MAX_UNPACKED_BYTES } from '../files/limits.ts'

/** The search for the most recent rate covers this many days. Banks are never closed for a whole week. */
const RATE_SEARCH_DAYS = 7
const PRICE_SCALE = 10n ** 18n
const SUNDAY = 0
const SATURDAY = 6

const DOWNLOAD_ADVICE = "Use the European Central Bank's eurofxref-hist.zip exactly as it was downloaded"

export const USDC_CONVERSION_MESSAGE =
  'prices in USDC cannot be converted with exchange rates for the US dollar: on 11 March 2023, a USDC was worth 0.88 dollars'

/** Daily exchange rates that convert the network's prices to the currency in which the user keeps their books. */
export interface OfficialRates {
  /** The user's accounting currency. */
  readonly currency: string
  /** The name of the file that the rates come from. */
  readonly source: string
  /** Returns the rate for a day such as `2026-01-31`. An error is written to the user's sheet and to the proof. */
  findRate(day: string): Result<OfficialRate>
}

export interface OfficialRate extends Pick<OfficialRates, 'currency' | 'source'> {
  /** What one unit of the accounting currency costs in the currency of the prices, as an exact decimal string. */
  readonly rate: string
  /** The day on which the rate was published. For a weekend or a holiday, that is the last business day before it. */
  readonly day: string
  /** Converts a price to the accounting currency. Both prices are scaled by 10^18. */
  convert(price: bigint): bigint
}

/** The currency of the prices, and the accounting currency. */
interface Currencies {
  readonly from: string
  readonly to: string
}

/** What one euro costs in each of the two currencies, scaled by 10^18. */
interface EuroRates {
  readonly from: bigint
  readonly to: bigint
}

/**
 * Reads daily exchange rates in the format of the European Central Bank. The first column contains dates, and each other column
 * contains what one euro costs in a currency.
 *
 * @param file - a CSV file, or a ZIP archive that contains one
 * @throws {SpreadsheetError} if the file has another format, or is missing one of the currencies
 */
export async function readOfficialRates(file: NamedBytes, currencies: Currencies): Promise<OfficialRates> {
  const { name, bytes } = file
  const { from, to } = currencies
  if (from === to) throw new SpreadsheetError(`the prices are already in ${to}, so --rates is not needed`)

  // A ZIP archive starts with the letters "PK".
  const isZip = bytes[0] === 0x50 && bytes[1] === 0x4b
  const ratesByDay = parseRates({ name, bytes: isZip ? await unzipFirstFile(file) : bytes }, currencies)
  const newestDay = [...ratesByDay.keys()].toSorted().at(-1)
  if (newestDay === undefined) throw createNoRatesError(name, currencies)

  const source = name.replace(/.*[/\\]/, '')
  return {
    currency: to,
    source,
    findRate(wantedDay) {
      for (let daysBack = 0; daysBack < RATE_SEARCH_DAYS; daysBack++) {
        const date = new Date(Date.parse(wantedDay) - daysBack * DAY_MS)
        const day = date.toISOString().slice(0, 10)
        const euroRates = ratesByDay.get(day)
        if (euroRates !== undefined) {
          const rate = formatPrice(divideAndRound(euroRates.from * PRICE_SCALE, euroRates.to) as Price)
          return {
            currency: to,
            source,
            rate,
            day,
            convert: (price) => divideAndRound(price * euroRates.to, euroRates.from),
          }
        }

        // If the file ends before this weekday, the day can't be assumed to be a holiday. It probably has a rate that the file
        // doesn't include yet, so an older rate must not be used instead.
        const isWeekend = date.getUTCDay() === SATURDAY || date.getUTCDay() === SUNDAY
        if (day > newestDay && !isWeekend) break
      }

      const error = `${name} has no rate for ${wantedDay}`
      const isFileOutdated = wantedDay > newestDay
      // For an outdated file, add the date of its newest rate. Proofs store this message, so its wording has to stay the same.
      return { error: isFileOutdated ? `${error}: its last one is of ${newestDay}` : error }
    },
  }
}

/** Returns the rates by day. Days on which either currency has no rate are left out. */
function parseRates({ name, bytes }: NamedBytes, currencies: Currencies): ReadonlyMap<string, EuroRates> {
  const [grid] = readCsv(new TextEncoder().encode(decodeTextFile({ name, bytes }))).grids
  const [headers = [], ...rows] = (grid?.rows ?? []).map((row) => row.map(formatCell))
  const hasCurrency = (currency: string): boolean => currency === 'EUR' || headers.includes(currency)
  if (currencies.from === 'USDC' && !hasCurrency('USDC')) throw new SpreadsheetError(USDC_CONVERSION_MESSAGE)

  // A sheet with a column for the euro must be based on another currency, so its rates would be misread.
  const isEuroBased = headers[0] === 'Date' && !headers.includes('EUR')
  if (!isEuroBased || !hasCurrency(currencies.from) || !hasCurrency(currencies.to)) {
    throw createNoRatesError(name, currencies)
  }

  function readRate(row: readonly string[], currency: string): bigint | undefined {
    const text = currency === 'EUR' ? '1' : (row[headers.indexOf(currency)] ?? '')
    const rate = parsePrice(text.replace(',', '.'))
    return typeof rate === 'bigint' ? rate : undefined
  }

  const ratesByDay = new Map<string, EuroRates>()
  for (const row of rows) {
    const [date = ''] = row
    if (date === '') continue
    const day = parseCellTime(date, 'day-first')?.day
    // A spreadsheet may have saved the dates with either the day or the month first.
    const isAmbiguous = /^\d\d?[/-]\d/.test(date)
    if (day === undefined || isAmbiguous) {
      throw new SpreadsheetError(`${name} has an invalid or ambiguous date, "${date}". ${DOWNLOAD_ADVICE}`)
    }

    const from = readRate(row, currencies.from)
    const to = readRate(row, currencies.to)
    if (from !== undefined && to !== undefined) ratesByDay.set(day, { from, to })
  }
  return ratesByDay
}

function createNoRatesError(fileName: string, { from, to }: Currencies): SpreadsheetError {
  return new SpreadsheetError(`${fileName} has no daily rates for ${from} and ${to}. ${DOWNLOAD_ADVICE}`)
}

function divideAndRound(dividend: bigint, divisor: bigint): bigint {
  return (dividend + divisor / 2n) / divisor
}

async function unzipFirstFile({ name, bytes }: NamedBytes): Promise<Uint8Array> {
  // The ZIP library is large, so it is only loaded when it is needed.
  const { unpackZip } = await import('../files/zip.ts')
  try {
    const [content = new Uint8Array()] = (await unpackZip(bytes, MAX_UNPACKED_BYTES)).values()
    return content
  } catch (cause) {
    if (cause instanceof SpreadsheetError) {
      throw new SpreadsheetError(`${name} is too large. ${DOWNLOAD_ADVICE}`, { cause })
    }
    throw new SpreadsheetError(`${name} is corrupt or incomplete. Download it again`, { cause })
  }
}
