import { type Column, formatRowCells, isNonZero } from '../files/columns.ts'
import { isDate } from '../cells/dates.ts'
import type { Mapping, RowOverride } from '../mapping/mapping.ts'
import { findComplementaryColumns } from './propose-columns.ts'
import type { MappingDraft } from '../mapping/questions.ts'
import { type AmountColumn, type Row, isMainAmount, resolveAmountColumns } from '../mapping/read-rows.ts'
import { resolveTimeColumns } from '../mapping/read-times.ts'
import { formatCell, isFilled } from '../files/table.ts'
import { WORDS, compileTerms, findDirection, isStatusHeader, normalizeText } from '../cells/vocabulary.ts'

/** Proposes to skip the rows with totals, and refuses the rows that look incomplete. The user's overrides take precedence. */
export function proposeRowOverrides(
  draft: MappingDraft,
  mapping: Mapping,
  rows: readonly Row[],
): readonly RowOverride[] {
  const { time } = resolveTimeColumns(draft, mapping)
  const amounts = resolveAmountColumns(draft, mapping)
  const totals = findTotals(rows, time, amounts)
  const isCutAtComma = createCommaCheck(draft, rows, amounts)
  const explainMissingAmount = createMissingAmountCheck(draft, mapping, rows)
  return rows.flatMap((row): RowOverride | readonly [] => {
    if (row.override !== undefined) return []
    const number = row.index + 1
    const total = totals.get(row)
    if (total === 'certain') return { row: number, treat: 'skip', reason: 'a sum or balance' }
    // Programs don't write totals that look like transactions.
    const isExported = mapping.export !== undefined && isDate(row.cells[time.index])
    if (total === 'possible' && !isExported)
      return { row: number, treat: null, reason: 'it equals the sum of other rows' }
    if (isCutAtComma(row))
      return { row: number, treat: null, reason: 'a decimal comma seems to split its amount into two cells' }
    const reason = row.legs.length === 0 && mapping.export === undefined ? explainMissingAmount(row) : undefined
    return reason === undefined ? [] : { row: number, treat: null, reason }
  })
}

/** The words that can accompany "total" or "balance" in a label, to give its period or its account. */
const LABEL_WORDS =
  compileTerms(`grand, sub, net, opening, closing, starting, beginning, ending, start, end, initial*, inicial, iniziale,
  final, finale, anterior, current, new, previous, running, account, wallet, all, period, day, daily, week*, month*, quarter*, year*,
  monat, jahr, neuer, alter, as, for, of, per, am, zum, bis, at, on, in, out, du, de, au, the, b, c, d, f, q, kw, eth, btc, received,
  sent, deposits, withdrawals, payments, income, expenses, einnahmen, ausgaben, jan, januar*, feb, februar*, mar, march, marz, apr,
  april, may, mai, jun, june, juni, jul, july, juli, aug, august, sep, sept, september, oct, okt, october, oktober, nov, november,
  dec, dez, december, dezember`)

/** The running sums of the base asset, for incoming and outgoing amounts separately. */
class RunningSums {
  readonly incoming = { sum: 0, count: 0 }
  readonly outgoing = { sum: 0, count: 0 }

  add({ legs }: Row): void {
    for (const { amount, isOutgoing } of legs.filter(({ isBase }) => isBase)) {
      const side = isOutgoing ? this.outgoing : this.incoming
      side.sum += Number(amount)
      side.count++
    }
  }

  /** Whether a row's amount equals the sum of at least `minCount` rows. */
  matches({ legs: [leg] }: Row, minCount: number): boolean {
    const { sum, count } = leg?.isOutgoing === true ? this.outgoing : this.incoming
    const amount = Number(leg?.amount)
    return count >= minCount && Math.abs(sum - amount) <= 1e-9 * Math.abs(amount)
  }
}

/** Finds the rows with a balance or with the sum of other rows. */
function findTotals(
  rows: readonly Row[],
  time: Column,
  amounts: readonly AmountColumn[],
): ReadonlyMap<Row, 'certain' | 'possible'> {
  const totals = new Map<Row, 'certain' | 'possible'>()
  const overall = new RunningSums()
  let section = new RunningSums()
  let minFilledCells = Infinity

  function classify(row: Row, filledCells: number): 'certain' | 'possible' | undefined {
    const { cells } = row
    const texts = cells.filter((cell) => typeof cell === 'string' && cell.length < 60 && /[^\d.,: -]{2}/.test(cell))
    const labels = texts.map(normalizeText).filter((text) => WORDS.total.test(text))
    const isFirst = overall.incoming.count + overall.outgoing.count === 0
    if (labels.some((label) => isPureLabel(label, isFirst) || label === normalizeText(cells[time.index])))
      return 'certain'
    if (amounts.some(({ column }) => /^=(?:SUM|SUBTOTAL)\(/i.test(formatCell(cells[column.index])))) return 'certain'

    const hasLabel = labels.length > 0
    const isSum = [overall, section].some((sums) => sums.matches(row, hasLabel ? 1 : 2))
    if (!hasLabel && !isSum) return undefined
    const isUndated = !isDate(cells[time.index])
    const isSparse = filledCells < minFilledCells - 1
    const isLast = row === rows.at(-1)
    if (hasLabel) return isSum || (isUndated && isSparse) ? 'certain' : undefined
    if (isUndated) return isSparse || isLast ? 'certain' : 'possible'
    // Someone who sends on everything that came in makes a real payment of exactly this sum.
    const isSuspicious = filledCells < minFilledCells || (isLast && hasSeveralDecimals(row))
    return isSuspicious && !hasDirection(row) ? 'possible' : undefined
  }

  for (const row of rows.filter(({ legs }) => legs.length > 0)) {
    const filledCells = row.cells.filter(isFilled).length
    const certainty = classify(row, filledCells)
    if (certainty === undefined) {
      minFilledCells = Math.min(minFilledCells, filledCells)
      overall.add(row)
      section.add(row)
    } else {
      totals.set(row, certainty)
      section = new RunningSums()
    }
  }

  // A total above its rows is half of the overall sum.
  const first = rows.find((row) => row.legs[0]?.isBase === true && !totals.has(row))
  const isHalf =
    overall.incoming.count > 2 && Math.abs(overall.incoming.sum - 2 * Number(first?.legs[0]?.amount)) < 1e-9
  if (first !== undefined && isHalf && hasSeveralDecimals(first) && !hasDirection(first)) totals.set(first, 'possible')
  return totals
}

/** "Balance of invoice 7" is a payment, and so is a plain "Balance" that follows a down payment. */
function isPureLabel(label: string, isFirstRow: boolean): boolean {
  if (!isFirstRow && ['balance', 'saldo', 'solde'].includes(label)) return false
  const otherWords = label.replace(WORDS.total.find(label) ?? '', '').match(/\p{L}+/gu) ?? []
  return otherWords.every((word) => LABEL_WORDS.test(word))
}

/** Round amounts often add up by chance. */
function hasSeveralDecimals({ legs }: Row): boolean {
  return /\.\d[1-9]/.test(legs[0]?.amount ?? '')
}

function hasDirection({ cells }: Row): boolean {
  return cells.some((cell) => findDirection(normalizeText(cell)) !== undefined)
}

/** Returns a check for rows that are longer than the header because an amount such as `0,85` stands between commas. */
function createCommaCheck(
  draft: MappingDraft,
  rows: readonly Row[],
  amounts: readonly AmountColumn[],
): (row: Row) => boolean {
  const { table, headerRow, answers, origin } = draft
  const width = table.rows[headerRow]?.length ?? Infinity
  if (table.sheet !== undefined) return () => false
  const hasPoint = ({ cells }: Row): boolean =>
    amounts.some(({ column }) => formatCell(cells[column.index]).includes('.'))
  // Many programs end every row with a separator. An intact amount in such a row shows that this file does, too.
  const hasTrailingCells =
    origin !== 'proposal' ||
    answers.decimal === 'point' ||
    rows.some((row) => row.cells.length > width && hasPoint(row))
  return ({ cells }) => {
    const length = hasTrailingCells ? formatRowCells(cells).length : cells.length
    const isSplit = ({ column: { index } }: AmountColumn): boolean =>
      /^-?\d+,\d+(?: ?\p{L}+)?$/u.test(`${formatCell(cells[index])},${formatCell(cells[index + 1])}`)
    return length > width && amounts.some(isSplit)
  }
}

/** Returns a check that explains why a dated row without an amount probably should have one. */
function createMissingAmountCheck(
  draft: MappingDraft,
  mapping: Mapping,
  rows: readonly Row[],
): (row: Row) => string | undefined {
  const { time } = resolveTimeColumns(draft, mapping)
  const amounts = resolveAmountColumns(draft, mapping)
  const otherColumns = draft.columns.filter((column) => !amounts.some((amount) => amount.column === column))
  const complements = amounts.filter(isMainAmount).flatMap(({ column }) =>
    findComplementaryColumns(
      column,
      otherColumns.filter((other) => other !== time),
      draft.base,
    ),
  )
  // A row looks like a payment if the same cells are filled, and its asset and status are those of a payment.
  const describeShape = ({ cells }: Row): string => {
    const parts = otherColumns.map((column) => {
      const text = formatCell(cells[column.index])
      const isCompared = isStatusHeader(column.normalizedName) || amounts.some(({ asset }) => asset === column)
      return isCompared ? text : text !== ''
    })
    return parts.join()
  }
  let paymentShapes: ReadonlySet<string> | undefined
  return (row) => {
    if (!isDate(row.cells[time.index])) return undefined
    const complement = complements.find(({ index }) => isNonZero(row.cells[index]))
    if (complement !== undefined) return `its amount is in "${complement.name}" (see --amount and --out)`
    if (
      otherColumns.length < 2 ||
      amounts.some(({ column }) => isFilled(row.cells[column.index])) ||
      hasDoubtfulStatus(row)
    )
      return undefined
    paymentShapes ??= new Set(rows.filter(({ legs }) => legs[0]?.isBase === true).map(describeShape))
    return paymentShapes.has(describeShape(row)) ? 'its amount is empty' : undefined
  }
}

function hasDoubtfulStatus({ cells }: Row): boolean {
  return cells.map(normalizeText).some((text) => WORDS.failed.test(text) || WORDS.doubtfulStatus.test(text))
}
