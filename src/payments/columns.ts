import { isDate } from './dates.ts'
import { AMOUNT_HEADING, ASSET_HEADING, TIME_HEADING, plainHeading } from './headings.ts'
import { type ColumnRole, type KnownExport, findExport } from './known-exports.ts'
import { type Answers, type Question, splitAnswer } from './questions.ts'
import { type Cell, type PlacedCell, type Table, TableError, cleanText, isFilled, textOf } from './table.ts'

export interface Column {
  readonly place: number
  /** Its heading, or `column C`. */
  readonly name: string
  /** Its name for comparisons. */
  readonly plain: string
  /** Those below the heading that are not empty. */
  readonly cells: readonly PlacedCell[]
  /** What it has, in a known export. */
  readonly role: ColumnRole | undefined
}

/** A table that is being read. It collects what is not known, so that all is asked at once. */
export interface Sheet {
  /** Where it is, if there are several: a file, a sheet, or both. Otherwise it is empty. */
  readonly name: string
  /** Without its directory. */
  readonly fileName: string
  readonly table: Table
  /** The row with the headings; -1 without one. */
  readonly headingRow: number
  /** All that have a heading or any content. */
  readonly columns: readonly Column[]
  /** The export that this is, if it is known. */
  readonly known: KnownExport | undefined
  /** What was paid, such as `ETH`. */
  readonly base: string
  readonly nowMs: number
  readonly answers: Answers
  readonly questions: Question[]
  /** What was assumed. */
  readonly notes: string[]
}

/** Titles above a table are not longer. */
const MOST_TITLES = 100

/** The row with the headings; -1 without one. */
function findHeadings(rows: Table['rows']): number {
  const filled = rows.flatMap((row, index) => (row.some(isFilled) ? index : []))
  let best = { index: -1, known: 0, cells: 1 }
  /** Whether no line with data follows the best one yet. */
  let isLast = false
  for (const [place, index] of filled.slice(0, MOST_TITLES).entries()) {
    const cells = (rows[index] ?? []).filter(isFilled)
    // The name of an account can follow.
    const next = filled.slice(place + 1, place + 4)
    // A payment whose date is missing is no heading.
    const hasData = cells.some((cell) => isDate(cell) || /^-?[\d.,]+$/.test(textOf(cell)))
    if (hasData) isLast = false
    if (hasData || !next.some((each) => rows[each]?.some(isDate) === true)) continue
    const words = cells.map(plainHeading)
    const known = [TIME_HEADING, AMOUNT_HEADING, ASSET_HEADING].filter((kind) => words.some((word) => kind.test(word)))
    if ((known.length - best.known || cells.length - best.cells || Number(isLast)) > 0) {
      isLast = true
      best = { index, known: known.length, cells: cells.length }
    }
  }
  return best.index
}

export function findLayout({ rows }: Table): Pick<Sheet, 'headingRow' | 'columns' | 'known'> {
  const known = findExport(rows)
  const headingRow = known?.headingRow ?? findHeadings(rows)
  const headings = rows[headingRow] ?? []
  const width = rows.reduce((most, { length }) => Math.max(most, length), 0)
  const all = Array.from({ length: width }, (_, place) => {
    const name = textOf(headings[place]) || `column ${letterOf(place)}`
    const cells = rows.flatMap(({ [place]: cell = null }, row) =>
      row > headingRow && isFilled(cell) ? { row, cell } : [],
    )
    return { place, name, plain: plainHeading(name), cells, role: known?.roles[place] }
  })
  return { known, headingRow, columns: all.filter(({ place, cells }) => cells.length > 0 || isFilled(headings[place])) }
}

/** As spreadsheets name columns. */
function letterOf(place: number): string {
  const last = String.fromCharCode(65 + (place % 26))
  return place < 26 ? last : `${letterOf(Math.floor(place / 26) - 1)}${last}`
}

/** The columns with a heading or letter. Of several names, the first one counts that there is. */
export function namedColumns(columns: readonly Column[], names: string): readonly Column[] {
  const found = splitAnswer(names).flatMap((name) => [
    columns.filter(({ plain }) => plain === plainHeading(cleanText(name))),
    columns.filter(({ place }) => letterOf(place) === name.toUpperCase().replace('COLUMN ', '')),
  ])
  return found.find(({ length }) => length > 0) ?? []
}

/** @throws {TableError} */
export function byName(columns: readonly Column[], name: string): Column {
  const found = namedColumns(columns, name)
  const [column, another] = found
  if (column === undefined) throw new TableError(`there is no column "${name}": there are ${listOf(columns)}`)
  if (another === undefined) return column
  const places = found.map(({ place }) => letterOf(place)).join(', ')
  throw new TableError(`several columns are called "${name}": name one by its letter, ${places}`)
}

export function listOf(columns: readonly Column[]): string {
  const sampleOf = ({ name, cells }: Column): string =>
    /^column [A-Z]+$/.test(name) ? ` (${textOf(cells[0]?.cell).slice(0, 20)})` : ''
  return columns.map((column) => `"${column.name}"${sampleOf(column)}`).join(', ')
}

/** Asks for one of some columns. Those that have the same heading as others are named by their letter. */
export function columnQuestion(option: Question['option'], text: string, found: readonly Column[]): Question {
  const isUnique = ({ plain }: Column): boolean => found.filter((each) => each.plain === plain).length === 1
  return { option, text, answers: found.map((column) => (isUnique(column) ? column.name : letterOf(column.place))) }
}

/** Whether a column has a number that is not zero. */
export function hasAmounts({ cells }: Column): boolean {
  return cells.some(({ cell }) => /[1-9]/.test(textOf(cell)))
}

/** Whether most cells of a column are of a kind. */
export function areMost({ cells }: Pick<Column, 'cells'>, is: (cell: Cell) => boolean): boolean {
  const step = Math.ceil(cells.length / 100)
  const sample = cells.filter((_, index) => index % step === 0)
  return 2 * sample.filter(({ cell }) => is(cell)).length > sample.length
}

/** Several programs export a column twice. */
export function withoutCopies(columns: readonly Column[], read: (cell: Cell) => string): readonly Column[] {
  const isSame = (a: Column, b: Column): boolean =>
    a.cells.length === b.cells.length &&
    a.cells.every(({ row, cell }, index) => b.cells[index]?.row === row && read(cell) === read(b.cells[index].cell))
  return columns.filter((column, index) => !columns.slice(0, index).some((other) => isSame(column, other)))
}
