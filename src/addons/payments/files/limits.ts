import { SpreadsheetError } from './grid.ts'

// The limits for input files keep a run's time and memory, and the size of its proof, within what a browser can handle.

/** The documented maximum number of payments in one sheet. */
export const MAX_PAYMENTS = 10_000
/** The maximum number of rows in one sheet, counted up to its last row with content. */
export const MAX_ROWS = 200_000
/** A sheet's header is expected within this many rows, which leaves room for titles above it. */
export const MAX_TITLE_ROWS = 100
/** The maximum number of cells in the rectangle that encloses a sheet's content. */
export const MAX_CELLS = 5_000_000
export const MAX_FILE_BYTES = 50_000_000
/** The maximum size of a workbook or another ZIP archive after decompression. */
export const MAX_UNPACKED_BYTES = 250_000_000
/** A valued copy may have this many times as many bytes and cells, because of its added columns. */
export const VALUED_SIZE_FACTOR = 2

/** Creates the error for a file that exceeds a limit. The caller adds the file's name. */
export function createLimitError(limit: number, unit: string): SpreadsheetError {
  return new SpreadsheetError(
    `it has more than ${limit.toLocaleString('en')} ${unit}. Export shorter periods, and pass the files together`,
  )
}
