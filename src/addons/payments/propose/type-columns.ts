import { isDate } from '../cells/dates.ts'
import { sumDecimals } from '../cells/money.ts'
import { HEADERS, WORDS, compileTerms, findDirection, isFeeHeader, isStatusHeader } from '../cells/vocabulary.ts'
import { type Column, getColumnId, mostCellsMatch, requireColumn } from '../files/columns.ts'
import { type Cell, formatCell } from '../files/grid.ts'
import type { Mapping, TypeMapping } from '../mapping/mapping.ts'
import type { MappingDraft } from '../mapping/questions.ts'
import type { Row } from '../mapping/read-rows.ts'
import { OTHER_VALUE, findFlagLabels, findRemarkKeyword, normalizeType } from '../mapping/read-types.ts'

// Finds the columns of an unknown sheet that classify its rows, for example as deposits, withdrawals or failed payments.

/**
 * What a column can reveal about its rows.
 *
 * - `status`: whether a payment went through, such as "completed" or "failed".
 * - `type`: what kind of transaction it is, such as "deposit" or "fee".
 * - `remark`: free text, which may contain a significant word such as "refund".
 * - `hint`: a weak sign that a row is outgoing, such as its sender or a falling balance.
 */
export type TypeRole = 'status' | 'type' | 'remark' | 'hint'

export interface TypeCandidate extends TypeMapping {
  readonly role: TypeRole
  readonly isPreset?: boolean
}

/**
 * What a value in a type column suggests about its row.
 *
 * - `failed`: the payment didn't happen.
 * - `doubtful`: the row may not be a payment, as with "pending".
 * - `paid`: the payment went through.
 * - `in` and `out`: the payment's direction.
 * - `side`: a word such as "debit", whose direction depends on the point of view.
 */
type Meaning = 'failed' | 'doubtful' | 'paid' | 'in' | 'out' | 'side'

/** Returns the meaning of a normalized value, or undefined if it is unknown. */
export function findMeaning(value: string): Meaning | undefined {
  // The `keyword` reader returns `with …` for a word that is only part of a longer remark.
  if (value.startsWith('with ') || WORDS.doubtfulRemark.test(value) || WORDS.total.test(value)) return 'doubtful'
  // Block explorers mark a failed transaction with `Error(0)`. `Error(1)` is different: it means that only an inner call failed.
  if (/^error\W*\d+\W*$/.test(value) && value !== 'error(1)') return 'failed'
  if (WORDS.failed.test(value) && !/partial|teilweise/.test(value)) return 'failed'
  if (WORDS.side.test(value)) return 'side'
  if (WORDS.doubtfulStatus.test(value)) return 'doubtful'
  return findDirection(value) ?? (WORDS.paid.test(value) ? 'paid' : undefined)
}

/** Returns the role of a type column that is listed in a known export or a mapping file. */
export function getTypeRole({ column = '', read }: TypeMapping, { columns }: MappingDraft): TypeRole {
  if (read === 'keyword') return 'remark'
  if (read === 'flag') return 'status'
  if (read !== undefined) return 'hint'
  return isStatusHeader(requireColumn(columns, column).normalizedName) ? 'status' : 'type'
}

interface SheetContext {
  readonly columns: readonly Column[]
  /** Whether the sheet is a double-entry journal, which lists each payment twice with opposite signs. */
  readonly isJournal: boolean
  /** Whether the headers are in a language that the vocabulary doesn't cover. */
  readonly isUnknownLanguage: boolean
  /** Whether the user's options mention one of a column's values. */
  readonly isMentioned: (column: Column) => boolean
}

type Classification = Pick<TypeCandidate, 'role' | 'read'> & Partial<Pick<TypeCandidate, 'values'>>

/**
 * Finds the columns that the mapping doesn't use yet, and that may classify the rows.
 *
 * @param rows - the rows with an amount of the asset that is being valued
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
  const usedColumns = new Set(
    usedNames.filter((name) => name !== undefined).map((name) => requireColumn(columns, name)),
  )

  const getHeader = (name: string): string => requireColumn(columns, name).normalizedName
  const hasKnownHeaders =
    HEADERS.time.test(getHeader(mapping.time)) || amounts.some(({ column }) => HEADERS.amount.test(getHeader(column)))
  const context: SheetContext = {
    columns,
    isJournal: rows.length > 1 && sumDecimals(rows.map(({ legs }) => legs[0]?.amount ?? '')) === '0',
    isUnknownLanguage: draft.headerRow >= 0 && !hasKnownHeaders,
    isMentioned: ({ index }) => rows.some(({ cells }) => draft.mentionedValues.has(normalizeType(cells[index]))),
  }

  const candidates: TypeCandidate[] = []
  for (const column of columns) {
    if (usedColumns.has(column)) continue
    const classification = classifyColumn(column, context)
    if (classification === undefined) continue

    const columnId = getColumnId(column, columns)
    const { role, read, values = {} } = classification
    if (draft.origin === 'mapping file' && read === undefined) {
      // A mapping file already specifies its type columns. Other columns are only searched for warning words such as "failed".
      candidates.push({ column: columnId, role: 'remark', read: 'keyword', values })
    } else {
      candidates.push({ column: columnId, role, read, values })
    }
  }
  return candidates
}

const VALUE_HEADERS = compileTerms('*value*, *wert*, *total*, *amount*, *betrag*, *usd*, eur*')
const PAID_STATUSES = compileTerms(
  '=paid, =unpaid, =bezahlt, =paye, =payee, =pagad*, =pagat*, =pago, =paga, =betaald, =opłacon*',
)
/** In an unknown language, a column with more distinct values than this is not considered a type column. */
const MAX_DISTINCT_TYPES = 5

/** Decides from its header and content how a column should be read. It returns undefined if the column classifies nothing. */
function classifyColumn(column: Column, context: SheetContext): Classification | undefined {
  const { normalizedName: header, cells } = column
  const role = isStatusHeader(header) ? 'status' : 'type'
  const hasTypeHeader = role === 'status' || (HEADERS.type.test(header) && !HEADERS.notType.test(header))
  // An empty column goes into the mapping too, because it may be filled next month.
  if (cells.length === 0) return hasTypeHeader ? { role } : undefined

  // A flag column contains yes or no. A date can stand for yes too, for example under the header "Paid on".
  const mayBeFlags = header === 'confirmations' || mostCellsMatch(column, (cell) => isFlag(cell) || isDate(cell))
  if (mayBeFlags) {
    // `meaningOfYes` is what a yes stands for under this header: `out` under "Sent?", for example, or `failed` under "Error".
    const meaningOfYes = findFlagLabels(column)?.yes ?? ''
    const hasDates = mostCellsMatch(column, isDate)
    const isDirectionFlag = meaningOfYes === 'out' && !hasDates && !isFeeHeader(header)
    if (isDirectionFlag) return { role: 'type', read: 'flag' }
    const isStatusFlag = ['confirmed', 'failed', 'paid'].includes(meaningOfYes)
    if (isStatusFlag) return { role: 'status', read: 'flag' }
    if (hasDates) return undefined
  }

  if (HEADERS.sender.test(header)) {
    return { role: 'hint', read: 'address', values: findPossibleUserAddresses(column, context.columns) }
  }
  if (hasTypeHeader) return { role }
  if (hasTypeContent(column, context)) {
    // Release 1.0 asked about placeholders as if they were types. If a script answers that question, they are still read as types.
    return { role: hasOnlyPlaceholders(column) && !context.isMentioned(column) ? 'remark' : role }
  }
  if (HEADERS.balance.test(header)) return { role: 'hint', read: 'balance' }

  // A column with the value in another currency can reveal the direction, since it may have a minus sign where the amount has none.
  const isValueHeader = VALUE_HEADERS.test(header) && !isFeeHeader(header)
  if (isValueHeader && mostCellsMatch(column, (cell) => /\d/.test(formatCell(cell)))) {
    return { role: 'hint', read: 'sign' }
  }

  const hasWords = mostCellsMatch(column, (cell) => /\p{L}{3}/u.test(formatCell(cell)))
  return hasWords ? { role: 'remark', read: 'keyword' } : undefined
}

/** Whether a column's cells look like types or statuses, although its header doesn't suggest that. */
function hasTypeContent(column: Column, { isJournal, isUnknownLanguage }: SheetContext): boolean {
  const { normalizedName: header, cells } = column
  const values = [...new Set(cells.map(({ cell }) => formatCell(cell)))]

  // A column that only ever contains "payment", or a dash as a placeholder, reveals nothing.
  const isInformative = values.some((value) => !['payment', '-'].includes(normalizeType(value)))
  if (isInformative && mostCellsMatch(column, isTypeWord)) return true

  const hasSingleWords = mostCellsMatch(column, (cell) => !formatCell(cell).includes(' '))
  if (hasSingleWords && values.some((value) => PAID_STATUSES.test(normalizeType(value)))) return true

  // Directions can also be arrows or other symbols, or letters under a header such as `D/C`.
  const hasDebitCreditHeader = /^.\/.$/.test(header)
  if (hasDebitCreditHeader || mostCellsMatch(column, isSingleSymbol)) return true

  // In a journal, the account tells the two entries of a payment apart.
  if (isJournal && /account|konto/.test(header)) return true

  // In an unknown language, the only sign of a type column is that it repeats a few distinct words.
  const hasFewValues = values.length <= MAX_DISTINCT_TYPES && values.length < cells.length
  return isUnknownLanguage && hasFewValues && values.every((value) => /^[\p{L} ]+$/u.test(value))
}

/** Whether a column's dashes only stand for "nothing", as in a column of fees. Next to `+` or "refund", a dash may be a type. */
function hasOnlyPlaceholders(column: Column): boolean {
  const otherValues = column.cells.map(({ cell }) => normalizeType(cell)).filter((value) => value !== '-')
  const hasMeaning = otherValues.some(
    (value) => findMeaning(value) !== undefined || findRemarkKeyword(value) !== OTHER_VALUE,
  )
  return !hasMeaning && otherValues.length > 0 && mostCellsMatch(column, (cell) => cell === '-')
}

function isSingleSymbol(cell: Cell): boolean {
  return /^\p{S}\p{M}?$/u.test(formatCell(cell))
}

/** Whether a cell has one or two words with a known meaning. */
function isTypeWord(cell: Cell): boolean {
  const value = normalizeType(cell)
  return value.split(' ').length <= 2 && findMeaning(value) !== undefined && !WORDS.total.test(value)
}

function isFlag(cell: Cell): boolean {
  const text = formatCell(cell).toLowerCase()
  return WORDS.yes.test(text) || WORDS.no.test(text)
}

/**
 * Returns the senders that may be the user. Each one maps to null, which means that its treatment is still undecided. A sender may
 * be the user if it also appears as a recipient, or if it is the only sender and there are several recipients.
 */
function findPossibleUserAddresses(senderColumn: Column, columns: readonly Column[]): TypeMapping['values'] {
  const senders = listAddresses(senderColumn)
  const recipients = listAddresses(columns.find(({ normalizedName }) => HEADERS.recipient.test(normalizedName)))
  const isSoleSender = senders.size === 1 && recipients.size > 1
  const addresses = [...senders].filter((address) => isSoleSender || recipients.has(address))
  return Object.fromEntries(addresses.map((address) => [address, null]))
}

function listAddresses(column: Column | undefined): ReadonlySet<string> {
  return new Set(column?.cells.map(({ cell }) => normalizeType(cell)))
}
