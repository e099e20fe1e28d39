import { enumerated } from '../lib/text.ts'
import { isAsset, unitIn } from './assets.ts'
import { columnsOf, findHeadings, namedColumns } from './columns.ts'
import { AMOUNT_HEADING, plainHeading } from './headings.ts'
import { findExport } from './known-exports.ts'
import { plainType } from './line-types.ts'
import { type Layout, type PaymentColumns, findColumns } from './payment-columns.ts'
import { type OtherLine, type PaymentList, readPayments } from './payments.ts'
import { type Answers, type Question, QuestionError, type Reading, partsOf } from './questions.ts'
import { type NamedBytes, openTableFile } from './table-file.ts'
import { type Table, TableError, type TableFile, isFilled, rowsText, textOf } from './table.ts'

/** Names of sheets that have the sums of others. */
const SUMMARY = /summary|overview|total|pivot|balance|ubersicht|summe|zusammenfassung|auswertung|bestand|resume/

/** The payments of a table, and where they are. */
export interface PaymentTable {
  /** Where it is, if there are several: a file, a sheet, or both. */
  readonly name: string
  readonly table: Table
  readonly columns: PaymentColumns
  readonly list: PaymentList
}

export interface PaymentFile {
  readonly name: string
  readonly file: TableFile
  /** The tables that have payments. */
  readonly tables: readonly PaymentTable[]
  /** The names of the other sheets that are not empty. */
  readonly unread: readonly string[]
}

type PaymentOptions = Pick<Reading, 'base' | 'nowMs'> & { readonly answers?: Answers | undefined }

type SheetOptions = Omit<Reading, 'questions' | 'notes' | 'fileName'>

/** A table that is to be read. */
interface Sheet extends Pick<PaymentTable, 'name' | 'table'> {
  readonly fileName: string
  readonly layout: Layout
}

/**
 * Reads the payments of CSV files and Excel workbooks.
 *
 * @throws {TableError} when one is neither, too large, or has no payments, with its name
 * @throws {QuestionError} when something is ambiguous
 */
export async function readPaymentFiles(
  named: readonly NamedBytes[],
  { answers = {}, ...options }: PaymentOptions,
): Promise<readonly PaymentFile[]> {
  const opened = await Promise.all(named.map(async (each) => openSheets(each, answers.sheet, named.length > 1)))
  const all = opened.flatMap(({ sheets }) => sheets)
  const known = { ...options, answers, isOneOfSeveral: all.length > 1 }
  const bySheet = answersBySheet(all, known)
  const asked: { readonly name: string; readonly question: Question }[] = []
  const files = opened.map(({ name, file, sheets }) => {
    const failed: { readonly sheet: Sheet; readonly error: TableError }[] = []
    const tables = sheets.flatMap((sheet): PaymentTable | readonly [] => {
      const read = readSheet(sheet, { ...known, answers: bySheet.get(sheet) ?? {} })
      if (read instanceof TableError) failed.push({ sheet, error: read })
      else asked.push(...read.questions.map((question) => ({ name: sheet.name, question })))
      return read instanceof TableError ? [] : read.found
    })
    // The largest sheet says what is wrong.
    const [fault] = failed
      .filter(
        ({ sheet }) => tables.length === 0 || answers.sheet !== undefined || mayHavePayments(sheet.table, options.base),
      )
      .toSorted((a, b) => b.sheet.table.rows.length - a.sheet.table.rows.length)
    if (tables.length === 0 || fault !== undefined) {
      const sheet = sheets.length > 1 ? `, sheet "${fault?.sheet.table.sheet}"` : ''
      const others =
        tables.length === 0 ? '' : `. To leave it out: --sheet "${tables.map(({ table }) => table.sheet).join()}"`
      throw new TableError(`${name}${sheet}: ${fault?.error.message ?? 'it is empty'}${others}`)
    }
    const unread = file.tables.filter((table) => !isEmpty(table) && !tables.some((found) => found.table === table))
    return { name, file, tables, unread: unread.map(({ sheet }) => sheet ?? '') }
  })
  const tables = files.flatMap((file) => file.tables)
  const zones = [...new Set(tables.map(({ list }) => list.timeZone))]
  const ofZone: Question = { option: 'timezone', text: 'which time zone shall the result have', answers: zones }
  if (zones.length > 1) asked.push({ name: '', question: ofZone })
  const same = Map.groupBy(asked, ({ question }) => JSON.stringify(question)).values()
  const questions = Array.from(same, (group) => {
    const { question } = group[0] as (typeof asked)[number]
    const names = enumerated(group.map(({ name }) => name))
    return { ...question, text: `${names && `${names}: `}${question.text}` }
  })
  if (questions.length > 0) throw new QuestionError(questions)
  requireTypes(tables, answers)
  return withoutRepeatedLines(files, options.base)
}

/** Opens a file, and chooses its sheets: those that the user names, or all visible ones but those with sums. */
async function openSheets(
  { name, bytes }: NamedBytes,
  chosen: string | undefined,
  isOneOfSeveral: boolean,
): Promise<Pick<PaymentFile, 'name' | 'file'> & { readonly sheets: readonly Sheet[] }> {
  const file = await openTableFile({ name, bytes })
  const filled = file.tables.filter((table) => !isEmpty(table))
  const visible = filled.filter(({ isHidden }) => isHidden !== true)
  const plain = visible.filter(({ sheet }) => !SUMMARY.test(plainHeading(sheet)))
  const isChosen = ({ sheet }: Table): boolean => sheet === undefined || partsOf(chosen ?? '').includes(sheet.trim())
  const tables = chosen !== undefined ? filled.filter(isChosen) : plain.length > 0 ? plain : visible
  if (chosen !== undefined && tables.length === 0 && filled.length > 0) {
    const names = filled.map(({ sheet }) => `"${sheet}"`).join(', ')
    throw new TableError(`${name}: there is no sheet "${chosen}": there are ${names}`)
  }
  const sheets = tables.map((table) => {
    const known = findExport(table.rows)
    const headingRow = known?.headingRow ?? findHeadings(table.rows)
    const place = [isOneOfSeveral ? name : undefined, tables.length > 1 ? table.sheet : undefined]
    const layout = { known, headingRow, all: columnsOf(table.rows, headingRow) }
    return { name: place.filter(isFilled).join(', '), fileName: name.replace(/.*[/\\]/, ''), table, layout }
  })
  return { name, file, sheets }
}

function isEmpty({ rows }: Table): boolean {
  return !rows.some((row) => row.some(isFilled))
}

/** Whether a sheet has numbers, and a heading for amounts. */
function mayHavePayments({ rows }: Table, base: string): boolean {
  const isHeading = (text: string): boolean =>
    AMOUNT_HEADING.test(plainHeading(text)) ||
    (text.length < 16 && isAsset(unitIn(text, base), base) && !/[/-]|price|rate|kurs/i.test(text))
  const index = rows.findIndex((row) => row.map(textOf).some(isHeading))
  return index !== -1 && rows.slice(index + 1).some((row) => row.some((cell) => /\d/.test(textOf(cell))))
}

function readSheet(
  { name, fileName, table, layout }: Sheet,
  options: SheetOptions,
): { readonly found: PaymentTable; readonly questions: readonly Question[] } | TableError {
  const reading: Reading = { ...options, fileName, questions: [], notes: [] }
  try {
    const columns = findColumns(layout, reading)
    const list = readPayments(table, columns, reading)
    return { found: { name, table, columns, list }, questions: reading.questions }
  } catch (error) {
    if (error instanceof TableError) return error
    throw error
  }
}

/**
 * The answers for each table. Of several tables, a column counts for those that have it, and another answer for those that ask for
 * it; if there are none, it counts for all.
 */
function answersBySheet(all: readonly Sheet[], options: SheetOptions): ReadonlyMap<Sheet, Answers> {
  const { time, amount, out, asset, unit, dates, decimal, types, ...common } = options.answers
  const found = new Map<Sheet, Answers>(all.map((sheet) => [sheet, common]))
  const give = (answers: Answers, isFor: (sheet: Sheet, option: string, answer: string) => boolean): void => {
    for (const [option, answer] of Object.entries(answers as Record<string, string | undefined>)) {
      if (answer === undefined) continue
      const own = all.length === 1 ? [] : all.filter((sheet) => isFor(sheet, option, answer))
      for (const sheet of own.length > 0 ? own : all) found.set(sheet, { ...found.get(sheet), [option]: answer })
    }
  }
  const hasColumn = ({ layout }: Sheet, name: string) => !layout.known && namedColumns(layout.all, name).length > 0
  give({ time, amount, out, asset }, (sheet, _, name) => hasColumn(sheet, name))
  give({ unit, dates, decimal, types }, (sheet, option) => {
    const read = readSheet(sheet, { ...options, answers: found.get(sheet) ?? {} })
    return !(read instanceof TableError) && read.questions.some((question) => question.option === option)
  })
  return found
}

/** A mistyped answer would leave out payments. @throws {TableError} */
function requireTypes(tables: readonly PaymentTable[], answers: Answers): void {
  const names = [...new Set(tables.flatMap(({ list }) => list.types.names))]
  for (const option of ['types', 'sent'] as const) {
    const unknown = answers[option]?.split(',').find((type) => ![...names, 'none'].includes(plainType(type)))
    if (unknown === undefined) continue
    const known = enumerated(names, 40) || 'no types'
    throw new TableError(`no line is "${unknown}", as --${option} says: there are ${known}`)
  }
}

/** Exports can overlap, and a sheet can have the lines of others. Lines that only resemble each other are named. */
function withoutRepeatedLines(files: readonly PaymentFile[], base: string): readonly PaymentFile[] {
  const first = new Map<string, PaymentTable>()
  const textAt = ({ table }: PaymentTable, row: number): string => table.rows[row]?.map(textOf).join(' ').trim() ?? ''
  const all = files.flatMap(({ tables }) => tables.flatMap(({ list }) => list.payments))
  const byTime = Map.groupBy(all, ({ timeMs }) => timeMs)
  const without = (found: PaymentTable): PaymentTable => {
    const { list } = found
    const hash = found.columns.all.find(({ plain }) => /hash|^tx ?id$|transaction id/.test(plain))
    const copies: OtherLine[] = []
    const similar: number[] = []
    const payments = list.payments.filter(({ row, timeMs, amount, hasTime }) => {
      if (byTime.get(timeMs)?.length === 1) return true
      const [key, same] = [`${timeMs} ${amount}`, `${timeMs} ${amount} ${textAt(found, row)}`]
      const other = first.get(same) ?? found
      if (other !== found) {
        copies.push({ row, kind: 'no-payment', reason: `also in ${other.name}`, amount: { text: amount, unit: base } })
        return false
      }
      if (first.has(same) && hash !== undefined && isFilled(found.table.rows[row]?.[hash.place])) {
        const reason = `an earlier line is the same, with the same "${hash.name}": remove one, or change it`
        copies.push({ row, kind: 'fault', reason })
        return false
      }
      if (first.has(hasTime ? key : same)) similar.push(row)
      first.set(key, found).set(same, found)
      return true
    })
    const note = `counted, although an earlier line has the same time and amount: ${rowsText(similar)}`
    const notes = similar.length === 0 ? list.notes : [...list.notes, note]
    return { ...found, list: { ...list, payments, others: [...list.others, ...copies], notes } }
  }
  return files.map((file) => ({ ...file, tables: file.tables.map(without) }))
}
