import { formatList } from '../../lib/text.ts'
import { isAsset, isQuotedIn } from '../cells/assets.ts'
import { hasTimeOfDay } from '../cells/dates.ts'
import { parseAnyDecimal } from '../cells/decimals.ts'
import { HEADERS } from '../cells/vocabulary.ts'
import { type Column, getColumnId, hasAmounts, mostCellsMatch, requireColumn } from '../files/columns.ts'
import { type Table, describeCell, formatCell, formatRowNumbers } from '../files/table.ts'
import type { OtherRow, PaymentTable } from '../mapping/apply-mapping.ts'
import type { AmountMapping, Mapping } from '../mapping/mapping.ts'
import { type MappingDraft, createColumnQuestion } from '../mapping/questions.ts'
import { findAmountInText, isMainAmount } from '../mapping/read-rows.ts'
import { findNearestColumn, isFeeColumn } from './choose-column.ts'

// A row that buys LINK with ETH has LINK as its amount, but it is also a payment in ETH. That ETH is the "other side" of the trade.
// This file detects rows whose other side is the base asset, which is the asset being valued, and applies the user's answer about
// where to find their amounts.

/** A cell that mentions the base asset, in a row that is not counted as a payment. */
interface Mention {
  /** The index of the row. */
  readonly row: number
  readonly column: Column
}

/** Adds a question to the draft if some rows have no amount of the base asset, but mention it in a trading pair or a note. */
export function askAboutOtherSide(draft: MappingDraft, paymentTable: PaymentTable): void {
  const { base, table, questions } = draft
  const hasAmountQuestion = questions.some(({ option }) => option === 'amount')
  if (paymentTable.mapping.ignoreOtherSide === true || hasAmountQuestion) return

  const unreadColumns = listUnreadColumns(paymentTable)
  const mentions = findMentions(draft, paymentTable, unreadColumns)
  const [first] = mentions
  if (first === undefined) return

  // The amount is either in the text that mentions the asset, or in one of the row's other numeric cells.
  const firstText = readCell(table, first.row, first.column)
  const isNumericInFirstRow = (column: Column): boolean =>
    column !== paymentTable.time &&
    hasAmounts(column) &&
    parseAnyDecimal(table.rows[first.row]?.[column.index]) !== undefined
  const candidates = hasAmountInText(firstText, base) ? [first.column] : unreadColumns.filter(isNumericInFirstRow)

  const columnNames = formatList([...new Set(mentions.map(({ column }) => `"${column.name}"`))])
  const rowNumbers = formatRowNumbers(mentions.map(({ row }) => row))
  const example = describeCell({ row: first.row, cell: firstText })
  const text =
    `${base} appears in ${columnNames} but not as the amount of ${rowNumbers}, for example ${example}. ` +
    'If it is the other side of a trade, choose the column with its amount. ' +
    `If the amount is already in ${base}, use --alias, and to decide single rows, use --row`
  const question = createColumnQuestion('otherSide', text, candidates)
  questions.push({ ...question, answers: [...question.answers, 'none'] })
}

/**
 * Returns the columns to search for mentions of the base asset. It leaves out the columns that the mapping already reads in every
 * row, and those in which a mention doesn't indicate a payment: prices, balances, accounts and fees.
 */
function listUnreadColumns({ columns, amounts }: PaymentTable): readonly Column[] {
  return columns.filter((column) => {
    const isRead = amounts.some(
      (amount) => amount.asset === column || (amount.column === column && amount.onlyTypes === undefined),
    )
    const irrelevantHeaders = [HEADERS.price, HEADERS.balance, HEADERS.account]
    const isIrrelevant =
      irrelevantHeaders.some((terms) => terms.test(column.normalizedName)) || isFeeColumn(column, columns)
    return !isRead && !isIrrelevant
  })
}

function findMentions(
  draft: MappingDraft,
  paymentTable: PaymentTable,
  unreadColumns: readonly Column[],
): readonly Mention[] {
  const { base, table, answers } = draft
  const { mapping, amounts, payments, others } = paymentTable
  const readTime = (row: number): string => readCell(table, row, paymentTable.time)
  const assetColumns = amounts.filter(isMainAmount).flatMap(({ asset }) => asset ?? [])
  const paymentsByTime = Map.groupBy(payments, ({ row }) => readTime(row))
  const overriddenRows = new Set(mapping.rows.map(({ row }) => row - 1))
  const hasUserChosenColumns = answers.amount !== undefined || answers.asset !== undefined

  /**
   * Whether the trade is already counted through another row, since many exports give each side of a trade a separate row. If the
   * table has dates without times, only an adjacent row is likely to be the same trade.
   */
  function hasMatchingPayment(row: number): boolean {
    const time = readTime(row)
    const simultaneous = paymentsByTime.get(time) ?? []
    return simultaneous.some((payment) => hasTimeOfDay(time) || Math.abs(payment.row - row) === 1)
  }

  function mentionsBase({ row, kind }: OtherRow, column: Column): boolean {
    const text = readCell(table, row, column)
    if (hasAmountInText(text, base)) return true
    // The columns of a known export are understood, so the weaker kinds of evidence below don't apply to it.
    const isKnownExport = mapping.export !== undefined
    if (isKnownExport) return false
    if (isQuotedIn(text, base)) return true
    if (HEADERS.asset.test(column.normalizedName)) return isAsset(text, base)
    // Under any other header, a bare ticker is weak evidence, because it may just as well be the name of a network.
    return text === base && kind !== 'no-amount' && !hasUserChosenColumns
  }

  function findMentioningColumn(other: OtherRow): Column | undefined {
    const pairColumn = assetColumns.find((column) => isQuotedIn(readCell(table, other.row, column), base))
    if (pairColumn !== undefined) return pairColumn
    // A refused row already needs the user's attention.
    if (other.kind === 'refused' || hasMatchingPayment(other.row)) return undefined
    return unreadColumns.find((column) => mentionsBase(other, column))
  }

  const mentions: Mention[] = []
  for (const other of others) {
    const { row, kind, asset } = other
    const isDecided = kind === 'no-payment' || asset === base || overriddenRows.has(row)
    const isDated = /\d/.test(readTime(row))
    if (isDecided || !isDated) continue

    const column = findMentioningColumn(other)
    if (column !== undefined) mentions.push({ row, column })
  }
  return mentions
}

function readCell({ rows }: Table, row: number, column: Column): string {
  return formatCell(rows[row]?.[column.index])
}

function hasAmountInText(text: string, base: string): boolean {
  return findAmountInText(text, (name) => name.toUpperCase() === base) !== undefined
}

/**
 * Applies `--other-side`, which is either the column with the other side's amounts, or `none`.
 *
 * @throws {TableError} if there is no such column
 */
export function applyOtherSideAnswer(mapping: Mapping, draft: MappingDraft): Mapping {
  const { columns, answers } = draft
  if (answers.otherSide === undefined) return mapping
  if (answers.otherSide === 'none') return ignoreOtherSide(mapping, draft)

  const column = requireColumn(columns, answers.otherSide)
  const assetColumn = findOtherSideAssetColumn(column, mapping, draft)
  const otherSide: AmountMapping = {
    column: getColumnId(column, columns),
    asset: assetColumn && getColumnId(assetColumn, columns),
    direction: 'opposite',
  }
  const keptAmounts = mapping.amounts.filter((amount) => isMainAmount(amount) || amount.column !== otherSide.column)
  return { ...mapping, amounts: [...keptAmounts, otherSide] }
}

function ignoreOtherSide(mapping: Mapping, { columns, base }: MappingDraft): Mapping {
  // A pair such as `LINK-ETH` would be refused as an unclear asset, so each one is declared to be another asset.
  const pairAliases: Record<string, string> = {}
  for (const { asset } of mapping.amounts) {
    if (asset === undefined) continue
    for (const { cell } of requireColumn(columns, asset).cells) {
      const text = formatCell(cell)
      if (isQuotedIn(text, base)) pairAliases[text] = 'other'
    }
  }

  const amounts = mapping.amounts.filter(({ direction }) => direction !== 'opposite')
  return { ...mapping, amounts, ignoreOtherSide: true, aliases: { ...pairAliases, ...mapping.aliases } }
}

/**
 * Finds the column that specifies the asset or trading pair of the other side's amounts. A text such as `Bought for 0.3 ETH` needs
 * no such column, since it includes the asset.
 */
function findOtherSideAssetColumn(
  otherSide: Column,
  mapping: Mapping,
  { columns, base }: MappingDraft,
): Column | undefined {
  const hasPlainNumbers = mostCellsMatch(otherSide, (cell) => parseAnyDecimal(cell)?.unit === '')
  if (!hasPlainNumbers) return undefined

  const pairColumn = columns.find((column) => hasCell(column, (text) => isQuotedIn(text, base)))
  if (pairColumn !== undefined) return pairColumn

  const usedAssetColumns = new Set(mapping.amounts.map(({ asset }) => asset))
  const tickerColumns = columns.filter((column) => {
    if (column === otherSide || usedAssetColumns.has(getColumnId(column, columns))) return false
    if (isFeeColumn(column, columns) || HEADERS.account.test(column.normalizedName)) return false
    return hasCell(column, (text) => isAsset(text, base))
  })
  return findNearestColumn(tickerColumns, otherSide)
}

function hasCell({ cells }: Column, test: (text: string) => boolean): boolean {
  return cells.some(({ cell }) => test(formatCell(cell)))
}
