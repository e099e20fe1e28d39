import { TableError } from './table.ts'

/** The limits for input files. They keep the time and memory of a run, and the size of its proof, within what a browser can handle. */

/** Per table. */
export const MAX_PAYMENTS = 10_000
/** Release 0.5 valued tables with this many payments beyond the limit, so they are still accepted. */
export const TOLERATED_EXTRA_PAYMENTS = 100
/** Per table, up to its last row with content. */
export const MAX_ROWS = 200_000
/** Per sheet, in the rectangle that encloses its content. */
export const MAX_CELLS = 5_000_000
export const MAX_FILE_BYTES = 50_000_000
/** For the decompressed content of a workbook. */
export const MAX_UNPACKED_BYTES = 250_000_000

/** Creates the error for a file that exceeds a limit. The caller adds the file's name. */
export function createLimitError(limit: number, unit: string): TableError {
  return new TableError(
    `it has more than ${limit.toLocaleString('en')} ${unit}. Export shorter periods, and pass the files together`,
  )
}
