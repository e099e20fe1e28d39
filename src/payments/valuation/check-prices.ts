import { isErr } from '../../lib/result.ts'
import { requireColumn } from '../files/columns.ts'
import { type PaymentPriceSource, toMomentRule, fetchDayPrices } from './day-prices.ts'
import { type DecimalMark, inferDecimalMark, parseCellDecimal } from '../cells/decimals.ts'
import { VALUATION_RULES, type ValuationRule } from '../mapping/mapping.ts'
import { computeMedian } from '../cells/money.ts'
import type { Payment, PaymentTable } from '../mapping/apply-mapping.ts'
import { type Answers, type Question, QuestionError } from '../mapping/questions.ts'
import { getDecimalMark } from '../mapping/read-rows.ts'
import type { AddedCell, AddedCells } from '../files/table.ts'

/** How far prices of other sources may be from ours, as a part: exchanges rarely differ by more. */
export const PRICE_TOLERANCE = 0.001

/** By how much the prices of a ledger differ from those of a rule. */
interface RuleCheck {
  readonly rule: ValuationRule
  /** How many lines can be compared. */
  readonly compared: number
  /** How many are the same, or differ by no more than {@link PRICE_TOLERANCE} from this price and are the same as no other. */
  readonly explained: number
  /** Parts, such as 0.01 for 1 %. */
  readonly median: number
  readonly greatest: number
}

export interface CheckedRow {
  readonly row: number
  /** In the ledger, for one unit. */
  readonly price: number
  /** Exact decimal text by rule, as far as there are any. */
  readonly prices: Readonly<Partial<Record<ValuationRule, string>>>
  /** Those that explain the price, the closest first. */
  readonly explainedBy: readonly ValuationRule[]
}

export interface CheckedPrices {
  /** Whether the column has values of payments, and not prices. */
  readonly areValues: boolean
  readonly lines: readonly CheckedRow[]
  /** The rule that explains most lines first. */
  readonly rules: readonly RuleCheck[]
  /** What is added to the table, by row. */
  readonly added: AddedCells
  readonly decimalMark: DecimalMark | undefined
}

interface LedgerRow extends Pick<CheckedRow, 'row' | 'prices'> {
  readonly amount: number
  readonly number: number
  /** Half of the last digit of the number, which was rounded. */
  readonly rounding: number
}

/**
 * Compares the prices in a ledger with those of each rule.
 *
 * @param heading - of the column with prices or values
 * @throws {TableError} when there is no such column
 */
export async function checkPrices(
  sheet: PaymentTable,
  heading: string,
  source: PaymentPriceSource & Pick<Answers, 'decimal'>,
): Promise<CheckedPrices> {
  const { table, headerRow, payments, timeZone } = sheet
  const column = requireColumn(sheet.columns, heading)
  const questions: Question[] = []
  const mark = getDecimalMark({ decimal: source.decimal ?? inferDecimalMark([column], questions) }) ?? sheet.decimalMark
  if (questions.length > 0) throw new QuestionError(questions)
  const needed = payments.flatMap((payment) => getApplicableRules(payment).map((rule) => toMomentRule(payment, rule)))
  const history = await fetchDayPrices(needed, timeZone, source)
  const ledger = payments.flatMap((payment): LedgerRow | readonly [] => {
    const { row, amount } = payment
    const text = parseCellDecimal(table.rows[row]?.[column.index], mark ?? '.')?.text
    if (text === undefined || Number(text) === 0 || Number(amount) === 0) return []
    const prices = getApplicableRules(payment).flatMap((rule) => {
      const found = history.find(toMomentRule(payment, rule))
      return isErr(found) ? [] : [[rule, found.price] as const]
    })
    const rounding = 10 ** -(text.split('.')[1]?.length ?? 0) / 2
    const [number, size] = [Math.abs(Number(text)), Math.abs(Number(amount))]
    return { row, amount: size, number, rounding, prices: Object.fromEntries(prices) }
  })
  const asPrices = ledger.map((line) => checkRow(line, false))
  const asValues = ledger.map((line) => checkRow(line, true))
  const areValues =
    computeMedian(asValues.map(computeSmallestDifference)) < computeMedian(asPrices.map(computeSmallestDifference))
  const lines = areValues ? asValues : asPrices
  const currency = source.pair.split('-')[1] ?? ''
  const headings = [...VALUATION_RULES.map((rule) => `${RULE_HEADERS[rule]} (${currency})`), 'Explained by'].map(
    (text) => ({ text }),
  )
  const added = new Map<number, readonly AddedCell[]>(lines.map((line) => [line.row, createAddedCells(line)]))
  if (headerRow >= 0) added.set(headerRow, headings)
  const rules = VALUATION_RULES.map((rule) => checkRule(lines, rule))
  rules.sort((a, b) => b.explained - a.explained || a.median - b.median)
  return { areValues, lines, rules, added, decimalMark: mark }
}

function createAddedCells({ prices, explainedBy }: CheckedRow): readonly AddedCell[] {
  const found = VALUATION_RULES.map((rule) => (prices[rule] === undefined ? undefined : { decimal: prices[rule] }))
  return [...found, { text: explainedBy.join(', ') || 'none' }]
}

/** Dates without a time have no moment. */
function getApplicableRules({ hasTime }: Payment): readonly ValuationRule[] {
  return VALUATION_RULES.filter((rule) => hasTime || rule !== 'moment')
}

const RULE_HEADERS: Readonly<Record<ValuationRule, string>> = { moment: 'Price', close: 'Close', mean: 'Mean' }

function checkRow({ row, amount, number, rounding, prices }: LedgerRow, areValues: boolean): CheckedRow {
  const price = areValues ? number / amount : number
  const line = { row, price, prices }
  const closestFirst = VALUATION_RULES.toSorted((a, b) => computeDifference(line, a) - computeDifference(line, b))
  const within = (part: number): readonly ValuationRule[] =>
    closestFirst.filter((rule) => computeDifference(line, rule) <= part)
  // Where a price is the same but for its last digit, others that are only close explain nothing.
  const same = within((1.01 * rounding) / number)
  return { ...line, explainedBy: same.length > 0 ? same : within(PRICE_TOLERANCE) }
}

/** As a part of our price; Infinity without one. */
function computeDifference({ price, prices }: Pick<CheckedRow, 'price' | 'prices'>, rule: ValuationRule): number {
  const own = Number(prices[rule])
  return Number.isNaN(own) ? Infinity : Math.abs(price - own) / own
}

function computeSmallestDifference(line: CheckedRow): number {
  return Math.min(...VALUATION_RULES.map((rule) => computeDifference(line, rule)))
}

function checkRule(lines: readonly CheckedRow[], rule: ValuationRule): RuleCheck {
  const differences = lines.map((line) => computeDifference(line, rule)).filter(Number.isFinite)
  const explained = lines.filter(({ explainedBy }) => explainedBy.includes(rule)).length
  const [median, greatest] = [computeMedian(differences), Math.max(0, ...differences)]
  return { rule, compared: differences.length, explained, median, greatest }
}
