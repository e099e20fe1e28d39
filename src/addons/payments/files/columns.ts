import { normalizeText } from '../cells/vocabulary.ts'
import { type Cell, type CellWithRow, type Grid, SpreadsheetError, cleanText, formatCell, isFilled } from './grid.ts'

/** A column of a user's sheet. */
export interface Column {
  readonly index: number
  /** The column's header, or a name such as `column C` if it has none. */
  readonly name: string
  /** The name in lower case and without accents, for comparisons. */
  readonly normalizedName: string
  /** The non-empty cells below the header. */
  readonly cells: readonly CellWithRow[]
}

/** A sheet whose header row has been found, with the context that is needed to read its payments. */
export interface Sheet {
  /** Identifies the sheet in messages by its file, its name, or both. It is empty if there is only one sheet. */
  readonly name: string
  /** The name of the file, without its directory. */
  readonly fileName: string
  readonly grid: Grid
  /** The index of the header row, or -1 if there is none. */
  readonly headerRow: number
  /** Every column that has a header or any content. */
  readonly columns: readonly Column[]
  /** The index that each cell of its saved mapping's header has in this sheet. */
  readonly savedOrder?: readonly number[] | undefined
  /** The columns that the header of the sheet's saved mapping doesn't have. */
  readonly addedColumns?: readonly Column[]
  /** The base asset, which is the asset whose payments are valued. For the pair `ETH-USD`, it is `ETH`. */
  readonly base: string
  /** The current time. A payment can't be later than this. */
  readonly nowMs: number
}

const CHAR_CODE_A = 65
const ALPHABET_LENGTH = 26
/** Guesses about a column's content look at no more than this many of its cells. */
const MAX_SAMPLE_CELLS = 100

/** Returns the columns of a sheet that have a header or any content below the header row. */
export function readColumns({ rows }: Grid, headerRow: number): readonly Column[] {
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

/** Returns the cells of a row as strings, without trailing empty cells. */
export function formatRowCells(cells: readonly Cell[] = []): readonly string[] {
  return cells.slice(0, cells.findLastIndex(isFilled) + 1).map(formatCell)
}

/** Returns the letters by which spreadsheets identify a column: `A` for index 0, and `AA` for index 26. */
export function formatColumnLetter(index: number): string {
  const lastLetter = String.fromCharCode(CHAR_CODE_A + (index % ALPHABET_LENGTH))
  if (index < ALPHABET_LENGTH) return lastLetter
  return formatColumnLetter(Math.floor(index / ALPHABET_LENGTH) - 1) + lastLetter
}

/** The inverse of {@link formatColumnLetter}. */
export function parseColumnLetters(letters: string): number {
  let columnNumber = 0
  for (const letter of letters) {
    columnNumber = ALPHABET_LENGTH * columnNumber + (letter.charCodeAt(0) - CHAR_CODE_A + 1)
  }
  return columnNumber - 1
}

/** Finds columns by their header or letter. Given a comma-separated list of names, it uses the first name that exists. */
export function findColumns(columns: readonly Column[], names: string): readonly Column[] {
  for (const name of splitList(names)) {
    const normalizedName = normalizeText(cleanText(name))
    const byHeader = columns.filter((column) => column.normalizedName === normalizedName)
    if (byHeader.length > 0) return byHeader

    const letters = name.toUpperCase().replace('COLUMN ', '')
    const byLetter = columns.filter(({ index }) => formatColumnLetter(index) === letters)
    if (byLetter.length > 0) return byLetter
  }
  return []
}

/** Splits a comma-separated list of names. The unsplit string is included as the first item, because a name can contain a comma. */
export function splitList(list: string): readonly string[] {
  const items = [list, ...list.split(',')].map((item) => item.trim())
  return [...new Set(items)]
}

/** @throws {SpreadsheetError} unless exactly one column has this name */
export function requireColumn(columns: readonly Column[], name: string): Column {
  const matches = findColumns(columns, name)
  const [column] = matches
  if (column === undefined) {
    throw new SpreadsheetError(`there is no column "${name}". The columns are ${formatColumnList(columns)}`)
  }
  if (matches.length > 1) {
    const letters = matches.map(({ index }) => formatColumnLetter(index)).join(', ')
    throw new SpreadsheetError(`several columns are called "${name}". Specify one by its letter: ${letters}`)
  }
  return column
}

/** Returns the name under which {@link requireColumn} finds a column: its header if that is unique, and otherwise its letter. */
export function getColumnId(column: Column, columns: readonly Column[]): string {
  const isUnique = columns.filter((other) => other.normalizedName === column.normalizedName).length === 1
  return isUnique ? column.name : `column ${formatColumnLetter(column.index)}`
}

/** Lists columns for a message. A column without a header is shown with its first cell. */
export function formatColumnList(columns: readonly Column[]): string {
  const labels = columns.map(({ name, index, cells }) => {
    const hasHeader = name !== `column ${formatColumnLetter(index)}`
    if (hasHeader) return `"${name}"`
    return `"${name}" (${formatCell(cells[0]?.cell).slice(0, 20)})`
  })
  return labels.join(', ')
}

/** Whether a cell contains a digit other than 0. */
export function isNonZero(cell: Cell | undefined): boolean {
  return /[1-9]/.test(formatCell(cell))
}

/** Whether any cell of a column contains a digit other than 0. */
export function hasAmounts({ cells }: Column): boolean {
  return cells.some(({ cell }) => isNonZero(cell))
}

export function hasCell({ cells }: Column, test: (text: string) => boolean): boolean {
  return cells.some(({ cell }) => test(formatCell(cell)))
}

/** Whether more than half of a column's cells pass a test, judging by an evenly spaced sample. */
export function mostCellsMatch({ cells }: Pick<Column, 'cells'>, test: (cell: Cell) => boolean): boolean {
  const step = Math.ceil(cells.length / MAX_SAMPLE_CELLS)
  const sample = cells.filter((_, index) => index % step === 0)
  const matchCount = sample.filter(({ cell }) => test(cell)).length
  return matchCount > sample.length / 2
}
