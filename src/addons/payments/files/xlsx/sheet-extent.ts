import { SpreadsheetError } from '../grid.ts'
import { MAX_ROWS, createLimitError } from '../limits.ts'
import { type WorkbookParts, readRawXml } from './parts.ts'
import { formatAddress, scanSheet } from './scan-sheet.ts'
import { type XmlElement, scanXml } from './xml.ts'

/** The size of a rectangle that starts at cell A1. */
interface Extent {
  rows: number
  columns: number
}

/**
 * How far beyond the content empty cells are still read. A merged date can reach into them, and releases up to 1.9 only verify a
 * copy if they find the same rows in it.
 */
const MARGIN: Extent = { rows: 1_000, columns: 20 }

/**
 * Measures a workbook's content before it is parsed. The parser allocates every cell up to the last formatted one, which can be
 * billions of cells away from the last value.
 *
 * @returns the range to read, such as `A1:Z1200`
 * @throws {SpreadsheetError} if the content exceeds a limit, or if the text of a cell is missing
 * @throws {InvalidDataError} if a sheet is malformed
 */
export function findRangeToRead(parts: WorkbookParts, maxCells: number): string {
  const content: Extent = { rows: 0, columns: 0 }
  const stringCount = countSharedStrings(parts)
  for (const path of parts.sheetPaths.values()) {
    const { rows, columns } = measureSheet(readRawXml(parts, path), maxCells, stringCount)
    extend(content, rows, columns)
  }
  return `A1:${formatAddress({ row: content.rows + MARGIN.rows - 1, column: content.columns + MARGIN.columns - 1 })}`
}

/** Returns the extent of the cells that have a value or a formula. */
function measureSheet(xml: string, maxCells: number, stringCount: number): Extent {
  const content: Extent = { rows: 0, columns: 0 }
  scanSheet(xml, {
    onCell({ row, column, hasContent }) {
      if (!hasContent) return
      extend(content, row + 1, column + 1)
      if (content.rows > MAX_ROWS) throw createLimitError(MAX_ROWS, 'rows')
      if (content.rows * content.columns > maxCells) throw createLimitError(maxCells, 'cells in one sheet')
    },
    onOtherElement: (element) => requireSharedString(xml, element, stringCount),
  })
  return content
}

function countSharedStrings(parts: WorkbookParts): number {
  let count = 0
  scanXml(readRawXml(parts, parts.stringsPath), ({ name }) => {
    if (name === 'si') count++
  })
  return count
}

/** The parser would read a cell whose shared string is missing as empty, so a failed payment could lose its status and count. */
function requireSharedString(xml: string, element: XmlElement, stringCount: number): void {
  const { name, parent, contentStart, contentEnd } = element
  const isStringIndex = name === 'v' && parent?.attributes['t'] === 's' && contentEnd > contentStart
  if (!isStringIndex) return

  const index = Number(xml.slice(contentStart, contentEnd))
  if (index >= 0 && index < stringCount) return
  throw new SpreadsheetError(
    'the text of some cells is missing from the workbook. Download it again, or export it as CSV',
  )
}

function extend(extent: Extent, rows: number, columns: number): void {
  extent.rows = Math.max(extent.rows, rows)
  extent.columns = Math.max(extent.columns, columns)
}
