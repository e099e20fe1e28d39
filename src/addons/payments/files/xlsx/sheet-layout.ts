import { formatColumnLetter } from '../columns.ts'
import { type AddedCells, SpreadsheetError } from '../grid.ts'
import { MAX_CELLS, VALUED_SIZE_FACTOR } from '../limits.ts'
import { type CellRange, type SheetCell, readRange, scanSheet } from './scan-sheet.ts'
import type { XmlElement } from './xml.ts'

// Finds the place for the added columns in a worksheet, and the elements that have to be edited for them.

export interface RowLayout {
  readonly element: XmlElement
  /** The position in the XML after the row's last cell with content. */
  readonly contentEnd: number
  /** The cells after that position, which only have a format. */
  readonly emptyCells: readonly SheetCell[]
}

export interface SheetLayout {
  /** The range of the added columns, from the first row to the last one that has or gets content. */
  readonly addedRange: CellRange
  /** The rows that get cells, by index. A row that is covered by a merged cell may be missing from the XML. */
  readonly rows: ReadonlyMap<number, RowLayout>
  /** The position in the XML after each row, by index. */
  readonly rowEnds: ReadonlyMap<number, number>
  /** The children of the root element by name, such as `sheetData`. */
  readonly sections: ReadonlyMap<string, XmlElement>
  /** The `col` elements, each of which formats a range of columns. */
  readonly columnFormats: readonly XmlElement[]
}

/** The last column of a worksheet is XFD. */
const MAX_COLUMNS = 16_384
/** A merged cell with more columns is taken for a banner across the whole sheet. */
const MAX_MERGED_COLUMNS = 100

/** @throws {SpreadsheetError} if there is no room for the added columns */
export function readSheetLayout(xml: string, added: AddedCells): SheetLayout {
  const rows = new Map<number, RowLayout>()
  const rowEnds = new Map<number, number>()
  const sections = new Map<string, XmlElement>()
  const columnFormats: XmlElement[] = []
  const spanningRanges: CellRange[] = []
  let contentColumns = 0
  let lastRow = [...added.keys()].reduce((last, row) => Math.max(last, row), 0)
  let contentEnd = 0
  let emptyCells: SheetCell[] = []

  scanSheet(xml, {
    onCell(cell) {
      if (!cell.hasContent) {
        emptyCells.push(cell)
        return
      }
      contentColumns = Math.max(contentColumns, cell.column + 1)
      lastRow = Math.max(lastRow, cell.row)
      contentEnd = cell.element.end
      emptyCells = []
    },
    onRow(row, element) {
      if (added.has(row)) rows.set(row, { element, contentEnd: Math.max(contentEnd, element.contentStart), emptyCells })
      rowEnds.set(row, element.end)
      emptyCells = []
    },
    onOtherElement(element) {
      const { name, parent, attributes } = element
      if (parent?.name === 'worksheet') sections.set(name, element)
      if (parent?.name === 'cols') columnFormats.push(element)
      const spansCells = name === 'mergeCell' || (name === 'f' && attributes['t'] === 'array')
      const range = spansCells ? readRange(element) : undefined
      if (range !== undefined) spanningRanges.push(range)
    },
  })

  const [{ length: addedColumns } = []] = added.values()
  const obstacles = selectObstacles(spanningRanges, added, lastRow)
  const firstColumn = findGap(obstacles, contentColumns, addedColumns)
  const addedRange = {
    first: { row: 0, column: firstColumn },
    last: { row: lastRow, column: firstColumn + addedColumns - 1 },
  }
  requireRoom(addedRange)
  return { addedRange, rows, rowEnds, sections, columnFormats }
}

/** Returns those merged cells and array formulas that are in the same row as an added cell, and could therefore hide it. */
function selectObstacles(ranges: readonly CellRange[], added: AddedCells, lastRow: number): readonly CellRange[] {
  const includesAddedRow = createRowTest(lastRow, (row) => added.has(row))
  // A row without a value has no first cell, but only a remark such as "no amount". A banner may hide that remark, because the
  // columns would otherwise be out of sight.
  const includesFullRow = createRowTest(lastRow, (row) => added.get(row)?.[0] !== undefined)
  return ranges.filter((range) => {
    const isBanner = range.last.column - range.first.column >= MAX_MERGED_COLUMNS
    return isBanner ? includesFullRow(range) : includesAddedRow(range)
  })
}

/** Returns a function that tells in constant time whether a range includes a matching row. */
function createRowTest(lastRow: number, isMatch: (row: number) => boolean): (range: CellRange) => boolean {
  const nextMatches = new Float64Array(lastRow + 1)
  for (let row = lastRow; row >= 0; row--) nextMatches[row] = isMatch(row) ? row : (nextMatches[row + 1] ?? Infinity)
  return ({ first, last }) => (nextMatches[first.row] ?? Infinity) <= last.row
}

/** Returns the first of `width` adjacent columns that no obstacle touches. */
function findGap(obstacles: readonly CellRange[], fromColumn: number, width: number): number {
  let column = fromColumn
  for (const { first, last } of obstacles.toSorted((a, b) => a.first.column - b.first.column)) {
    if (first.column < column + width) column = Math.max(column, last.column + 1)
  }
  return column
}

/** Both a spreadsheet program and `verify` must be able to open the copy. */
function requireRoom({ first, last }: CellRange): void {
  const cellCount = (last.row + 1) * (last.column + 1)
  if (last.column < MAX_COLUMNS && cellCount <= VALUED_SIZE_FACTOR * MAX_CELLS) return
  throw new SpreadsheetError(
    `there is no room for more columns, because cells reach column ${formatColumnLetter(first.column - 1)}. Unmerge or delete the cells to the right of the table`,
  )
}
