import { formatColumnLetter, parseColumnLetters } from './columns.ts'
import { MAX_CELLS, MAX_ROWS, MAX_UNPACKED_BYTES, createLimitError } from './limits.ts'
import { listZipEntries } from './zip.ts'

/** Matches the XML start tag of a cell. The group `content` matches if a value or a formula follows. */
const CELL_TAG =
  /<(?:\w+:)?c [^>]*?\br="(?<letters>[A-Z]+)(?<row>\d+)"[^>]*>(?<content>\s*<(?:\w+:)?(?:v>[^<]|is>|f))?/g

/** Matches a cell beyond column Z or row 99,999. A sheet without such a cell is within every limit. */
const DISTANT_CELL = / r="(?:[A-Z]{2}|[A-Z]\d{6})/

const WORKSHEET_PATH = /^xl\/worksheets\/[^/]+\.xml$/i

/** The size of a rectangle that starts at cell A1. */
interface Extent {
  rows: number
  columns: number
}

/** How far beyond the content empty cells are still read, so that they keep their formatting in the output. */
const MARGIN: Extent = { rows: 1_000, columns: 20 }

/**
 * Measures a workbook's content before it is parsed. The parser allocates every cell up to the last formatted one, which can be
 * billions of cells away from the last value.
 *
 * @returns the range to read, such as `A1:Z1200`, or undefined if the whole workbook can be read
 * @throws {SpreadsheetError} if the content exceeds a limit
 * @throws {InvalidDataError} if the archive is truncated
 */
export async function findRangeToRead(bytes: Uint8Array): Promise<string | undefined> {
  const entries = listZipEntries(bytes)
  const unpackedBytes = entries.reduce((sum, { size }) => sum + size, 0)
  if (unpackedBytes > MAX_UNPACKED_BYTES) throw createLimitError(MAX_UNPACKED_BYTES / 1e6, 'MB when unpacked')

  const sheets = entries.filter(({ name }) => WORKSHEET_PATH.test(name))
  const sheetXmls = await Promise.all(sheets.map(async (sheet) => new TextDecoder().decode(await sheet.read())))
  if (!sheetXmls.some((xml) => DISTANT_CELL.test(xml))) return undefined

  const content: Extent = { rows: 0, columns: 0 }
  const emptyCells: Extent = { rows: 0, columns: 0 }
  for (const xml of sheetXmls) {
    const sheet = measureSheet(xml)
    extend(content, sheet.content.rows, sheet.content.columns)
    extend(emptyCells, sheet.emptyCells.rows, sheet.emptyCells.columns)
  }

  const rows = content.rows + MARGIN.rows
  const columns = content.columns + MARGIN.columns
  if (emptyCells.rows <= rows && emptyCells.columns <= columns) return undefined
  return `A1:${formatColumnLetter(columns - 1)}${rows}`
}

/**
 * Returns two extents of a sheet: `content` encloses the cells with a value or formula, and `emptyCells` encloses the other cells,
 * which a workbook only stores for their format.
 *
 * @throws {SpreadsheetError} if the content exceeds a limit
 */
function measureSheet(xml: string): { readonly content: Extent; readonly emptyCells: Extent } {
  const content: Extent = { rows: 0, columns: 0 }
  const emptyCells: Extent = { rows: 0, columns: 0 }
  for (const { groups = {} } of xml.matchAll(CELL_TAG)) {
    const isEmpty = groups['content'] === undefined
    extend(isEmpty ? emptyCells : content, Number(groups['row']), parseColumnLetters(groups['letters'] ?? '') + 1)
    if (content.rows > MAX_ROWS) throw createLimitError(MAX_ROWS, 'rows')
    if (content.rows * content.columns > MAX_CELLS) throw createLimitError(MAX_CELLS, 'cells in one sheet')
  }
  return { content, emptyCells }
}

function extend(extent: Extent, rows: number, columns: number): void {
  extent.rows = Math.max(extent.rows, rows)
  extent.columns = Math.max(extent.columns, columns)
}
