import { formatList } from '../../../lib/text.ts'
import { isAsset, isQuotedIn } from '../cells/assets.ts'
import { hasTimeOfDay } from '../cells/dates.ts'
import { parseAnyDecimal } from '../cells/decimals.ts'
import { HEADERS } from '../cells/vocabulary.ts'
import {
  type Column,
  findColumns,
  getColumnId,
  hasAmounts,
  hasCell,
  mostCellsMatch,
  requireColumn,
  splitList,
} from '../files/columns.ts'
import { describeCell, formatCell, formatRowNumbers } from '../files/grid.ts'
import type { OtherRow, PaymentSheet } from '../mapping/apply-mapping.ts'
import type { AmountMapping, Mapping } from '../mapping/mapping.ts'
import { type MappingDraft, createColumnQuestion } from '../mapping/questions.ts'
import { findAmountInText, isMainAmount } from '../mapping/read-rows.ts'
import { readCell } from '../mapping/row-identity.ts'
import { areAdjacent, findNearestColumn, isFeeColumn } from './choose-column.ts'
import { findTradedCoin, isQuoteHeader } from './trade-columns.ts'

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
export function askAboutOtherSide(draft: MappingDraft, paymentSheet: PaymentSheet): void {
  const { base, grid, columns, preset, answers, questions, cautions } = draft
  const { mapping, time, payments, others } = paymentSheet
  const unreadColumns = listUnreadColumns(paymentSheet)
  const mentions = findMentions(draft, paymentSheet, unreadColumns)
  const [first] = mentions
  if (first === undefined) return

  const firstText = readCell(draft, first.row, first.column)
  const columnNames = formatList([...new Set(mentions.map(({ column }) => `"${column.name}"`))])
  const rowNumbers = formatRowNumbers(mentions.map(({ row }) => row))
  const example = describeCell({ row: first.row, cell: firstText })
  const finding = `${base} appears in ${columnNames} but not as the amount of ${rowNumbers}, for example ${example}`
  if (mapping.ignoreOtherSide === true) {
    cautions.push(`not counted, although ${finding}`)
    return
  }

  const listNumericColumns = (row: number): readonly Column[] =>
    columns.filter((column) => column !== time && parseAnyDecimal(grid.rows[row]?.[column.index]) !== undefined)

  // If the inferred column has no amount of the base asset at all, it may simply be the wrong one.
  const hasBaseAmounts = payments.length > 0 || others.some(({ asset }) => asset === base)
  const isInferred = (preset?.amounts[0] ?? answers.amount ?? answers.asset ?? answers.otherSide) === undefined
  if (isInferred && !hasBaseAmounts && isAsset(firstText, base)) {
    const numbers = listNumericColumns(first.row).filter(
      ({ normalizedName }) => !HEADERS.otherNumber.test(normalizedName),
    )
    const text = `${finding}. Choose the column with the amounts`
    questions.push(createColumnQuestion({ option: 'amount', text }, numbers, draft))
  }

  // The amount is either in the text that mentions the asset, or in one of the row's other numeric cells.
  const mentionedAmounts = new Set(
    mentions.flatMap(({ row, column }) =>
      hasAmountInText(readCell(draft, row, column), base) ? column : listNumericColumns(row),
    ),
  )
  const candidates = unreadColumns.filter(
    (column) => mentionedAmounts.has(column) && hasAmounts(column) && !isMainQuantity(column, first, paymentSheet),
  )
  const text =
    `${finding}. If it is the other side of a trade, choose the column with its amount. ` +
    `If the amount is already in ${base}, use --alias, and to decide single rows, use --row`
  const question = createColumnQuestion({ option: 'otherSide', text }, candidates, draft)
  // On its own, `none` would also stop the preset's columns from being read.
  const presetColumns = mapping.amounts.filter(
    ({ direction }) => direction === 'opposite' && answers.otherSide === undefined,
  )
  const ignoreAnswer = [...presetColumns.map(({ column }) => column), 'none'].join()
  questions.push({ ...question, answers: [...question.answers, ignoreAnswer] })
}

/**
 * Whether a column has the quantities of the traded asset, because the user has chosen the trade's total as the amount.
 * In `Coin, Amount, Price, Currency, Total`, each number is next to its asset.
 */
function isMainQuantity(column: Column, mention: Mention, { amounts }: PaymentSheet): boolean {
  if (column === mention.column || areAdjacent(column, mention.column)) return false
  return amounts.some(({ column: amount, asset }) => {
    if (asset === undefined || areAdjacent(amount, asset)) return false
    return areAdjacent(column, asset) && areAdjacent(amount, mention.column)
  })
}

/**
 * Returns the columns to search for mentions of the base asset. It leaves out the columns that the mapping already reads in every
 * row, and those in which a mention doesn't indicate a payment: prices, balances, accounts and fees.
 */
function listUnreadColumns({ columns, amounts }: PaymentSheet): readonly Column[] {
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
  paymentSheet: PaymentSheet,
  unreadColumns: readonly Column[],
): readonly Mention[] {
  const { base, answers } = draft
  const { mapping, amounts, payments, others } = paymentSheet
  const readTime = (row: number): string => readCell(draft, row, paymentSheet.time)
  const assetColumns = amounts.filter(isMainAmount).flatMap(({ asset }) => asset ?? [])
  const quoteColumns = mapping.export === undefined ? findQuoteColumns(paymentSheet) : []
  // A payment is still refused while its type or time zone is undecided.
  const undecidedPayments = others.filter(({ kind, asset }) => kind === 'refused' && asset === base)
  const paymentsByTime = Map.groupBy([...payments, ...undecidedPayments], ({ row }) => readTime(row))
  const overriddenRows = new Set(mapping.rows.map(({ row }) => row - 1))
  const hasUserChosenColumns = answers.amount !== undefined || answers.asset !== undefined

  /**
   * Whether the trade is already counted through another row, since many exports give each side of a trade a separate row. If the
   * sheet has dates without times, only an adjacent row is likely to be the same trade.
   */
  function hasMatchingPayment(row: number): boolean {
    const time = readTime(row)
    const simultaneous = paymentsByTime.get(time) ?? []
    return simultaneous.some((payment) => hasTimeOfDay(time) || Math.abs(payment.row - row) === 1)
  }

  function mentionsBase({ row, kind }: OtherRow, column: Column): boolean {
    const text = readCell(draft, row, column)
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
    const pairColumn = assetColumns.find((column) => isQuotedIn(readCell(draft, other.row, column), base))
    if (pairColumn !== undefined) return pairColumn
    // A refused row already needs the user's attention.
    if (other.kind === 'refused' || hasMatchingPayment(other.row)) return undefined
    const quoteColumn = quoteColumns.find((column) => isAsset(readCell(draft, other.row, column), base))
    return unreadColumns.find((column) => mentionsBase(other, column)) ?? quoteColumn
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

/** Returns the columns that state the currency of the trades' prices, whatever their headers are. */
function findQuoteColumns(sheet: PaymentSheet): readonly Column[] {
  const { columns, amounts, base } = sheet
  const [main, ...otherMains] = amounts.filter(isMainAmount)
  if (main?.asset === undefined || otherMains.length > 0) return []
  return columns.filter((column) => {
    const isUnread = !amounts.some(({ asset }) => asset === column)
    const isCurrencyColumn = isUnread && !isFeeColumn(column, columns) && isQuoteHeader(column)
    if (!isCurrencyColumn || !hasCell(column, (text) => isAsset(text, base))) return false
    return findTradedCoin(main.column, column, sheet)?.column === main.asset
  })
}

function hasAmountInText(text: string, base: string): boolean {
  // Most cells don't contain the name at all, which is much faster to rule out.
  if (!text.toUpperCase().includes(base)) return false
  return findAmountInText(text, (name) => name.toUpperCase() === base) !== undefined
}

/**
 * Applies `--other-side`, which lists the columns with the other side's amounts, and `none` to ignore the remaining rows.
 *
 * @throws {SpreadsheetError} if the sheet has none of the columns
 */
export function applyOtherSideAnswer(mapping: Mapping, draft: MappingDraft): Mapping {
  const { columns, answers } = draft
  if (answers.otherSide === undefined) return mapping

  const names = splitList(answers.otherSide)
  const chosen = new Set(
    names.flatMap((name) => (findColumns(columns, name).length > 0 ? requireColumn(columns, name) : [])),
  )
  const ignoresRest = names.includes('none')
  // With several sheets, the columns may be meant for another one.
  const needsColumn = !ignoresRest || (names.length > 1 && draft.name === '')
  if (needsColumn) chosen.add(requireColumn(columns, answers.otherSide))

  const otherSides = Array.from(chosen, (column): AmountMapping => {
    const columnId = getColumnId(column, columns)
    const preset = mapping.amounts.find((amount) => amount.column === columnId && amount.direction === 'opposite')
    if (ignoresRest && preset !== undefined) return preset
    const assetColumn = findOtherSideAssetColumn(column, mapping, draft)
    return { column: columnId, asset: assetColumn && getColumnId(assetColumn, columns), direction: 'opposite' }
  })
  const keptAmounts = mapping.amounts.filter((amount) => {
    if (ignoresRest && amount.direction === 'opposite') return false
    return isMainAmount(amount) || !otherSides.some(({ column }) => column === amount.column)
  })
  const result = { ...mapping, amounts: [...keptAmounts, ...otherSides] }
  return ignoresRest ? ignoreOtherSide(result, draft) : result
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

  return { ...mapping, ignoreOtherSide: true, aliases: { ...pairAliases, ...mapping.aliases } }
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
