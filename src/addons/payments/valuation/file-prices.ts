import { isErr } from '../../../lib/result.ts'
import { HOUR_MS } from '../../../lib/time.ts'
import { parseAnyDecimal, parseCellDecimal } from '../cells/decimals.ts'
import { computeMedian } from '../cells/money.ts'
import { HEADERS, isFeeHeader } from '../cells/vocabulary.ts'
import type { Column } from '../files/columns.ts'
import { formatRowNumbers } from '../files/grid.ts'
import type { PaymentSheet } from '../mapping/apply-mapping.ts'
import { QuestionError } from '../mapping/questions.ts'
import { createCurrencyReader } from './column-currency.ts'
import { type PaymentPriceSource, fetchDayPrices, isExactTimeRule } from './day-prices.ts'
import type { ValuedPayment } from './valued-payment.ts'

// Many sheets already contain a price or a value for each payment. Comparing those with the network's prices catches mistakes
// that nothing else would reveal, such as a wrong time zone or unit. All differences are fractions, so 0.05 means 5%.

/** Between two exchanges, the median difference of the prices is normally less than this. */
const MAX_MEDIAN_DIFFERENCE = 0.05
/** Between two exchanges, even the largest difference is normally less than this. */
const MAX_SINGLE_DIFFERENCE = 0.1
/** Prices that were observed at the same time usually differ by less than this. */
const SAME_TIME_TOLERANCE = 0.005
/** This many rows are enough to show whether the times are wrong. */
const MAX_SAMPLE_ROWS = 200
/** If a sheet's prices are this many times higher or lower than the network's, the amounts must be in another unit or currency. */
const WRONG_UNIT_FACTOR = 5
/** A correction of the times is only suggested if it divides the median difference by more than this factor. */
const MIN_IMPROVEMENT_FACTOR = 4

/** Matches the header of a price or a value, including a header that is just a three-letter code such as `USD`. */
const PRICE_OR_VALUE_HEADER =
  /price|\brate\b|value|worth|total|amount|kurs|preis|wert|betrag|gross|net\b|cours|prix|valeur|fiat|equivalent|^\W*\w{3}\W*$/
/** Matches the header of a value that is from another time, or that covers only part of a payment. */
const UNRELATED_HEADER =
  /current|\bnow\b|today|export|cost|gain|profit|tax|vat|steuer|discount|refund|shipping|proceeds|item/
/** Matches a header that can only be a value, never the price of one unit. */
const VALUE_HEADER = /value|total|amount|wert|betrag/
const CURRENCIES_BY_SYMBOL: Readonly<Record<string, string>> = { $: 'USD', '€': 'EUR', '£': 'GBP' }

/** The price of one unit according to a row of the user's sheet, next to the network's price in the same currency. */
interface FilePrice {
  readonly valued: ValuedPayment
  readonly column: Column
  readonly filePrice: number
  readonly networkPrice: number
  /** The relative difference between the two, beyond what rounding can explain. */
  readonly difference: number
}

/**
 * Compares the prices and values that the sheets already contain with the network's prices.
 *
 * @returns a note about the largest difference in each sheet that has such a column
 * @throws {QuestionError} with the likely cause if the differences are suspicious
 */
export async function compareFilePrices(
  allPayments: readonly ValuedPayment[],
  source: PaymentPriceSource,
): Promise<readonly string[]> {
  const notes: string[] = []
  for (const [sheet, payments] of Map.groupBy(allPayments, (payment) => payment.sheet)) {
    const prices = listClosestFilePrices(sheet, payments, source.pair)
    const [worst] = prices.toSorted((a, b) => b.difference - a.difference)
    if (worst === undefined) continue

    const median = computeMedian(prices.map(({ difference }) => difference))
    // If the median difference is too high, the whole sheet is suspect, and the stricter limit applies to every row. Otherwise a
    // row is only reported if it exceeds the more generous limit for single rows.
    const isWholeSheetSuspect = median > MAX_MEDIAN_DIFFERENCE
    const rowLimit = isWholeSheetSuspect ? MAX_MEDIAN_DIFFERENCE : MAX_SINGLE_DIFFERENCE
    const outliers = prices.filter(({ difference }) => difference > rowLimit)
    const hasOutliers = outliers.length > 0
    const suspects = hasOutliers ? outliers : prices
    // Small differences can still come from wrong times, but they only cause a question if a specific cause is found.
    const isWorthExplaining = hasOutliers || median > SAME_TIME_TOLERANCE
    const cause = isWorthExplaining
      ? await findCause(suspects.slice(0, MAX_SAMPLE_ROWS), hasOutliers, source)
      : undefined

    const location = sheet.name === '' ? `"${worst.column.name}"` : `${sheet.name}: "${worst.column.name}"`
    const finding = `${location} differs from the network's prices by up to ${formatPercent(worst.difference)}`
    if (!hasOutliers && cause === undefined) {
      notes.push(finding)
      continue
    }

    const rowNumbers = formatRowNumbers(suspects.map(({ valued }) => valued.payment.row))
    const example =
      `For example, in row ${worst.valued.payment.row + 1} it implies a price of ${worst.filePrice.toFixed(2)} ` +
      `instead of ${worst.networkPrice.toFixed(2)}`
    const advice = cause ?? 'Check the times, their time zone, and the amounts'
    const text = `${finding} (${rowNumbers}). ${example}. ${advice}. If the table was read correctly, continue anyway`
    throw new QuestionError([{ option: 'ownPrices', text, answers: ['ignore'] }])
  }
  return notes
}

function formatPercent(fraction: number): string {
  return `${(100 * fraction).toFixed(1)}%`
}

/**
 * Returns the price that the sheet itself states for each payment, where there is one. If several columns state a price, the one
 * that is closest to the network's is used.
 */
function listClosestFilePrices(
  sheet: PaymentSheet,
  payments: readonly ValuedPayment[],
  pair: string,
): readonly FilePrice[] {
  const closestByPayment = new Map<ValuedPayment, FilePrice>()
  for (const column of sheet.columns) {
    if (!mayContainPrices(column, sheet)) continue
    for (const price of readFilePrices(column, { sheet, payments, pair })) {
      const closest = closestByPayment.get(price.valued)
      if (closest === undefined || price.difference < closest.difference) closestByPayment.set(price.valued, price)
    }
  }
  return [...closestByPayment.values()]
}

function mayContainPrices(column: Column, { amounts }: PaymentSheet): boolean {
  const header = column.normalizedName
  const isOtherNumber = UNRELATED_HEADER.test(header) || HEADERS.balance.test(header) || isFeeHeader(header)
  const isAmountColumn = amounts.some((amount) => amount.column === column && amount.direction !== 'opposite')
  return PRICE_OR_VALUE_HEADER.test(header) && !isOtherNumber && !isAmountColumn
}

/** A number in a column that contains either prices or values. */
interface FileNumber extends Pick<FilePrice, 'valued' | 'column' | 'networkPrice'> {
  readonly number: number
}

/** Reads the prices that a column implies. It leaves out numbers in a currency for which no network price is available. */
function readFilePrices(
  column: Column,
  {
    sheet,
    payments,
    pair,
  }: { readonly sheet: PaymentSheet; readonly payments: readonly ValuedPayment[]; readonly pair: string },
): readonly FilePrice[] {
  const [, quoteCurrency = ''] = pair.split('-')
  const readCurrency = createCurrencyReader(column, sheet)

  const numbers: FileNumber[] = []
  for (const valued of payments) {
    const cells = sheet.grid.rows[valued.payment.row] ?? []
    const cell = cells[column.index]
    const { text = '0', unit = '' } = parseCellDecimal(cell, sheet.decimalMark ?? '.') ?? parseAnyDecimal(cell) ?? {}
    const writtenCurrency = readCurrency(cells, unit)
    const currency = CURRENCIES_BY_SYMBOL[writtenCurrency] ?? writtenCurrency

    const rate = currency === valued.rate?.currency ? valued.rate.rate : undefined
    const isComparable = currency === quoteCurrency || rate !== undefined
    const number = Math.abs(Number(text))
    if (number === 0 || !isComparable) continue
    numbers.push({ valued, column, number, networkPrice: Number(valued.price.price) / Number(rate ?? 1) })
  }

  // The column may contain prices per unit or total values. Unless the header settles that, the interpretation that is closer to
  // the network's prices wins.
  const asValues = numbers.map((number) => toFilePrice(number, Math.abs(Number(number.valued.payment.amount))))
  if (VALUE_HEADER.test(column.normalizedName)) return asValues
  const asPrices = numbers.map((number) => toFilePrice(number, 1))
  return computeDistance(asPrices) < computeDistance(asValues) ? asPrices : asValues
}

/** Interprets a number as the value of `units` units of the asset. */
function toFilePrice({ valued, column, number, networkPrice }: FileNumber, units: number): FilePrice {
  const expected = networkPrice * units
  // The number is assumed to be rounded to whole units or to cents.
  const roundingError = Number.isInteger(number) ? 0.5 : 0.005
  const difference = Math.max(0, Math.abs(number - expected) - roundingError) / expected
  return { valued, column, filePrice: number / units, networkPrice, difference }
}

/** Measures how far prices are from the network's. It is logarithmic, so that half and double are equally far. */
function computeDistance(prices: readonly FilePrice[]): number {
  return computeMedian(prices.map(({ filePrice, networkPrice }) => Math.abs(Math.log(filePrice / networkPrice))))
}

/** A way in which the times of a sheet may have been misread. */
interface TimeMistake {
  readonly explanation: string
  /** Returns the time that the payment would have without this mistake. */
  readonly correct: (timeMs: number) => number
}

function listTimeMistakes(): readonly TimeMistake[] {
  const mistakes: TimeMistake[] = []
  // Time zones range from UTC-12 to UTC+14.
  for (let hours = -12; hours <= 14; hours++) {
    if (hours === 0) continue
    const shift = `${Math.abs(hours)} h ${hours > 0 ? 'later' : 'earlier'}`
    mistakes.push({
      explanation: `The table's prices match those from ${shift}, so --timezone is probably wrong`,
      correct: (timeMs) => timeMs + hours * HOUR_MS,
    })
  }
  mistakes.push({ explanation: 'Day and month are probably swapped: see --dates', correct: swapUtcDayAndMonth })
  return mistakes
}

/**
 * Looks for a different reading of the sheet that would explain its prices, and returns advice for the user.
 *
 * @param areOutliers - whether the differences are large. For small differences, at least three rows are required, since one or
 *   two can match the prices of another time by chance.
 */
async function findCause(
  prices: readonly FilePrice[],
  areOutliers: boolean,
  source: PaymentPriceSource,
): Promise<string | undefined> {
  const ratio = computeMedian(prices.map(({ filePrice, networkPrice }) => filePrice / networkPrice))
  if (ratio > WRONG_UNIT_FACTOR || ratio < 1 / WRONG_UNIT_FACTOR) {
    return 'The amounts are probably in another unit or currency: see --amount and --unit'
  }

  const withTimes = prices.filter(({ valued }) => isExactTimeRule(valued.priceRequest))
  const minRows = areOutliers ? 1 : 3
  if (withTimes.length < minRows) return undefined

  const mistakes = listTimeMistakes()
  const correctedRules = mistakes.flatMap(({ correct }) =>
    withTimes.map(({ valued }) => ({ at: correct(valued.payment.timeMs) })),
  )
  const pastRules = correctedRules.filter(({ at }) => at < Date.now())
  const dayPrices = await fetchDayPrices(pastRules, withTimes[0]?.valued.sheet.timeZone ?? 'UTC', source)

  function computeCorrectedDifference(
    { correct }: TimeMistake,
    { filePrice, networkPrice, valued }: FilePrice,
  ): number {
    const corrected = dayPrices.find({ at: correct(valued.payment.timeMs) })
    if (isErr(corrected)) return Infinity
    // `networkPrice` may have been converted to the file's currency. Scaling it by the ratio between the corrected and the
    // original price keeps it in that currency.
    const priceRatio = Number(corrected.price) / Number(valued.price.price)
    const correctedNetworkPrice = networkPrice * priceRatio
    return Math.abs(filePrice / correctedNetworkPrice - 1)
  }

  const medians = mistakes.map((mistake) =>
    computeMedian(withTimes.map((price) => computeCorrectedDifference(mistake, price))),
  )
  const bestMedian = Math.min(...medians)
  const currentMedian = computeMedian(withTimes.map(({ difference }) => difference))
  const isConvincing = bestMedian < SAME_TIME_TOLERANCE && bestMedian < currentMedian / MIN_IMPROVEMENT_FACTOR
  return isConvincing ? mistakes[medians.indexOf(bestMedian)]?.explanation : undefined
}

/** Swaps the day and month of a time. A day after the 12th can't be a month, so such a time is returned unchanged. */
function swapUtcDayAndMonth(timeMs: number): number {
  const date = new Date(timeMs)
  const day = date.getUTCDate()
  const month = date.getUTCMonth() + 1
  return day > 12 ? timeMs : date.setUTCMonth(day - 1, month)
}
