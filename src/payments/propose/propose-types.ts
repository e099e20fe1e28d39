import { formatList } from '../../lib/text.ts'
import { splitList } from '../files/columns.ts'
import { type Mapping, TREATMENTS, type Treatment, type TypeMapping } from '../mapping/mapping.ts'
import { type Answers, type MappingDraft, type Question, splitEntry } from '../mapping/questions.ts'
import { type Row, isMainAmount } from '../mapping/read-rows.ts'
import { EMPTY_VALUE, OTHER_VALUE, normalizeType, readTypeValues } from '../mapping/read-types.ts'
import { TableError, formatRowNumbers } from '../files/table.ts'
import {
  type TypeCandidate,
  findMeaning,
  findTypeCandidates,
  findWithdrawalLayout,
  getTypeRole,
} from './type-columns.ts'
import { findDirection } from '../cells/vocabulary.ts'

/** A type column while its treatments are being decided. */
interface TypeDraft extends Pick<TypeCandidate, 'column' | 'read' | 'role'> {
  /** Whether it comes from a known export or a mapping file. Its values are then never guessed. */
  readonly isPreset: boolean
  /** The rows with each value. */
  readonly groups: ReadonlyMap<string, readonly Row[]>
  /** The decisions so far. Null means that a question is open. */
  readonly treatments: Map<string, Treatment | null>
}

export interface ProposedTypes {
  readonly types: readonly TypeMapping[]
  /** Every value that `--types`, `--sent` and `--treat` can refer to. */
  readonly values: readonly string[]
}

/** Questions list at most this many values. */
const MAX_LISTED = 40

/**
 * Decides a treatment for each value of the type columns, and adds questions for the values that stay open.
 *
 * @param rows - the rows with an amount of the base asset
 */
export function proposeTypes(draft: MappingDraft, mapping: Mapping, rows: readonly Row[]): ProposedTypes {
  const { answers } = draft
  const createDraft = ({ values, ...type }: TypeCandidate, isPreset: boolean): TypeDraft => {
    const rowValues = readTypeValues(rows, { ...type, values }, draft)
    const groups = Map.groupBy(rows, (_, index) => rowValues[index] ?? OTHER_VALUE)
    const treatments = new Map(Object.entries(values).filter(([, treatment]) => treatment !== null))
    for (const [value, group] of groups) {
      if (treatments.get(value) !== 'in' || !group.some(isNegative)) continue
      // A program writes a minus sign on an incoming type only to reverse it. A user's mapping may mean to override the sign.
      if (draft.origin === 'known export') treatments.set(value, 'as signed')
      else
        draft.notes.push(
          `"${value}" counts as received, despite the minus sign in ${formatRowNumbers(group.filter(isNegative).map(({ index }) => index))}`,
        )
    }
    return { ...type, isPreset, groups, treatments }
  }
  // A known export needs no other columns, but the user's options may refer to them.
  const needsCandidates = mapping.export === undefined || answers.types !== undefined || answers.sent !== undefined
  const candidates = needsCandidates ? [...findTypeCandidates(draft, mapping, rows)] : []
  if (!mapping.types.some(({ read }) => read === 'title')) candidates.push({ role: 'hint', read: 'title', values: {} })
  const columns = [
    ...mapping.types.map((type) => createDraft({ ...type, role: getTypeRole(type, draft) }, true)),
    ...candidates.map((candidate) => createDraft(candidate, false)),
  ]
  const explicit = parseTreatments(answers)
  for (const { groups, treatments } of columns) {
    for (const [value, treatment] of explicit) if (groups.has(value)) treatments.set(value, treatment)
  }

  decideSkips(columns, draft, mapping)
  decideDirections(columns, draft, mapping)
  askAboutUnlistedValues(columns, draft, mapping)
  const types = columns.flatMap((column) => finishColumn(column, columns, draft))
  return { types, values: columns.flatMap(({ groups }) => Array.from(groups.keys())) }
}

/** @throws {TableError} if an entry of `--treat` is malformed */
export function parseTreatments({ treat = [] }: Answers): ReadonlyMap<string, Treatment> {
  const entries = treat.map((entry) => {
    const [value, word] = splitEntry(entry, 'treat', 'cashback=in')
    const treatment = parseTreatment(word)
    if (treatment === undefined) throw new TableError(`--treat ${entry} must end in =in, =out, =signed or =skip`)
    return [normalizeType(value), treatment] as const
  })
  return new Map(entries)
}

/** `as signed` can be written without the space, so that it needs no quotes. */
export function parseTreatment(word: string): Treatment | undefined {
  const normalized = word.toLowerCase().replace(/^(?:as[- ])?signed$/, 'as signed')
  return TREATMENTS.find((treatment) => treatment === normalized)
}

function parseValues(list: string | undefined): ReadonlySet<string> {
  return new Set(splitList(list ?? '').flatMap((value) => (value === '' ? [] : normalizeType(value))))
}

/** Types and signs describe a row's main amount, not the other side of a trade. */
function isNegative({ legs }: Row): boolean {
  return legs.find(({ source }) => isMainAmount(source))?.amount.startsWith('-') === true
}

/** Returns the rows that have, in any column, a value whose treatment passes a test. */
function collectRows(
  columns: readonly TypeDraft[],
  test: (treatment: Treatment | null | undefined) => boolean,
): ReadonlySet<Row> {
  return new Set(
    columns.flatMap(({ groups, treatments }) =>
      [...groups].flatMap(([value, rows]) => (test(treatments.get(value)) ? rows : [])),
    ),
  )
}

/** Returns a column's groups with only the rows that pass a test, without the groups that become empty. */
function filterGroups({ groups }: TypeDraft, test: (row: Row, value: string) => boolean): TypeDraft['groups'] {
  const filtered = Array.from(groups, ([value, rows]) => [value, rows.filter((row) => test(row, value))] as const)
  return new Map(filtered.filter(([, rows]) => rows.length > 0))
}

/** Some values of a column that a question is about. */
interface OpenValues {
  readonly column: TypeDraft
  readonly groups: TypeDraft['groups']
}

function createTypeQuestion(option: 'types' | 'sent', request: string, open: readonly OpenValues[]): Question {
  const descriptions = open.map(({ column, groups }) => {
    const counts = Array.from(groups, ([value, { length }]) => `${value} (${length})`)
    return `${describeColumn(column)} has ${formatList(counts, MAX_LISTED)}`
  })
  const answers = [...new Set(open.flatMap(({ groups }) => [...groups.keys()]))]
  return { option, text: `${descriptions.join('; ')}. ${request}`, answers, kind: 'several' }
}

function describeColumn({ column }: TypeDraft): string {
  return column === undefined ? 'the title, sheet or file name' : `"${column}"`
}

/** Marks values as open, unless they have a treatment already. */
function leaveOpen(open: readonly OpenValues[]): void {
  for (const { column, groups } of open) {
    for (const value of groups.keys()) if (!column.treatments.has(value)) column.treatments.set(value, null)
  }
}

/** Skips failed rows and whatever `--types` leaves out, and asks about the columns whose values may not all be payments. */
function decideSkips(allColumns: readonly TypeDraft[], draft: MappingDraft, mapping: Mapping): void {
  const columns = allColumns.filter(({ role }) => role !== 'hint')
  const chosen = parseValues(draft.answers.types)
  const isAnswered = ({ groups }: TypeDraft): boolean => [...groups.keys()].some((value) => chosen.has(value))
  const guessed = columns.filter((column) => !column.isPreset && (mapping.export === undefined || isAnswered(column)))
  for (const { groups, treatments } of draft.origin === 'proposal' ? guessed : []) {
    for (const [value, rows] of groups) {
      // In some programs, a negative refund is a payment of its own.
      const isRepayment = /refund|erstatt|revers|storn/.test(value) && rows.some(isNegative)
      if (findMeaning(value) === 'failed' && !isRepayment && !chosen.has(value) && !treatments.has(value))
        treatments.set(value, 'skip')
    }
  }

  const skipped = collectRows(columns, (treatment) => treatment === 'skip')
  const open = guessed
    .map((column) => ({ column, groups: filterGroups(column, (row) => !skipped.has(row)) }))
    .filter(mayHaveNonPayments)
  if (!open.every(({ column }) => isAnswered(column))) {
    draft.questions.push(createTypeQuestion('types', 'Choose the ones that are payments', open))
    leaveOpen(open.filter(({ column }) => !isAnswered(column)))
  }

  const explicit = parseTreatments(draft.answers)
  // An answer for one column of remarks says nothing about the others.
  const isConcerned = (column: TypeDraft): boolean =>
    column.role !== 'remark' || column.isPreset || open.some((each) => each.column === column)
  for (const { groups, treatments } of columns.filter((column) => isAnswered(column) && isConcerned(column))) {
    for (const value of new Set([...groups.keys(), ...treatments.keys()])) {
      if (explicit.has(value)) continue
      if (!chosen.has(value)) treatments.set(value, 'skip')
      else if (treatments.get(value) === 'skip') treatments.set(value, 'as signed')
    }
  }
}

/** Whether a column's undecided values leave doubt that all of its remaining rows are payments. */
function mayHaveNonPayments({ column, groups }: OpenValues): boolean {
  const { role, treatments } = column
  const isMeaningful = (value: string): boolean => value !== EMPTY_VALUE || role === 'status' || groups.has('paid')
  const undecided = [...groups.keys()].filter((value) => !treatments.has(value))
  const meanings = new Set(undecided.filter(isMeaningful).map(findMeaning))
  if (meanings.has('doubtful') || meanings.has('failed')) return true
  if (role === 'remark') return false
  if (groups.size < 2) {
    // A single value describes the whole table. But an unknown status next to failures may be another kind of failure.
    const hasFailures = role === 'status' && column.groups.size > 1
    return hasFailures && meanings.has(undefined) && !groups.has(EMPTY_VALUE) && !groups.has('1')
  }
  // An invoice with the status "sent" has not been paid yet.
  const isSentInvoice = role === 'status' && meanings.has('out') && !meanings.has('in')
  return meanings.has(undefined) || undecided.includes('fee') || undecided.includes('fees') || isSentInvoice
}

/** A mining pool's payout is income, but a shop's is a withdrawal. It is outgoing only if it is the counterpart of the other types. */
function findValueDirection(value: string, { groups }: TypeDraft): 'in' | 'out' | undefined {
  if (!value.includes('payout')) return findDirection(value)
  const otherMeanings = [...groups.keys()].filter((other) => !other.includes('payout')).map(findMeaning)
  const isCounterpart = otherMeanings.length > 0 && ![...groups.keys()].some((other) => /withdraw|sen[dt]/.test(other))
  return isCounterpart && findDirection(value) === 'out' ? 'out' : undefined
}

/** Decides which values are outgoing, applies `--sent`, and asks if unsigned amounts may be outgoing. */
function decideDirections(columns: readonly TypeDraft[], draft: MappingDraft, mapping: Mapping): void {
  const { answers, questions, notes } = draft
  const skipped = collectRows(columns, (treatment) => treatment === 'skip')
  const allRows = [...(columns[0]?.groups.values() ?? [])].flat()
  const mainAmounts = mapping.amounts.filter(isMainAmount)
  const hasColumnDirections = mainAmounts.length > 1 || mainAmounts[0]?.direction !== undefined
  const hasMinus = allRows.some(isNegative)

  // The first column with a direction decides a row.
  const directed = new Set(collectRows(columns, (treatment) => treatment === 'in' || treatment === 'out'))
  for (const column of columns.filter(({ role }) => role === 'type' || role === 'status')) {
    for (const [value, rows] of filterGroups(column, (row) => !skipped.has(row) && !directed.has(row))) {
      const direction = findValueDirection(value, column)
      const isGuessable = !column.isPreset && mapping.export === undefined && !column.treatments.has(value)
      const hasBothLegs = rows.some(({ legs }) => legs[1]?.isBase === true)
      if (isGuessable && hasBothLegs && value === 'transfer') column.treatments.set(value, 'skip')
      if (direction === undefined) continue
      const isNeeded = hasColumnDirections ? hasBothLegs : direction === 'out' && (!hasMinus || rows.every(isNegative))
      if (isGuessable && isNeeded) column.treatments.set(value, direction)
      for (const row of rows) directed.add(row)
    }
  }
  if (hasColumnDirections && answers.sent !== 'all') return

  const isUnsigned = (row: Row): boolean => !skipped.has(row) && !isNegative(row) && row.legs[0]?.isOutgoing !== true
  const hasNoDirection = !hasMinus && directed.size === 0 && allRows.some(isUnsigned)
  const layout = hasNoDirection ? findWithdrawalLayout(draft, mapping, allRows) : undefined
  const askable = columns.filter(
    (column) => !column.isPreset && (mapping.export === undefined || column.read === 'title'),
  )
  const open = askable.flatMap((column): OpenValues | readonly [] => {
    const liveValues = [...filterGroups(column, (row) => !skipped.has(row)).keys()]
    const doubtfulValues = new Set(liveValues.filter((value) => mayBeOutgoing(value, column, liveValues)))
    const groups = filterGroups(column, (row, value) => {
      const isDecided = (column.treatments.get(value) ?? null) !== null
      if (isDecided || !isUnsigned(row)) return false
      // Where other amounts have a minus sign, a refund without one may have come in.
      if (hasMinus) return column.role === 'type' && findDirection(value) === 'out'
      return !directed.has(row) && doubtfulValues.has(value)
    })
    return groups.size === 0 ? [] : { column, groups }
  })
  const title = columns.find(({ read }) => read === 'title') as TypeDraft
  const isLayoutOpen =
    layout !== undefined &&
    open.length === 0 &&
    !title.isPreset &&
    title.groups.has(OTHER_VALUE) &&
    !hasPresetDirections(columns)
  if (isLayoutOpen) open.push({ column: title, groups: filterGroups(title, (_, value) => value === OTHER_VALUE) })

  if (answers.sent === undefined && open.length > 0) {
    leaveOpen(open)
    const isAboutWholeTable = open.every(({ column }) => column === title) && title.groups.size === 1
    const cause = isLayoutOpen ? layout : `${describeColumn(title)} says "${[...title.groups.keys()].join()}"`
    const text = `the amounts have no sign, but they may be withdrawals, because ${cause}. Choose whether they were sent`
    const request = 'These amounts have no minus sign. Choose the ones that were sent, or "none"'
    questions.push(
      isAboutWholeTable
        ? { option: 'sent', text, answers: ['all', 'none'] }
        : createTypeQuestion('sent', request, open),
    )
    return
  }
  applySent(columns, open, draft)
  const isAnyOutgoing = collectRows(columns, (treatment) => treatment === 'out').size > 0
  if (
    hasNoDirection &&
    !isAnyOutgoing &&
    answers.sent === undefined &&
    !allRows.some(({ legs }) => legs[0]?.isOutgoing)
  ) {
    notes.push('all amounts were taken as received (--sent all changes that)')
  }
}

/** Whether a mapping file already says how to tell outgoing rows. */
function hasPresetDirections(columns: readonly TypeDraft[]): boolean {
  return columns.some(
    ({ isPreset, role, treatments }) => isPreset && (role === 'hint' || treatments.size > 1) && role !== 'status',
  )
}

/** Whether a value without a clear direction may still mark its rows as outgoing. */
function mayBeOutgoing(value: string, column: TypeDraft, values: readonly string[]): boolean {
  const meaning = findMeaning(value)
  switch (column.role) {
    case 'status':
      return false
    case 'hint':
      return value !== OTHER_VALUE && meaning !== 'in'
    case 'remark':
      return value !== OTHER_VALUE && meaning !== 'doubtful' && meaning !== 'failed'
    case 'type': {
      if (values.length < 2) return value.includes('payout') || ['sold', 'debit', 'dr'].includes(value)
      // Next to "received", "paid" is the other direction.
      return meaning !== 'paid' || values.some((other) => findMeaning(other) === 'in')
    }
  }
}

function applySent(columns: readonly TypeDraft[], open: readonly OpenValues[], { answers }: MappingDraft): void {
  if (answers.sent === undefined) return
  const sent = parseValues(answers.sent)
  for (const { column, groups } of open) {
    for (const value of groups.keys()) if (!column.treatments.has(value)) column.treatments.set(value, 'as signed')
  }
  for (const { read, groups, treatments } of columns) {
    for (const value of groups.keys()) {
      const isWholeTable = read === 'title'
      if (treatments.get(value) === 'skip') continue
      if (sent.has(value) || (isWholeTable && sent.has('all'))) treatments.set(value, 'out')
      else if (isWholeTable && sent.has('none')) treatments.set(value, 'as signed')
    }
  }
}

/** In a known export or a mapping file, a value that is not listed is a question and never gets a default. */
function askAboutUnlistedValues(
  columns: readonly TypeDraft[],
  { answers, questions }: MappingDraft,
  mapping: Mapping,
): void {
  const skipped = collectRows(columns, (treatment) => treatment === 'skip')
  const chosen = parseValues(answers.types)
  const hasColumnDirections = mapping.amounts.some(
    ({ direction }) => direction !== undefined && direction !== 'opposite',
  )
  const isDirectionKnown = hasColumnDirections || answers.sent !== undefined
  const choices = hasColumnDirections ? ['signed', 'skip'] : ['in', 'out', 'signed', 'skip']
  for (const column of columns.filter(({ isPreset }) => isPreset)) {
    for (const [value, rows] of filterGroups(column, (row) => !skipped.has(row))) {
      if (column.treatments.has(value)) continue
      if (chosen.has(value) && (isDirectionKnown || column.role !== 'type')) {
        column.treatments.set(value, 'as signed')
        continue
      }
      column.treatments.set(value, null)
      const source = mapping.export === undefined ? 'the mapping' : `the mapping for ${mapping.export}`
      const text = `${describeColumn(column)} says "${value}" in ${formatRowNumbers(rows.map(({ index }) => index))}, which ${source} doesn't list. Choose how it counts`
      questions.push({
        option: 'treat',
        text,
        answers: choices.map((treatment) => `${value}=${treatment}`),
      })
    }
  }
}

/** Returns a column's part of the mapping. Remarks and hints are left out unless something was decided or asked about them. */
function finishColumn(
  draftColumn: TypeDraft,
  columns: readonly TypeDraft[],
  { origin }: MappingDraft,
): TypeMapping | readonly [] {
  const { column, read, role, isPreset, treatments } = draftColumn
  const isAlwaysKept = isPreset || (origin === 'proposal' && (role === 'type' || role === 'status'))
  if (!isAlwaysKept && treatments.size === 0) return []
  const values = new Map(treatments)
  if (!isPreset) {
    // A value that occurs only in skipped rows has not been judged, so it stays unlisted.
    const skipped = collectRows(columns, (treatment) => treatment === 'skip')
    const judged = [...filterGroups(draftColumn, (row) => !skipped.has(row)).keys()]
    const hasDefaultValue = (role === 'remark' || role === 'hint') && read !== 'title'
    for (const value of hasDefaultValue ? [...judged, OTHER_VALUE] : judged)
      if (!values.has(value)) values.set(value, 'as signed')
  }
  return { column, read, values: Object.fromEntries(values) }
}
