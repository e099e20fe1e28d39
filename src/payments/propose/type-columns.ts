import { isAsset, isFiatCurrency } from '../cells/assets.ts'
import { type Column, mostCellsMatch, hasAmounts, getColumnId, requireColumn } from '../files/columns.ts'
import { isDate } from '../cells/dates.ts'
import type { Mapping, TypeMapping } from '../mapping/mapping.ts'
import { sumDecimals } from '../cells/money.ts'
import { isFeeColumn } from './propose-columns.ts'
import type { MappingDraft } from '../mapping/questions.ts'
import { type Row, isMainAmount, resolveAmountColumns } from '../mapping/read-rows.ts'
import { findFlagLabels, normalizeType } from '../mapping/read-types.ts'
import { type Cell, formatCell } from '../files/table.ts'
import { HEADERS, WORDS, compileTerms, findDirection, isFeeHeader, isStatusHeader } from '../cells/vocabulary.ts'

/** A column that may say something about what the rows are. */
export interface TypeCandidate extends TypeMapping {
  /**
   * A `status` says what became of a row, and a `type` what it is. A `remark` is free text. A `hint`, such as the sender or a falling
   * balance, can only suggest that a row is outgoing.
   */
  readonly role: 'status' | 'type' | 'remark' | 'hint'
}

/** Returns what a normalized value suggests, or undefined if that depends on the program that wrote it. */
export function findMeaning(value: string): 'doubtful' | 'failed' | 'in' | 'out' | 'paid' | 'side' | undefined {
  if (value.startsWith('with ') || WORDS.doubtfulRemark.test(value) || WORDS.total.test(value)) return 'doubtful'
  // On block explorers, `Error(1)` means that only an inner call failed.
  if (/^error\W*\d+\W*$/.test(value) && value !== 'error(1)') return 'failed'
  if (WORDS.failed.test(value) && !/partial|teilweise/.test(value)) return 'failed'
  if (WORDS.side.test(value)) return 'side'
  if (WORDS.doubtfulStatus.test(value)) return 'doubtful'
  return findDirection(value) ?? (WORDS.paid.test(value) ? 'paid' : undefined)
}

/** Returns the role of a type column that a known export or a mapping file already has. */
export function getTypeRole({ column, read }: TypeMapping, { columns }: MappingDraft): TypeCandidate['role'] {
  if (read === 'keyword') return 'remark'
  if (read !== undefined && read !== 'flag') return 'hint'
  return read === 'flag' || isStatusHeader(requireColumn(columns, column ?? '').normalizedName) ? 'status' : 'type'
}

/**
 * Finds the columns that the mapping doesn't use yet, and that may say what the rows are.
 *
 * @param rows - the rows with an amount of the base asset
 */
export function findTypeCandidates(
  draft: MappingDraft,
  mapping: Mapping,
  rows: readonly Row[],
): readonly TypeCandidate[] {
  const { columns } = draft
  const amounts = mapping.amounts.filter(({ direction }) => direction !== 'opposite')
  const usedNames = [
    mapping.time,
    ...amounts.flatMap(({ column, asset }) => [column, asset]),
    ...mapping.types.map(({ column }) => column),
  ]
  const used = new Set(usedNames.flatMap((name) => (name === undefined ? [] : requireColumn(columns, name))))
  const hasKnownHeaders =
    HEADERS.time.test(requireColumn(columns, mapping.time).normalizedName) ||
    amounts.some(({ column }) => HEADERS.amount.test(requireColumn(columns, column).normalizedName))
  const context = {
    columns,
    isJournal: rows.length > 1 && sumDecimals(rows.map(({ legs }) => legs[0]?.amount ?? '')) === '0',
    isForeign: draft.headerRow >= 0 && !hasKnownHeaders,
  }
  return columns
    .filter((column) => !used.has(column))
    .flatMap((column): TypeCandidate | readonly [] => {
      const found = classifyColumn(column, context)
      if (found === undefined) return []
      const name = getColumnId(column, columns)
      const { role, read, values = {} } = found
      // A mapping file has already chosen its type columns. The others are only searched for words that cast doubt on it.
      if (draft.origin === 'mapping file' && read === undefined)
        return { column: name, role: 'remark', read: 'keyword', values }
      return { column: name, role, read, values }
    })
}

const VALUE_HEADERS = compileTerms('*value*, *wert*, *total*, *amount*, *betrag*, *usd*, eur*')
const PAID_STATUSES = compileTerms(
  '=paid, =unpaid, =bezahlt, =paye, =payee, =pagad*, =pagat*, =pago, =paga, =betaald, =opłacon*',
)

interface TableContext {
  readonly columns: readonly Column[]
  /** A journal lists each payment twice, with opposite signs. */
  readonly isJournal: boolean
  /** Whether the headers are in a language that the vocabulary doesn't cover. */
  readonly isForeign: boolean
}

function classifyColumn(
  column: Column,
  { columns, isJournal, isForeign }: TableContext,
): (Partial<TypeMapping> & Pick<TypeCandidate, 'role'>) | undefined {
  const { normalizedName: plain, cells } = column
  const role = isStatusHeader(plain) ? 'status' : 'type'
  const hasTypeHeader = role === 'status' || (HEADERS.type.test(plain) && !HEADERS.notType.test(plain))
  // An empty column goes into the mapping too, because it may be filled next month.
  if (cells.length === 0) return hasTypeHeader ? { role } : undefined

  if (plain === 'confirmations' || mostCellsMatch(column, (cell) => isFlag(cell) || isDate(cell))) {
    const labels = findFlagLabels(column)
    const hasDates = mostCellsMatch(column, isDate)
    if (labels?.yes === 'out' && !hasDates && !isFeeHeader(plain)) return { role: 'type', read: 'flag' }
    if (labels !== undefined && labels.yes !== 'out' && labels.yes !== 'final') return { role: 'status', read: 'flag' }
    if (hasDates) return undefined
  }
  if (HEADERS.sender.test(plain)) return { role: 'hint', read: 'address', values: findOwnAddresses(column, columns) }

  const values = [...new Set(cells.map(({ cell }) => formatCell(cell)))]
  const hasTypeWords =
    mostCellsMatch(column, isTypeWord) && values.some((value) => !['payment', '-'].includes(normalizeType(value)))
  const hasPaidStatus =
    mostCellsMatch(column, (cell) => !formatCell(cell).includes(' ')) &&
    values.some((value) => value.length < 12 && PAID_STATUSES.test(normalizeType(value)))
  // As in a column of arrows, or one called `D/C`.
  const hasMarks = /^.\/.$/.test(plain) || mostCellsMatch(column, (cell) => /^\p{S}\p{M}?$/u.test(formatCell(cell)))
  const hasRepeatedWords =
    values.length < Math.min(6, cells.length) && values.every((value) => /^[\p{L} ]+$/u.test(value))
  const isJournalAccount = isJournal && /account|konto/.test(plain)
  if (hasTypeHeader || hasTypeWords || hasPaidStatus || hasMarks || isJournalAccount || (isForeign && hasRepeatedWords))
    return { role }

  if (HEADERS.balance.test(plain)) return { role: 'hint', read: 'balance' }
  if (VALUE_HEADERS.test(plain) && !isFeeHeader(plain) && mostCellsMatch(column, (cell) => /\d/.test(formatCell(cell))))
    return { role: 'hint', read: 'sign' }
  return mostCellsMatch(column, (cell) => /\p{L}{3}/u.test(formatCell(cell)))
    ? { role: 'remark', read: 'keyword' }
    : undefined
}

function isTypeWord(cell: Cell): boolean {
  const value = normalizeType(cell)
  return value.split(' ').length < 3 && findMeaning(value) !== undefined && !WORDS.total.test(value)
}

function isFlag(cell: Cell): boolean {
  return [WORDS.yes, WORDS.no].some((terms) => terms.test(formatCell(cell).toLowerCase()))
}

/** A sender may be the user if it also receives something, or if it sends everything. */
function findOwnAddresses(senders: Column, columns: readonly Column[]): TypeMapping['values'] {
  const from = listAddresses(senders)
  const to = listAddresses(columns.find(({ normalizedName: plain }) => HEADERS.recipient.test(plain)))
  const own = from.size === 1 && to.size > 1 ? from : [...from].filter((address) => to.has(address))
  return Object.fromEntries(Array.from(own, (address) => [address, null]))
}

function listAddresses(column: Column | undefined): ReadonlySet<string> {
  return new Set(column?.cells.map(({ cell }) => normalizeType(cell)))
}

/** Explains why a table's columns look like those of a list of withdrawals or exchanges, if they do. */
export function findWithdrawalLayout(draft: MappingDraft, mapping: Mapping, rows: readonly Row[]): string | undefined {
  const filled = draft.columns.filter(({ cells }) => cells.length > 0)
  const amount = resolveAmountColumns(draft, mapping).find(isMainAmount)?.column
  // In `ETH from customer`, "from" is not a direction.
  const header = amount?.normalizedName.replace(' from ', ' ') ?? ''
  const hasOutgoingHeader = HEADERS.outgoing.test(header) && !HEADERS.incoming.test(header)
  if (hasOutgoingHeader && draft.answers.amount === undefined) return `the amounts are in "${amount?.name}"`
  const withdrawal = filled.find(({ normalizedName: plain }) => HEADERS.withdrawal.test(plain))
  if (withdrawal !== undefined) return `there is a column "${withdrawal.name}"`
  // A second asset in the same row is what the amount was exchanged for, or what it was bought with.
  const assetColumns = filled.filter(
    (column) => HEADERS.asset.test(column.normalizedName) && !isFeeColumn(column, draft.columns),
  )
  const secondAsset = assetColumns.find(({ index }) =>
    rows.some(({ cells }) => isOtherTicker(formatCell(cells[index]), draft.base)),
  )
  if (secondAsset !== undefined) return `"${secondAsset.name}" names a second asset in the same rows`
  // Exchanges charge a fee for sending to an address, but not for receiving.
  const fee = filled.find((column) => isFeeHeader(column.normalizedName) && hasAmounts(column))
  const address = filled.find(({ normalizedName: plain }) => HEADERS.address.test(plain))
  return fee && address && `the rows have a fee ("${fee.name}") and an address ("${address.name}")`
}

function isOtherTicker(text: string, base: string): boolean {
  return /^[A-Z]{3,6}$/.test(text) && !isFiatCurrency(text) && !isAsset(text, base)
}
