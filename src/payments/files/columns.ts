import { type Cell, type CellWithRow, type Table, TableError, cleanText, formatCell, isFilled } from './table.ts'
import { normalizeText } from '../cells/vocabulary.ts'

export interface Column {
  readonly index: number
  /** Its header, or `column C` if it has none. */
  readonly name: string
  /** The normalized name, for comparisons. */
  readonly normalizedName: string
  /** The non-empty cells below the header. */
  readonly cells: readonly CellWithRow[]
}

/** A table whose header row is known. */
export interface Sheet {
  /** Identifies the table in messages if there are several: a file, a sheet, or both. Otherwise it is empty. */
  readonly name: string
  /** The name of the file, without its directory. */
  readonly fileName: string
  readonly table: Table
  /** The index of the header row, or -1 if there is none. */
  readonly headerRow: number
  /** Every column that has a header or any content. */
  readonly columns: readonly Column[]
  /** The asset to value, such as `ETH`. */
  readonly base: string
  readonly nowMs: number
}

export function readColumns({ rows }: Table, headerRow: number): readonly Column[] {
  const header = rows[headerRow] ?? []
  const width = rows.reduce((widest, row) => Math.max(widest, row.length), 0)
  const columns = Array.from({ length: width }, (_, index) => {
    const name = formatCell(header[index]) || `column ${formatColumnLetter(index)}`
    return { index, name, normalizedName: normalizeText(name), cells: [] as CellWithRow[] }
  })
  for (let row = headerRow + 1; row < rows.length; row++) {
    for (const [index, cell] of (rows[row] ?? []).entries()) {
      if (isFilled(cell)) columns[index]?.cells.push({ row, cell })
    }
  }
  return columns.filter(({ index, cells }) => cells.length > 0 || isFilled(header[index]))
}

/** Returns the cells of a row as text, without the empty ones at its end. */
export function formatRowCells(cells: readonly Cell[] = []): readonly string[] {
  return cells.slice(0, cells.findLastIndex(isFilled) + 1).map(formatCell)
}

export function formatColumnLetter(index: number): string {
  const last = String.fromCharCode(65 + (index % 26))
  return index < 26 ? last : `${formatColumnLetter(Math.floor(index / 26) - 1)}${last}`
}

/** Finds the columns with a header or letter. In a comma-separated list, the first name that exists wins. */
export function findColumns(columns: readonly Column[], names: string): readonly Column[] {
  const matches = splitList(names).flatMap((name) => [
    columns.filter(({ normalizedName: plain }) => plain === normalizeText(cleanText(name))),
    columns.filter(({ index }) => formatColumnLetter(index) === name.toUpperCase().replace('COLUMN ', '')),
  ])
  return matches.find(({ length }) => length > 0) ?? []
}

/** Splits a comma-separated list. The whole text comes first, because a name can contain a comma. */
export function splitList(list: string): readonly string[] {
  return [...new Set([list, ...list.split(',')].map((part) => part.trim()))]
}

/** @throws {TableError} unless exactly one column has this name */
export function requireColumn(columns: readonly Column[], name: string): Column {
  const matches = findColumns(columns, name)
  const [column, another] = matches
  if (column === undefined)
    throw new TableError(`there is no column "${name}". The columns are ${formatColumnList(columns)}`)
  if (another === undefined) return column
  const letters = matches.map(({ index }) => formatColumnLetter(index)).join(', ')
  throw new TableError(`several columns are called "${name}". Specify one by its letter: ${letters}`)
}

/** Returns the name under which {@link requireColumn} finds a column. */
export function getColumnId(column: Column, columns: readonly Column[]): string {
  const isUnique = columns.filter(({ normalizedName: plain }) => plain === column.normalizedName).length === 1
  return isUnique ? column.name : `column ${formatColumnLetter(column.index)}`
}

/** Lists columns for a message. A column without a header is shown with its first cell. */
export function formatColumnList(columns: readonly Column[]): string {
  const labels = columns.map(({ name, index, cells }) => {
    const hasHeader = name !== `column ${formatColumnLetter(index)}`
    return hasHeader ? `"${name}"` : `"${name}" (${formatCell(cells[0]?.cell).slice(0, 20)})`
  })
  return labels.join(', ')
}

export function isNonZero(cell: Cell | undefined): boolean {
  return /[1-9]/.test(formatCell(cell))
}

export function hasAmounts({ cells }: Column): boolean {
  return cells.some(({ cell }) => isNonZero(cell))
}

/** Whether most cells pass a test, judging by a sample of up to 100. */
export function mostCellsMatch({ cells }: Pick<Column, 'cells'>, test: (cell: Cell) => boolean): boolean {
  const step = Math.ceil(cells.length / 100)
  const sample = cells.filter((_, index) => index % step === 0)
  return 2 * sample.filter(({ cell }) => test(cell)).length > sample.length
}
