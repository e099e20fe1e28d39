import { memoize } from '../../lib/memoize.ts'
import { formatList } from '../../lib/text.ts'

/**
 * What a spreadsheet or text file has in a cell. A `Date` is what clocks showed, in its UTC members: files have no time zones.
 */
export type Cell = string | number | Date | Quantity | null

/** A number whose format says what it is of, as `$1,500.00` in a workbook. */
export class Quantity {
  readonly number: number
  readonly unit: string

  constructor(number: number, unit: string) {
    this.number = number
    this.unit = unit
  }

  toString(): string {
    return `${this.unit} ${this.number}`
  }
}

/** A cell with its row. */
export interface CellWithRow {
  readonly row: number
  readonly cell: Cell
}

/** What a column that we add has in a row. Text is never evaluated by a spreadsheet. */
export type AddedCell = { readonly text: string } | { readonly decimal: string } | { readonly time: string } | undefined

/** The columns that we add to a table, by row; all rows have the same length. */
export type AddedCells = ReadonlyMap<number, readonly AddedCell[]>

/** A table as people save it, with titles and empty rows. */
export interface Table {
  /** Undefined in a text file. */
  readonly sheet: string | undefined
  /** By their place in the file. */
  readonly rows: readonly (readonly Cell[])[]
  /** How a filter, or somebody, has taken a cell of a workbook out without deleting it. */
  readonly findRemovalReason?: (row: number, place: number) => 'hidden' | 'struck out' | undefined
  /** Whether its sheet is hidden. */
  readonly isHidden?: boolean
}

/** A file with one table, or with one on each of its sheets. */
export interface TableFile {
  readonly tables: readonly Table[]
  /**
   * The same file, with columns at the end of its tables.
   *
   * @param decimalMark - how text files write numbers, by default as their separator suggests
   */
  write(added: ReadonlyMap<Table, AddedCells>, decimalMark?: '.' | ','): Promise<Uint8Array>
}

/** A file cannot be valued as it is. The message has the cause, and the option or change that helps. */
export class TableError extends Error {
  override readonly name: string = 'TableError'
}

/** Text without what people do not see, as cells have it. Full-width digits and letters become plain ones. */
export function cleanText(text: string): string {
  if (/^(?:[!-~]+(?: [!-~]+)*)?$/.test(text)) return text
  return text
    .normalize('NFKC')
    .replace(/\p{Cf}/gu, '')
    .replace(/\s+/g, ' ')
    .trim()
}

export function formatCell(cell: Cell | undefined): string {
  return cell instanceof Date ? formatDateCell(cell) : String(cell ?? '')
}

/** Each date is read many times. */
const formatDateCell = memoize((date: Date): string =>
  (date.toJSON() ?? 'no date').slice(0, 19).replace('T00:00:00', '').replace('T', ' '),
)

export function isFilled(cell: Cell | undefined): boolean {
  return (cell ?? '') !== ''
}

export function hasContent({ rows }: Table): boolean {
  return rows.some((row) => row.some(isFilled))
}

/** A cell in a message. */
export function describeCell({ row, cell }: CellWithRow): string {
  return `"${formatCell(cell).slice(0, 40)}" in row ${row + 1}`
}

/** The first of some rows, as spreadsheets number them. */
export function formatRowNumbers(rows: readonly number[]): string {
  const numbers = rows.map((row) => String(row + 1))
  return `row${rows.length === 1 ? '' : 's'} ${formatList(numbers, 5)}`
}
