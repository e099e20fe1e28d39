import { HOUR_MS } from '../../lib/time.ts'
import { isErr } from '../../lib/result.ts'
import type { MomentRule } from '../../protocol/proofs/verify-moments.ts'
import { findOtherCurrency } from '../cells/assets.ts'
import type { Column } from '../files/columns.ts'
import { type PaymentPriceSource, fetchDayPrices } from './day-prices.ts'
import { parseAnyDecimal, parseCellDecimal } from '../cells/decimals.ts'
import { computeMedian } from '../cells/money.ts'
import { QuestionError } from '../mapping/questions.ts'
import { formatRowNumbers, formatCell } from '../files/table.ts'
import type { ValuedPayment } from './value-payments.ts'
import { HEADERS, isFeeHeader } from '../cells/vocabulary.ts'

/** Prices of exchanges differ by less in half of the lines, and by less than twice as much in each. */
const MAX_MEDIAN_DIFFERENCE = 0.05
/** Prices of the same time differ by less. */
const SAME_TIME_TOLERANCE = 0.005
/** So many lines show whether times are wrong. */
const MAX_SAMPLE_ROWS = 200

const PRICE_OR_VALUE_HEADER =
  /price|\brate\b|value|worth|total|amount|kurs|preis|wert|betrag|gross|net\b|cours|prix|valeur|fiat|equivalent|^\W*\w{3}\W*$/
/** Of another time, or of a part. */
const UNRELATED_HEADER =
  /current|\bnow\b|today|export|cost|gain|profit|tax|vat|steuer|discount|refund|shipping|proceeds|item/
const SYMBOLS: Readonly<Record<string, string>> = { $: 'USD', '€': 'EUR', '£': 'GBP' }

/** What a line says that one unit costs, and our price in the same currency. */
interface FilePrice {
  readonly valued: ValuedPayment
  readonly column: Column
  readonly price: number
  readonly ours: number
  /** As a part of ours, without what rounding explains. */
  readonly difference: number
}

/**
 * Compares the prices and values that tables have in the same currency with ours. Of several, the closest one of a line counts.
 *
 * @returns by how much they differ, for each table that has any
 * @throws {QuestionError} when that is too much, with the likely cause
 */
export async function compareFilePrices(
  valued: readonly ValuedPayment[],
  source: PaymentPriceSource,
): Promise<readonly string[]> {
  const notes: string[] = []
  for (const [{ name, columns, amounts }, own] of Map.groupBy(valued, ({ table }) => table)) {
    const possible = columns.filter(
      (column) =>
        PRICE_OR_VALUE_HEADER.test(column.normalizedName) &&
        !UNRELATED_HEADER.test(column.normalizedName) &&
        !HEADERS.balance.test(column.normalizedName) &&
        !isFeeHeader(column.normalizedName) &&
        !amounts.some((amount) => amount.column === column && amount.direction !== 'opposite'),
    )
    const found = possible.flatMap((column) => readFilePrices(column, own, source))
    const byLine = Map.groupBy(found, (price) => price.valued).values()
    const lines = Array.from(byLine, (same) => same.reduce((a, b) => (a.difference <= b.difference ? a : b)))
    const [worst] = lines.toSorted((a, b) => b.difference - a.difference)
    if (worst === undefined) continue
    const median = computeMedian(lines.map(({ difference }) => difference))
    const far = lines.filter(
      ({ difference }) => difference > (median > MAX_MEDIAN_DIFFERENCE ? 1 : 2) * MAX_MEDIAN_DIFFERENCE,
    )
    const sample = (far.length > 0 ? far : median > SAME_TIME_TOLERANCE ? lines : []).slice(0, MAX_SAMPLE_ROWS)
    const cause = sample.length === 0 ? undefined : await findCause(sample, far.length > 0, source)
    const place = `${name && `${name}: `}"${worst.column.name}"`
    notes.push(`${place} differs from the prices of the network by ${formatPercent(worst.difference)} at most`)
    if (far.length === 0 && cause === undefined) continue
    const rows = formatRowNumbers((far.length > 0 ? far : lines).map((line) => line.valued.payment.row))
    const example = `in row ${worst.valued.payment.row + 1}, it makes a price of ${worst.price.toFixed(2)} instead of ${worst.ours.toFixed(2)}`
    const text = `${place} differs from the network by up to ${formatPercent(worst.difference)}, in ${rows}: ${example}. ${cause ?? 'Check the times, their time zone, and the amounts'}. Only if these are right`
    throw new QuestionError([{ option: 'ownPrices', text, answers: ['ignore'] }])
  }
  return notes
}

function formatPercent(part: number): string {
  return `${(100 * part).toFixed(1)} %`
}

/** Whether a column has prices or values follows from which are closer to ours. */
function readFilePrices(
  column: Column,
  lines: readonly ValuedPayment[],
  { pair }: PaymentPriceSource,
): readonly FilePrice[] {
  const [base = '', currency = ''] = pair.split('-')
  const ofHeading = findOtherCurrency(column.name, base)
  const { table, columns, amounts, decimalMark = '.' } = (lines[0] as ValuedPayment).table
  // Without a currency of its own, it is that of the nearest column of currencies.
  const [beside] = columns
    .filter(
      ({ normalizedName: plain, cells }) =>
        HEADERS.asset.test(plain) && !isFeeHeader(plain) && !parseAnyDecimal(cells[0]?.cell),
    )
    .filter((each) => !amounts.some(({ asset, direction }) => asset === each && direction !== 'opposite'))
    .toSorted((a, b) => Math.abs(a.index - column.index) - Math.abs(b.index - column.index))
  const read = lines.flatMap((valued) => {
    const cells = table.rows[valued.payment.row] ?? []
    const { text = '0', unit = '' } =
      parseCellDecimal(cells[column.index], decimalMark) ?? parseAnyDecimal(cells[column.index]) ?? {}
    const ofLine = formatCell(beside && cells[beside.index]).toUpperCase()
    // Many currencies are written with $.
    const named = (unit === '$' && ofLine) || unit || ofHeading || ofLine
    const own = SYMBOLS[named] ?? named.toUpperCase()
    const rate = own === valued.rate?.currency ? valued.rate.rate : undefined
    const ours = Number(valued.price.price) / Number(rate ?? 1)
    const [number, amount] = [Math.abs(Number(text)), Math.abs(Number(valued.payment.amount))]
    return number === 0 || (own !== currency && rate === undefined) ? [] : { valued, number, amount, ours }
  })
  const [prices = [], values = []] = [false, true].map((areValues) =>
    read.map(({ valued, number, amount, ours }) => {
      const units = areValues ? amount : 1
      const rounding = Number.isInteger(number) ? 0.5 : 0.005
      const difference = Math.max(0, Math.abs(number - ours * units) - rounding) / (ours * units)
      return { valued, column, price: number / units, ours, difference }
    }),
  )
  const distanceOf = (own: readonly FilePrice[]): number =>
    computeMedian(own.map(({ price, ours }) => Math.abs(Math.log(price / ours))))
  const isOfValues = /value|total|amount|wert|betrag/.test(column.normalizedName)
  return !isOfValues && distanceOf(prices) < distanceOf(values) ? prices : values
}

/**
 * Which other reading of the file explains the prices of some lines.
 *
 * @param areFar - otherwise few lines can agree with another time by chance
 */
async function findCause(
  lines: readonly FilePrice[],
  areFar: boolean,
  source: PaymentPriceSource,
): Promise<string | undefined> {
  const ratio = computeMedian(lines.map(({ price, ours }) => price / ours))
  if (ratio > 5 || ratio < 0.2) return 'The amounts are probably of another unit or currency: see --amount and --unit'
  const timed = lines.filter(({ valued }) => valued.rule.rule === undefined)
  if (timed.length < (areFar ? 1 : 3)) return undefined
  const hours = Array.from({ length: 27 }, (_, index) => index - 12).filter((hour) => hour !== 0)
  const readings: readonly (readonly [cause: string, (ms: number) => number])[] = [
    ...hours.map((hour) => {
      const cause = `Its prices are those of ${Math.abs(hour)} h ${hour > 0 ? 'later' : 'earlier'}: --timezone is probably another one`
      return [cause, (ms: number) => ms + hour * HOUR_MS] as const
    }),
    ['Day and month are probably exchanged: see --dates', swapUtcDayAndMonth],
  ]
  const moments = readings.map(([, read]) => timed.map(({ valued: { payment } }) => ({ at: read(payment.timeMs) })))
  const past = moments.flat().filter(({ at }) => at < Date.now())
  const history = await fetchDayPrices(past, timed[0]?.valued.table.timeZone ?? 'UTC', source)
  const differenceAt = ({ price, ours, valued }: FilePrice, moment: MomentRule = valued.rule): number => {
    const found = history.find(moment)
    if (isErr(found)) return Infinity
    const change = Number(found.price) / Number(valued.price.price)
    return Math.abs(price / (ours * change) - 1)
  }
  const differences = moments.map((list) => computeMedian(timed.map((line, index) => differenceAt(line, list[index]))))
  const least = Math.min(...differences)
  const isClear = least < SAME_TIME_TOLERANCE && least < computeMedian(timed.map(({ difference }) => difference)) / 4
  return isClear ? readings[differences.indexOf(least)]?.[0] : undefined
}

function swapUtcDayAndMonth(ms: number): number {
  const date = new Date(ms)
  return date.getUTCDate() > 12 ? ms : date.setUTCMonth(date.getUTCDate() - 1, date.getUTCMonth() + 1)
}
