import { getOrInsert } from '../../../lib/memoize.ts'
import { isDate } from '../cells/dates.ts'
import { WORDS, compileTerms, findDirection, normalizeText } from '../cells/vocabulary.ts'
import type { Column } from '../files/columns.ts'
import { type Cell, formatCell, isFilled } from '../files/grid.ts'
import type { AmountColumn, Row } from '../mapping/read-rows.ts'

/** How likely a row is to be a total. A `certain` total is skipped, and the user has to decide about a `possible` total. */
type Certainty = 'certain' | 'possible'

/** The words that can accompany "total" or "balance" in a label, to give its period or its account. */
const LABEL_WORDS =
  compileTerms(`grand, sub, net, opening, closing, starting, beginning, ending, start, end, initial*, inicial, iniziale,
  final, finale, anterior, current, new, previous, running, account, wallet, all, period, day, daily, week*, month*, quarter*, year*,
  monat, jahr, neuer, alter, as, for, of, per, am, zum, bis, at, on, in, out, du, de, au, the, b, c, d, f, q, kw, eth, btc, received,
  sent, deposits, withdrawals, payments, income, expenses, einnahmen, ausgaben, jan, januar*, feb, februar*, mar, march, marz, apr,
  april, may, mai, jun, june, juni, jul, july, juli, aug, august, sep, sept, september, oct, okt, october, oktober, nov, november,
  dec, dez, december, dezember`)

/** A text of this length or more is a remark, not a label. */
const LABEL_LENGTH_LIMIT = 60
const SUM_FORMULA = /^=(?:SUM|SUBTOTAL)\(/i
/** Allows for floating-point error when sums are compared. */
const EPSILON = 1e-9

/** The running sums of the asset that is being valued, for incoming and outgoing amounts separately. */
class RunningSums {
  readonly incoming = { sum: 0, count: 0 }
  readonly outgoing = { sum: 0, count: 0 }

  get isEmpty(): boolean {
    return this.incoming.count + this.outgoing.count === 0
  }

  add({ legs }: Row): void {
    for (const { amount, isBase, isOutgoing } of legs) {
      if (!isBase) continue
      const side = isOutgoing ? this.outgoing : this.incoming
      side.sum += Number(amount)
      side.count++
    }
  }

  /** Whether a row's amount equals the sum so far, and that sum covers at least `minCount` amounts. */
  matches({ legs: [leg] }: Row, minCount: number): boolean {
    const { sum, count } = leg?.isOutgoing === true ? this.outgoing : this.incoming
    const amount = Number(leg?.amount)
    return count >= minCount && Math.abs(sum - amount) <= EPSILON * Math.abs(amount)
  }
}

/** Finds the rows of a sheet that contain a balance or the sum of other rows, and must therefore not be counted as payments. */
export function findTotals(
  rows: readonly Row[],
  timeColumn: Column,
  amounts: readonly AmountColumn[],
): ReadonlyMap<Row, Certainty> {
  const totals = new Map<Row, Certainty>()
  const resultsByWords = new Map<string, boolean>()
  const overallSums = new RunningSums()
  let sumsSinceLastTotal = new RunningSums()
  // The lowest number of filled cells in any ordinary row so far. A total usually fills fewer cells than that.
  let minFilledCellCount = Infinity

  function classify(row: Row, filledCellCount: number): Certainty | undefined {
    const { cells } = row
    const labels = listTotalLabels(cells, resultsByWords)
    const timeCell = cells[timeColumn.index]
    // A label is also clear if it is in the time column, where a payment would have its date.
    const isFirstRow = overallSums.isEmpty
    const hasClearLabel = labels.some(
      (label) => isClearTotalLabel(label, isFirstRow) || label === normalizeText(timeCell),
    )
    if (hasClearLabel) return 'certain'
    if (amounts.some(({ column }) => SUM_FORMULA.test(formatCell(cells[column.index])))) return 'certain'

    // A row without a label is only a suspected total if it sums up at least two rows, since two equal payments are common.
    const hasLabel = labels.length > 0
    const minCount = hasLabel ? 1 : 2
    const isSum = overallSums.matches(row, minCount) || sumsSinceLastTotal.matches(row, minCount)
    if (!hasLabel && !isSum) return undefined

    const isUndated = !isDate(timeCell)
    const isSparse = filledCellCount <= minFilledCellCount - 2
    if (hasLabel) {
      const isConfirmed = isSum || (isUndated && isSparse)
      return isConfirmed ? 'certain' : undefined
    }

    const isLast = row === rows.at(-1)
    if (isUndated) return isSparse || isLast ? 'certain' : 'possible'

    // A dated row can be a real payment of exactly this sum, made by someone who forwards everything that came in.
    const isSuspicious = filledCellCount < minFilledCellCount || (isLast && hasSeveralDecimals(row))
    return isSuspicious && !hasDirectionWord(row) ? 'possible' : undefined
  }

  for (const row of rows) {
    if (row.legs.length === 0) continue
    const filledCellCount = row.cells.filter(isFilled).length
    const certainty = classify(row, filledCellCount)
    if (certainty === undefined) {
      minFilledCellCount = Math.min(minFilledCellCount, filledCellCount)
      overallSums.add(row)
      sumsSinceLastTotal.add(row)
    } else {
      totals.set(row, certainty)
      sumsSinceLastTotal = new RunningSums()
    }
  }

  const firstRow = rows.find((row) => row.legs[0]?.isBase === true && !totals.has(row))
  if (firstRow !== undefined && isLeadingTotal(firstRow, overallSums)) totals.set(firstRow, 'possible')
  return totals
}

/**
 * Whether the first row may be a total of the rows below it. Such a total has been added to the overall sum like a payment, so it
 * makes up exactly half of that sum.
 */
function isLeadingTotal(row: Row, { incoming }: RunningSums): boolean {
  const isHalfOfSum = incoming.count > 2 && Math.abs(incoming.sum - 2 * Number(row.legs[0]?.amount)) < EPSILON
  return isHalfOfSum && hasSeveralDecimals(row) && !hasDirectionWord(row)
}

/**
 * Returns the normalized cells of a row that contain a word such as "total" or "balance".
 *
 * @param resultsByWords - a cache, so that texts that differ only in their numbers are tested once
 */
function listTotalLabels(cells: readonly Cell[], resultsByWords: Map<string, boolean>): readonly string[] {
  // Numbers and dates are ruled out first, because that is faster than normalizing them.
  const texts = cells.filter(
    (cell) => typeof cell === 'string' && cell.length < LABEL_LENGTH_LIMIT && /[^\d.,: -]{2}/.test(cell),
  )
  return texts
    .filter((cell) => getOrInsert(resultsByWords, formatCell(cell).replace(/\d+/g, '0'), hasTotalWord))
    .map(normalizeText)
}

function hasTotalWord(text: string): boolean {
  return WORDS.total.test(normalizeText(text))
}

/** Whether a label can only describe a total, like "Total for March". By contrast, "Balance of invoice 7" describes a payment. */
function isClearTotalLabel(label: string, isFirstRow: boolean): boolean {
  // After the first row, a plain "Balance" may be the remainder that follows a down payment.
  if (!isFirstRow && ['balance', 'saldo', 'solde'].includes(label)) return false

  const totalWord = WORDS.total.find(label) ?? ''
  const otherWords = label.replace(totalWord, '').match(/\p{L}+/gu) ?? []
  return otherWords.every((word) => LABEL_WORDS.test(word))
}

/** Round amounts often add up by chance, so only an amount with several decimals is suspicious. */
function hasSeveralDecimals({ legs }: Row): boolean {
  return /\.\d[1-9]/.test(legs[0]?.amount ?? '')
}

/** Whether a row has a word such as "deposit" or "sent", which marks it as a real transaction. */
function hasDirectionWord({ cells }: Row): boolean {
  return cells.some((cell) => findDirection(normalizeText(cell)) !== undefined)
}
