import { formatColumnLetter } from './columns.ts'
import { MAX_CELLS, MAX_ROWS, MAX_UNPACKED_BYTES, createLimitError } from './limits.ts'
import { listZipEntries } from './zip.ts'

/** The start tag of a cell, and the start of its value or formula if it has one. */
const CELL_TAG =
  /<(?:\w+:)?c [^>]*?\br="(?<letters>[A-Z]+)(?<row>\d+)"[^>]*>(?<content>\s*<(?:\w+:)?(?:v>[^<]|is>|f))?/g

/** A cell beyond column Z or row 99,999. A sheet without one is within every limit. */
const DISTANT_CELL = / r="(?:[A-Z]{2}|[A-Z]\d{6})/

/** Formatted cells within this distance of the content are read, so that the result keeps their format. */
const MARGIN = { rows: 1_000, columns: 20 }

/**
 * Measures a workbook's content before it is parsed. The parser allocates every cell up to the last formatted one, which can be
 * billions of cells away from the last value.
 *
 * @returns the range to read, such as `A1:Z1200`, or undefined if the whole workbook can be read
 * @throws {TableError} if the content exceeds a limit
 * @throws {InvalidDataError} if the archive is truncated
 */
export async function findRangeToRead(bytes: Uint8Array): Promise<string | undefined> {
  const entries = listZipEntries(bytes)
  if (entries.reduce((sum, { size }) => sum + size, 0) > MAX_UNPACKED_BYTES) {
    throw createLimitError(MAX_UNPACKED_BYTES / 1e6, 'MB when unpacked')
  }
  const sheets = entries.filter(({ name }) => /^xl\/worksheets\/[^/]+\.xml$/i.test(name))
  const sheetTexts = await Promise.all(sheets.map(async (sheet) => new TextDecoder().decode(await sheet.read())))
  if (!sheetTexts.some((xml) => DISTANT_CELL.test(xml))) return undefined

  const content = { rows: 0, columns: 0 }
  const formatted = { rows: 0, columns: 0 }
  for (const xml of sheetTexts) {
    const sheet = { rows: 0, columns: 0 }
    for (const { groups = {} } of xml.matchAll(CELL_TAG)) {
      const extent = groups['content'] === undefined ? formatted : sheet
      extent.rows = Math.max(extent.rows, Number(groups['row']))
      extent.columns = Math.max(extent.columns, parseColumnLetters(groups['letters'] ?? '') + 1)
      if (sheet.rows > MAX_ROWS) throw createLimitError(MAX_ROWS, 'rows')
      if (sheet.rows * sheet.columns > MAX_CELLS) throw createLimitError(MAX_CELLS, 'cells in one sheet')
    }
    content.rows = Math.max(content.rows, sheet.rows)
    content.columns = Math.max(content.columns, sheet.columns)
  }
  const rows = content.rows + MARGIN.rows
  const columns = content.columns + MARGIN.columns
  return formatted.rows > rows || formatted.columns > columns
    ? `A1:${formatColumnLetter(columns - 1)}${rows}`
    : undefined
}

/** Returns the index of a column such as `AB`. */
export function parseColumnLetters(letters: string): number {
  let number = 0
  for (const letter of letters) number = 26 * number + letter.charCodeAt(0) - 64
  return number - 1
}
