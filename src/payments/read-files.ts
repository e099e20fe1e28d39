import { formatList } from '../lib/text.ts'
import { mentionsAsset } from './cells/assets.ts'
import { type Sheet, findColumns, readColumns, splitList } from './files/columns.ts'
import { skipDuplicates } from './mapping/duplicates.ts'
import { createExportMapping, findKnownExport } from './known-exports/known-exports.ts'
import { MAX_PAYMENTS, TOLERATED_EXTRA_PAYMENTS, createLimitError } from './files/limits.ts'
import { type MappingFile, findSavedMapping, formatMappingFile } from './mapping/mapping-file.ts'
import type { PaymentTable } from './mapping/apply-mapping.ts'
import { findHeaderRow } from './propose/propose-columns.ts'
import { type MappingProposal, type SheetWithPreset, proposeMapping } from './propose/propose-mapping.ts'
import { parseTreatments } from './propose/propose-types.ts'
import { type Answers, type Question, QuestionError, splitEntry } from './mapping/questions.ts'
import { normalizeType } from './mapping/read-types.ts'
import { addRowContents, isEditForSheet, parseRowEdit } from './mapping/row-overrides.ts'
import { type NamedBytes, openTableFile } from './files/table-file.ts'
import { type Table, TableError, type TableFile, formatCell, hasContent, isFilled } from './files/table.ts'
import { HEADERS, compileTerms, normalizeText } from './cells/vocabulary.ts'

/** Names of sheets that summarize other sheets. */
const SUMMARY_SHEETS = compileTerms(
  'summary, overview, total*, pivot*, balance*, *ubersicht, *summe*, zusammenfassung, auswertung, *bestand, resume*',
)

export interface PaymentFile {
  readonly name: string
  readonly file: TableFile
  /** The tables that were read. */
  readonly tables: readonly PaymentTable[]
}

export interface ReadOptions extends Pick<Sheet, 'base' | 'nowMs'> {
  readonly answers?: Answers | undefined
  readonly mappingFile?: MappingFile | undefined
}

interface OpenedFile extends Omit<PaymentFile, 'tables'> {
  readonly sheets: readonly SheetWithPreset[]
}

/**
 * Reads the payments in CSV files and Excel workbooks.
 *
 * @throws {TableError} if a file has another format, is too large, or has no usable columns
 * @throws {QuestionError} if a mapping has open questions
 */
export async function readPaymentFiles(
  inputs: readonly NamedBytes[],
  options: ReadOptions,
): Promise<readonly PaymentFile[]> {
  const { answers = {} } = options
  const opened = await Promise.all(inputs.map(async (input) => openSheets(input, inputs.length > 1, options)))
  const sheets = opened.flatMap((file) => file.sheets)
  requireValidEdits(sheets, answers)
  const answersBySheet = distributeAnswers(sheets, answers)
  const proposals = opened.flatMap((file) => proposeForFile(file, answersBySheet))
  const questions = collectQuestions(proposals)
  const results = proposals.map(({ result }) => result)
  const tables = questions.length === 0 ? skipDuplicates(results) : results
  const files = opened.map(({ name, file }) => ({
    name,
    file,
    tables: tables.filter(({ table }) => file.tables.includes(table)),
  }))
  if (questions.length > 0)
    throw new QuestionError(questions, formatMappingFile(createMappingFile(files, options.mappingFile)))
  requireExistingValues(proposals, answers)
  for (const { name, tables: fileTables } of files) requirePaymentLimit(name, fileTables)
  return files
}

/**
 * Returns the mappings of some files in a form that can be saved.
 *
 * @param previous - the mapping file with which they were read. Its mappings for other tables are kept.
 */
export function createMappingFile(files: readonly PaymentFile[], previous?: MappingFile): MappingFile {
  const tables = files.flatMap((file) => file.tables)
  const mappings = tables.map(({ mapping, table }) => {
    // What the program detected is detected again next time. An open row is saved so that the user can decide it.
    const rows = mapping.rows.filter(({ reason, treat }) => reason === undefined || treat === null)
    return {
      ...mapping,
      swapDayAndMonth: mapping.swapDayAndMonth === false ? false : undefined,
      rows: addRowContents(rows, table),
    }
  })
  const readSheets = new Set(tables.map(({ table }) => table.sheet))
  const sheetNames = files.flatMap(({ file }) => file.tables.filter(hasContent).flatMap(({ sheet }) => sheet ?? []))
  const skipSheets = [...new Set([...sheetNames, ...(previous?.skipSheets ?? [])])].filter(
    (sheet) => !readSheets.has(sheet),
  )
  const replaced = new Set(
    tables.map(({ table, fileName }) => previous && findSavedMapping(previous, table, fileName)?.mapping),
  )
  const kept = previous?.tables.filter((mapping) => !replaced.has(mapping)) ?? []
  return { version: 1, tables: [...mappings, ...kept], skipSheets: skipSheets.length > 0 ? skipSheets : undefined }
}

/** Opens a file, chooses its sheets, and finds each one's header and preset mapping. */
async function openSheets(input: NamedBytes, isOneOfSeveral: boolean, options: ReadOptions): Promise<OpenedFile> {
  const { name } = input
  const { base, nowMs, mappingFile } = options
  const file = await openTableFile(input)
  const tables = chooseTables(name, file, options)
  const fileName = name.replace(/.*[/\\]/, '')
  function prepareSheet(table: Table): SheetWithPreset {
    const saved = mappingFile && findSavedMapping(mappingFile, table, fileName)
    const found = saved === undefined ? findKnownExport(table) : undefined
    const headerRow = saved === undefined ? (found?.headerRow ?? findHeaderRow(table)) : saved.headerRow - 1
    const label = [isOneOfSeveral ? name : undefined, tables.length > 1 ? table.sheet : undefined]
      .filter(isFilled)
      .join(', ')
    const sheet = { name: label, fileName, table, headerRow, columns: readColumns(table, headerRow), base, nowMs }
    if (saved !== undefined) return { ...sheet, origin: 'mapping file', preset: saved.mapping }
    if (found !== undefined)
      return { ...sheet, origin: 'known export', preset: createExportMapping(found.known, sheet) }
    return { ...sheet, origin: 'proposal', preset: undefined }
  }
  const sheets = tables.map(prepareSheet)
  if (mappingFile !== undefined && sheets.length > 0 && !sheets.some(({ origin }) => origin === 'mapping file')) {
    throw new TableError(
      `${name}: the saved mapping was made for a table with other columns. Read this file without --mapping`,
    )
  }
  return { name, file, sheets }
}

/** Returns the sheets that the user or the mapping file names, or else the visible ones that are not summaries. */
function chooseTables(name: string, file: TableFile, { answers, mappingFile }: ReadOptions): readonly Table[] {
  const filled = file.tables.filter(hasContent)
  if (answers?.sheet !== undefined) {
    const names = splitList(answers.sheet)
    const chosen = filled.filter(({ sheet }) => sheet === undefined || names.includes(sheet.trim()))
    if (chosen.length > 0 || filled.length === 0) return chosen
    throw new TableError(
      `${name}: there is no sheet "${answers.sheet}". The sheets are ${filled.map(({ sheet }) => `"${sheet}"`).join(', ')}`,
    )
  }
  const isMapped = ({ sheet }: Table): boolean =>
    mappingFile?.tables.some((mapping) => mapping.sheet === sheet) === true
  const isSkipped = ({ sheet = '' }: Table): boolean => mappingFile?.skipSheets?.includes(sheet) === true
  const visible = filled.filter((table) => !isSkipped(table) && (table.isHidden !== true || isMapped(table)))
  const detailed = visible.filter((table) => isMapped(table) || !SUMMARY_SHEETS.test(normalizeText(table.sheet)))
  return detailed.length > 0 ? detailed : visible
}

function tryProposal(sheet: SheetWithPreset, answers: Answers = {}): MappingProposal | TableError {
  try {
    return proposeMapping(sheet, answers)
  } catch (error) {
    if (error instanceof TableError) return error
    throw error
  }
}

/**
 * Proposes a mapping for each sheet of a file, and leaves out the sheets that can't be read.
 *
 * @throws {TableError} if such a sheet may contain payments, or if no sheet is left
 */
function proposeForFile(
  { name, sheets }: OpenedFile,
  answersBySheet: ReadonlyMap<Sheet, Answers>,
): readonly MappingProposal[] {
  const attempts = sheets.map((sheet) => ({ sheet, outcome: tryProposal(sheet, answersBySheet.get(sheet)) }))
  const proposals = attempts.flatMap(({ outcome }) => (outcome instanceof TableError ? [] : outcome))
  const isRequired = (sheet: SheetWithPreset): boolean =>
    proposals.length === 0 ||
    sheet.preset !== undefined ||
    answersBySheet.get(sheet)?.sheet !== undefined ||
    mayHavePayments(sheet)
  // The largest sheet's error is the most likely to be relevant.
  const [failure] = attempts
    .flatMap(({ sheet, outcome }) =>
      outcome instanceof TableError && isRequired(sheet) ? { table: sheet.table, error: outcome } : [],
    )
    .toSorted((a, b) => b.table.rows.length - a.table.rows.length)
  if (proposals.length > 0 && failure === undefined) return proposals
  const location = sheets.length > 1 ? `${name}, sheet "${failure?.table.sheet}"` : name
  const readable = proposals.map(({ result }) => result.table.sheet).join()
  const advice = proposals.length === 0 ? '' : `. To leave it out: --sheet "${readable}"`
  throw new TableError(`${location}: ${failure?.error.message ?? 'it is empty'}${advice}`)
}

/** Whether a sheet has a header for amounts, and numbers below it. */
function mayHavePayments({ table: { rows }, base }: Sheet): boolean {
  const isAmountHeader = (text: string): boolean => {
    const isPriceHeader = /[/-]/.test(text) || HEADERS.price.test(normalizeText(text))
    return HEADERS.amount.test(normalizeText(text)) || (text.length < 16 && mentionsAsset(text, base) && !isPriceHeader)
  }
  const index = rows.findIndex((row) => row.map(formatCell).some(isAmountHeader))
  return index !== -1 && rows.slice(index + 1).some((row) => row.some((cell) => /\d/.test(formatCell(cell))))
}

/**
 * Decides which answers apply to which table. A column name applies to the tables that have that column, and a format or type applies
 * to the tables that ask for it. An answer that fits no table in particular applies to all.
 */
function distributeAnswers(sheets: readonly SheetWithPreset[], answers: Answers): ReadonlyMap<Sheet, Answers> {
  const { time, amount, out, asset, otherSide, unit, dates, decimal, types, sent, ...common } = answers
  const distributed = new Map<Sheet, Answers>(sheets.map((sheet) => [sheet, common]))
  const distribute = (
    some: Answers,
    isFor: (sheet: SheetWithPreset, option: string, answer: string) => boolean,
  ): void => {
    for (const [option, answer] of Object.entries(some as Record<string, string | undefined>)) {
      if (answer === undefined) continue
      const concerned = sheets.length === 1 ? [] : sheets.filter((sheet) => isFor(sheet, option, answer))
      for (const sheet of concerned.length > 0 ? concerned : sheets)
        distributed.set(sheet, { ...distributed.get(sheet), [option]: answer })
    }
  }
  const isAskedBy = (sheet: SheetWithPreset, option: string): boolean => {
    const outcome = tryProposal(sheet, distributed.get(sheet))
    return !(outcome instanceof TableError) && outcome.questions.some((question) => question.option === option)
  }
  distribute(
    { time, amount, out, asset },
    ({ origin, columns }, _, name) => origin !== 'known export' && findColumns(columns, name).length > 0,
  )
  distribute({ unit, dates, decimal, otherSide, types }, isAskedBy)
  // A list of types fits every table, but `all` and `none` must not change a table that had no doubt.
  distribute({ sent }, (sheet, option) => (sent !== 'all' && sent !== 'none') || isAskedBy(sheet, option))
  return distributed
}

/** Returns each question once, prefixed with the tables that raise it. */
function collectQuestions(proposals: readonly MappingProposal[]): readonly Question[] {
  const raised = proposals.flatMap(({ result, questions }) =>
    questions.map((question) => ({ name: result.name, question })),
  )
  const questions = Array.from(Map.groupBy(raised, ({ question }) => JSON.stringify(question)).values(), (same) => {
    const { question } = same[0] as (typeof raised)[number]
    const names = formatList([...new Set(same.map(({ name }) => name))])
    return { ...question, text: `${names && `${names}: `}${question.text}` }
  })
  const zones = [...new Set(proposals.map(({ result }) => result.timeZone))]
  if (zones.length > 1)
    questions.push({ option: 'timezone', text: 'choose the time zone of the result', answers: zones })
  return questions
}

/** @throws {TableError} if an entry of `--treat`, `--alias` or `--row` is malformed, or doesn't refer to exactly one table */
function requireValidEdits(sheets: readonly Sheet[], answers: Answers): void {
  parseTreatments(answers)
  for (const entry of answers.alias ?? []) splitEntry(entry, 'alias', 'ETH2=ETH')
  for (const entry of answers.row ?? []) {
    const edit = parseRowEdit(entry)
    if (sheets.filter((sheet) => isEditForSheet(edit, sheet)).length === 1) continue
    const names = sheets.map(({ name, fileName }) => `"${name || fileName}"`).join(', ')
    throw new TableError(
      `--row ${entry} must start with the name of one table, followed by a colon. The tables are ${names}`,
    )
  }
}

/** @throws {TableError} if an answer has a value that no row has, because a typo would leave out payments */
function requireExistingValues(proposals: readonly MappingProposal[], answers: Answers): void {
  const values = new Set(proposals.flatMap(({ typeValues }) => typeValues))
  const given = {
    types: answers.types?.split(',').filter((value) => value !== 'none') ?? [],
    sent: answers.sent?.split(',').filter((value) => value !== 'none' && value !== 'all') ?? [],
    treat: [...parseTreatments(answers).keys()],
  }
  for (const [option, list] of Object.entries(given)) {
    const unknown = list.find((value) => !values.has(normalizeType(value)))
    if (unknown === undefined) continue
    throw new TableError(
      `--${option} lists "${unknown}", but no row has that value. The values are ${formatList([...values], 40) || 'missing'}`,
    )
  }
}

function requirePaymentLimit(name: string, tables: readonly PaymentTable[]): void {
  if (tables.some(({ payments }) => payments.length > MAX_PAYMENTS + TOLERATED_EXTRA_PAYMENTS)) {
    throw new TableError(`${name}: ${createLimitError(MAX_PAYMENTS, 'payments in one table').message}`)
  }
}
