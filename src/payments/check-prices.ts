import { isErr } from '../lib/result.ts'
import { requireColumn } from './columns.ts'
import { type PriceSource, momentRule, readDayPrices } from './day-prices.ts'
import { type DecimalMark, findDecimalMark, readDecimal } from './decimals.ts'
import { RULES, type Rule } from './mapping.ts'
import { computeMedian } from './money.ts'
import type { Payment, PaymentTable } from './payments.ts'
import { type Answers, type Question, QuestionError } from './questions.ts'
import { getDecimalMark } from './read-rows.ts'
import type { AddedCell, AddedCells } from './table.ts'

/** How far prices of other sources may be from ours, as a part: exchanges rarely differ by more. */
export const TOLERANCE = 0.001

/** By how much the prices of a ledger differ from those of a rule. */
interface RuleCheck {
  readonly rule: Rule
  /** How many lines can be compared. */
  readonly compared: number
  /** How many are the same, or differ by no more than {@link TOLERANCE} from this price and are the same as no other. */
  readonly explained: number
  /** Parts, such as 0.01 for 1 %. */
  readonly median: number
  readonly greatest: number
}

export interface CheckedLine {
  readonly row: number
  /** In the ledger, for one unit. */
  readonly price: number
  /** Exact decimal text by rule, as far as there are any. */
  readonly prices: Readonly<Partial<Record<Rule, string>>>
  /** Those that explain the price, the closest first. */
  readonly explainedBy: readonly Rule[]
}

export interface CheckedPrices {
  /** Whether the column has values of payments, and not prices. */
  readonly areValues: boolean
  readonly lines: readonly CheckedLine[]
  /** The rule that explains most lines first. */
  readonly rules: readonly RuleCheck[]
  /** What is added to the table, by row. */
  readonly added: AddedCells
  readonly decimalMark: DecimalMark | undefined
}

interface LedgerLine extends Pick<CheckedLine, 'row' | 'prices'> {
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
  source: PriceSource & Pick<Answers, 'decimal'>,
): Promise<CheckedPrices> {
  const { table, headerRow, payments, timeZone } = sheet
  const column = requireColumn(sheet.columns, heading)
  const questions: Question[] = []
  const mark = getDecimalMark({ decimal: source.decimal ?? findDecimalMark([column], questions) }) ?? sheet.decimalMark
  if (questions.length > 0) throw new QuestionError(questions)
  const needed = payments.flatMap((payment) => rulesOf(payment).map((rule) => momentRule(payment, rule)))
  const history = await readDayPrices(needed, timeZone, source)
  const ledger = payments.flatMap((payment): LedgerLine | readonly [] => {
    const { row, amount } = payment
    const text = readDecimal(table.rows[row]?.[column.index], mark ?? '.')?.text
    if (text === undefined || Number(text) === 0 || Number(amount) === 0) return []
    const prices = rulesOf(payment).flatMap((rule) => {
      const found = history.find(momentRule(payment, rule))
      return isErr(found) ? [] : [[rule, found.price] as const]
    })
    const rounding = 10 ** -(text.split('.')[1]?.length ?? 0) / 2
    const [number, size] = [Math.abs(Number(text)), Math.abs(Number(amount))]
    return { row, amount: size, number, rounding, prices: Object.fromEntries(prices) }
  })
  const asPrices = ledger.map((line) => checkLine(line, false))
  const asValues = ledger.map((line) => checkLine(line, true))
  const areValues = computeMedian(asValues.map(closest)) < computeMedian(asPrices.map(closest))
  const lines = areValues ? asValues : asPrices
  const currency = source.pair.split('-')[1] ?? ''
  const headings = [...RULES.map((rule) => `${TITLES[rule]} (${currency})`), 'Explained by'].map((text) => ({ text }))
  const added = new Map<number, readonly AddedCell[]>(lines.map((line) => [line.row, cellsOf(line)]))
  if (headerRow >= 0) added.set(headerRow, headings)
  const rules = RULES.map((rule) => checkRule(lines, rule))
  rules.sort((a, b) => b.explained - a.explained || a.median - b.median)
  return { areValues, lines, rules, added, decimalMark: mark }
}

function cellsOf({ prices, explainedBy }: CheckedLine): readonly AddedCell[] {
  const found = RULES.map((rule) => (prices[rule] === undefined ? undefined : { decimal: prices[rule] }))
  return [...found, { text: explainedBy.join(', ') || 'none' }]
}

/** Dates without a time have no moment. */
function rulesOf({ hasTime }: Payment): readonly Rule[] {
  return RULES.filter((rule) => hasTime || rule !== 'moment')
}

const TITLES: Readonly<Record<Rule, string>> = { moment: 'Price', close: 'Close', mean: 'Mean' }

function checkLine({ row, amount, number, rounding, prices }: LedgerLine, areValues: boolean): CheckedLine {
  const price = areValues ? number / amount : number
  const line = { row, price, prices }
  const closestFirst = RULES.toSorted((a, b) => differenceOf(line, a) - differenceOf(line, b))
  const within = (part: number): readonly Rule[] => closestFirst.filter((rule) => differenceOf(line, rule) <= part)
  // Where a price is the same but for its last digit, others that are only close explain nothing.
  const same = within((1.01 * rounding) / number)
  return { ...line, explainedBy: same.length > 0 ? same : within(TOLERANCE) }
}

/** As a part of our price; Infinity without one. */
function differenceOf({ price, prices }: Pick<CheckedLine, 'price' | 'prices'>, rule: Rule): number {
  const own = Number(prices[rule])
  return Number.isNaN(own) ? Infinity : Math.abs(price - own) / own
}

function closest(line: CheckedLine): number {
  return Math.min(...RULES.map((rule) => differenceOf(line, rule)))
}

function checkRule(lines: readonly CheckedLine[], rule: Rule): RuleCheck {
  const differences = lines.map((line) => differenceOf(line, rule)).filter(Number.isFinite)
  const explained = lines.filter(({ explainedBy }) => explainedBy.includes(rule)).length
  const [median, greatest] = [computeMedian(differences), Math.max(0, ...differences)]
  return { rule, compared: differences.length, explained, median, greatest }
}
