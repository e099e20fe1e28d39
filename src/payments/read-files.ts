import { enumerated } from '../lib/text.ts'
import { namesAsset } from './assets.ts'
import { type Sheet, findLayout, namedColumns } from './columns.ts'
import { AMOUNT_HEADING, plainHeading } from './headings.ts'
import { plainType } from './line-types.ts'
import { findColumns } from './payment-columns.ts'
import { type OtherLine, type PaymentTable, readPayments } from './payments.ts'
import { type Answers, type Question, QuestionError, splitAnswer } from './questions.ts'
import { type NamedBytes, openTableFile } from './table-file.ts'
import { type Table, TableError, type TableFile, hasContent, isFilled, rowsText, textOf } from './table.ts'

/** Names of sheets that have the sums of others. */
const SUMMARY = /summary|overview|total|pivot|balance|ubersicht|summe|zusammenfassung|auswertung|bestand|resume/

export interface PaymentFile {
  readonly name: string
  readonly file: TableFile
  /** The tables that have payments. */
  readonly tables: readonly PaymentTable[]
}

type OpenedFile = Omit<PaymentFile, 'tables'> & { readonly sheets: readonly Sheet[] }

/**
 * Reads the payments of CSV files and Excel workbooks.
 *
 * @throws {TableError} when one is neither, too large, or has no payments, with its name
 * @throws {QuestionError} when something is ambiguous
 */
export async function readPaymentFiles(
  named: readonly NamedBytes[],
  { base, nowMs, answers = {} }: Pick<Sheet, 'base' | 'nowMs'> & { readonly answers?: Answers | undefined },
): Promise<readonly PaymentFile[]> {
  const options = { base, nowMs, answers }
  const opened = await Promise.all(named.map(async (each) => openSheets(each, named.length > 1, options)))
  const sheets = opened.flatMap((file) => file.sheets)
  const bySheet = answersBySheet(sheets, answers)
  const files = opened.map((file) => readFile(file, bySheet))
  const tables = files.flatMap((file) => file.tables)
  requireAnswers(tables)
  requireTypes(tables, answers)
  return withoutRepeatedLines(files)
}

/** Opens a file, and chooses its sheets: those that the user names, or all visible ones but those with sums. */
async function openSheets(
  { name, bytes }: NamedBytes,
  isOneOfSeveral: boolean,
  options: Pick<Sheet, 'base' | 'nowMs' | 'answers'>,
): Promise<OpenedFile> {
  const chosen = options.answers.sheet
  const file = await openTableFile({ name, bytes })
  const filled = file.tables.filter(hasContent)
  const visible = filled.filter(({ isHidden }) => isHidden !== true)
  const plain = visible.filter(({ sheet }) => !SUMMARY.test(plainHeading(sheet)))
  const isChosen = ({ sheet }: Table): boolean =>
    sheet === undefined || splitAnswer(chosen ?? '').includes(sheet.trim())
  const tables = chosen !== undefined ? filled.filter(isChosen) : plain.length > 0 ? plain : visible
  if (chosen !== undefined && tables.length === 0 && filled.length > 0) {
    const names = filled.map(({ sheet }) => `"${sheet}"`).join(', ')
    throw new TableError(`${name}: there is no sheet "${chosen}": there are ${names}`)
  }
  const fileName = name.replace(/.*[/\\]/, '')
  const sheetOf = (table: Table): Sheet => {
    const place = [isOneOfSeveral ? name : undefined, tables.length > 1 ? table.sheet : undefined].filter(isFilled)
    return { ...options, ...findLayout(table), name: place.join(', '), fileName, table, questions: [], notes: [] }
  }
  return { name, file, sheets: tables.map(sheetOf) }
}

/** Leaves out sheets that cannot be read. @throws {TableError} if they can have payments, or no other one is left */
function readFile({ name, file, sheets }: OpenedFile, answers: ReadonlyMap<Sheet, Answers>): PaymentFile {
  const results = sheets.map((sheet) => ({ sheet, read: readSheet(sheet, answers.get(sheet)) }))
  const tables = results.flatMap(({ read }) => (read instanceof TableError ? [] : read))
  // The largest sheet says what is wrong.
  const [fault] = results
    .flatMap(({ sheet, read }) => (read instanceof TableError ? { sheet, message: read.message } : []))
    .filter(({ sheet }) => tables.length === 0 || sheet.answers.sheet !== undefined || mayHavePayments(sheet))
    .toSorted((a, b) => b.sheet.table.rows.length - a.sheet.table.rows.length)
  if (tables.length > 0 && fault === undefined) return { name, file, tables }
  const place = sheets.length > 1 ? `, sheet "${fault?.sheet.table.sheet}"` : ''
  const others = `. To leave it out: --sheet "${tables.map(({ table }) => table.sheet).join()}"`
  throw new TableError(`${name}${place}: ${fault?.message ?? 'it is empty'}${tables.length === 0 ? '' : others}`)
}

/** Whether a sheet has numbers, and a heading for amounts. */
function mayHavePayments({ table: { rows }, base }: Sheet): boolean {
  const isHeading = (text: string): boolean =>
    AMOUNT_HEADING.test(plainHeading(text)) ||
    (text.length < 16 && namesAsset(text, base) && !/[/-]|price|rate|kurs/i.test(text))
  const index = rows.findIndex((row) => row.map(textOf).some(isHeading))
  return index !== -1 && rows.slice(index + 1).some((row) => row.some((cell) => /\d/.test(textOf(cell))))
}

function readSheet(sheet: Sheet, answers: Answers = {}): PaymentTable | TableError {
  try {
    return readPayments(findColumns({ ...sheet, answers, questions: [], notes: [] }))
  } catch (error) {
    if (error instanceof TableError) return error
    throw error
  }
}

/**
 * The answers for each table. Of several tables, a column counts for those that have it, and another answer for those that ask for
 * it; if there are none, it counts for all.
 */
function answersBySheet(all: readonly Sheet[], answers: Answers): ReadonlyMap<Sheet, Answers> {
  const { time, amount, out, asset, unit, dates, decimal, types, ...common } = answers
  const found = new Map<Sheet, Answers>(all.map((sheet) => [sheet, common]))
  const give = (some: Answers, isFor: (sheet: Sheet, option: string, answer: string) => boolean): void => {
    for (const [option, answer] of Object.entries(some as Record<string, string | undefined>)) {
      if (answer === undefined) continue
      const own = all.length === 1 ? [] : all.filter((sheet) => isFor(sheet, option, answer))
      for (const sheet of own.length > 0 ? own : all) found.set(sheet, { ...found.get(sheet), [option]: answer })
    }
  }
  give({ time, amount, out, asset }, ({ known, columns }, _, name) => !known && namedColumns(columns, name).length > 0)
  give({ unit, dates, decimal, types }, (sheet, option) => {
    const read = readSheet(sheet, found.get(sheet))
    return !(read instanceof TableError) && read.questions.some((question) => question.option === option)
  })
  return found
}

/** @throws {QuestionError} with each question once, and the tables that ask it */
function requireAnswers(tables: readonly PaymentTable[]): void {
  const asked = tables.flatMap(({ name, questions }) => questions.map((question) => ({ name, question })))
  const questions = Array.from(Map.groupBy(asked, ({ question }) => JSON.stringify(question)).values(), (same) => {
    const { question } = same[0] as (typeof asked)[number]
    const names = enumerated(same.map(({ name }) => name))
    return { ...question, text: `${names && `${names}: `}${question.text}` }
  })
  const zones = [...new Set(tables.map(({ timeZone }) => timeZone))]
  const ofZone: Question = { option: 'timezone', text: 'which time zone shall the result have', answers: zones }
  if (zones.length > 1) questions.push(ofZone)
  if (questions.length > 0) throw new QuestionError(questions)
}

/** A mistyped answer would leave out payments. @throws {TableError} */
function requireTypes(tables: readonly PaymentTable[], answers: Answers): void {
  const names = [...new Set(tables.flatMap(({ types }) => types.names))]
  for (const option of ['types', 'sent'] as const) {
    const unknown = answers[option]?.split(',').find((type) => ![...names, 'none'].includes(plainType(type)))
    if (unknown === undefined) continue
    const known = enumerated(names, 40) || 'no types'
    throw new TableError(`no line is "${unknown}", as --${option} says: there are ${known}`)
  }
}

/** Exports can overlap, and a sheet can have the lines of others. Lines that only resemble each other are named. */
function withoutRepeatedLines(files: readonly PaymentFile[]): readonly PaymentFile[] {
  const first = new Map<string, PaymentTable>()
  const all = files.flatMap(({ tables }) => tables.flatMap(({ payments }) => payments))
  const byTime = Map.groupBy(all, ({ timeMs }) => timeMs)
  const without = (found: PaymentTable): PaymentTable => {
    const { base } = found
    const hash = found.columns.find(({ plain }) => /hash|^tx ?id$|transaction id/.test(plain))
    const others: OtherLine[] = [...found.others]
    const similar: number[] = []
    const payments = found.payments.filter(({ row, timeMs, amount, hasTime }) => {
      if (byTime.get(timeMs)?.length === 1) return true
      const cells = found.table.rows[row] ?? []
      const [key, same] = [`${timeMs} ${amount}`, `${timeMs} ${amount} ${cells.map(textOf).join(' ').trim()}`]
      const other = first.get(same) ?? found
      if (other !== found) {
        others.push({ row, kind: 'no-payment', reason: `also in ${other.name}`, amount: { text: amount, unit: base } })
        return false
      }
      if (first.has(same) && hash !== undefined && isFilled(cells[hash.place])) {
        const reason = `an earlier line is the same, with the same "${hash.name}": remove one, or change it`
        others.push({ row, kind: 'fault', reason })
        return false
      }
      if (first.has(hasTime ? key : same)) similar.push(row)
      first.set(key, found).set(same, found)
      return true
    })
    const note = `counted, although an earlier line has the same time and amount: ${rowsText(similar)}`
    return { ...found, payments, others, notes: similar.length === 0 ? found.notes : [...found.notes, note] }
  }
  return files.map((file) => ({ ...file, tables: file.tables.map(without) }))
}
