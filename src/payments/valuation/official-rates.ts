import { DAY_MS } from '../../lib/time.ts'
import { type Result } from '../../lib/result.ts'
import { type Price, formatPrice, parsePrice } from '../../protocol/price.ts'
import { parseCellTime } from '../cells/dates.ts'
import { type NamedBytes, readTextTable } from '../files/table-file.ts'
import { TableError, formatCell } from '../files/table.ts'
import { type ZipEntry, listZipEntries } from '../files/zip.ts'

/** Banks are closed for less than a week. */
const MAX_RATE_AGE_DAYS = 7
const UNIT = 10n ** 18n

export const USDC_CONVERSION_MESSAGE =
  'prices in USDC are not converted with rates of the dollar: on 11 March 2023, a USDC was worth 0.88 dollars'

export interface OfficialRate extends Pick<OfficialRates, 'currency' | 'source'> {
  /** What 1 of the new currency costs in that of the prices: exact decimal text. */
  readonly rate: string
  /** On weekends and holidays, that of the last rate before. */
  readonly day: string
  convert(price: bigint): bigint
}

/** The official rates of a currency. */
export interface OfficialRates {
  readonly currency: string
  /** The name of their file. */
  readonly source: string
  findRate(day: string): Result<OfficialRate>
}

/**
 * Reads daily rates as the European Central Bank has them: dates in the first column, then what a euro costs in each currency.
 *
 * @param file - CSV, or a `.zip` with it
 * @throws {TableError} when it is another file, or lacks one of the currencies
 */
export async function readOfficialRates(
  { name, bytes }: NamedBytes,
  { from, to }: { readonly from: string; readonly to: string },
): Promise<OfficialRates> {
  if (from === to) throw new TableError(`the prices are in ${to} already: they need no --rates`)
  const [table] = readTextTable(
    bytes[0] === 0x50 && bytes[1] === 0x4b ? await unzipFirstFile({ name, bytes }) : bytes,
  ).tables
  const [headings = [], ...rows] = (table?.rows ?? []).map((row) => row.map(formatCell))
  const places = [from, to].map((currency) => (currency === 'EUR' ? 0 : headings.indexOf(currency)))
  if (from === 'USDC' && !headings.includes(from)) throw new TableError(USDC_CONVERSION_MESSAGE)
  const example = 'take eurofxref-hist.zip of the European Central Bank, as it was downloaded'
  const noRates = `${name} has no daily rates of ${from} and ${to}: ${example}`
  // Other tables may have what a dollar costs, or another currency than the euro.
  if (headings[0] !== 'Date' || headings.includes('EUR') || places.includes(-1)) throw new TableError(noRates)
  const byDay = new Map(
    rows.flatMap((row) => {
      const [date = ''] = row
      const day = parseCellTime(date, 'day-first')?.day
      if (date !== '' && (day === undefined || /^\d\d?[/-]\d/.test(date)))
        throw new TableError(`${name} has "${date}" for a date: ${example}`)
      const texts = places.map((place) => (place === 0 ? '1' : (row[place] ?? '').replace(',', '.')))
      const rates = texts.map(parsePrice).filter((rate) => typeof rate === 'bigint')
      return rates.length === 2 && day !== undefined ? [[day, rates] as const] : []
    }),
  )
  const newest = [...byDay.keys()].reduce((last, day) => (day > last ? day : last), '')
  if (newest === '') throw new TableError(noRates)
  const origin = { currency: to, source: name.replace(/.*[/\\]/, '') }
  return {
    ...origin,
    findRate(wanted) {
      for (let age = 0; age < MAX_RATE_AGE_DAYS; age++) {
        const time = new Date(Date.parse(wanted) - age * DAY_MS)
        const day = time.toISOString().slice(0, 10)
        const [own = 0n, other = 0n] = byDay.get(day) ?? []
        if (other !== 0n) {
          const rate = formatPrice(((own * UNIT + other / 2n) / other) as Price)
          return { ...origin, rate, day, convert: (price) => (price * other + own / 2n) / own }
        }
        // A weekday after the last rate has one of its own, which the file does not know yet.
        if (day > newest && time.getUTCDay() % 6 !== 0) break
      }
      return { error: `${name} has no rate for ${wanted}${wanted > newest ? `: its last one is of ${newest}` : ''}` }
    },
  }
}

/** Returns the first file of an archive. */
async function unzipFirstFile({ name, bytes }: NamedBytes): Promise<Uint8Array> {
  try {
    return await (listZipEntries(bytes)[0] as ZipEntry).read()
  } catch (cause) {
    throw new TableError(`${name} is damaged or incomplete: download it again`, { cause })
  }
}
