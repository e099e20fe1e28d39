import { TableError, type TableFile } from './table.ts'
import { readTextTable } from './text-table.ts'

const MOST_ROWS = 10_000
/** A row rarely has more than a thousand characters. */
const MOST_BYTES = 10_000_000
/** Titles and sums beside the most rows. */
const OTHER_ROWS = 100
const SPLIT = 'split it, for example by year'

export interface NamedBytes {
  readonly name: string
  readonly bytes: Uint8Array
}

/** @throws {TableError} when it is neither CSV nor a workbook, or too large, with its name */
export async function openTableFile({ name, bytes }: NamedBytes): Promise<TableFile> {
  requireSize(name, bytes.length)
  try {
    const file = await readTables(bytes)
    if (file.tables.every(({ rows }) => rows.length <= MOST_ROWS + OTHER_ROWS)) return file
    throw new TableError(`it has more than ${MOST_ROWS.toLocaleString('en')} rows: ${SPLIT}`)
  } catch (cause) {
    throw cause instanceof TableError ? new TableError(`${name}: ${cause.message}`, { cause }) : cause
  }
}

async function readTables(bytes: Uint8Array): Promise<TableFile> {
  const start = String.fromCharCode(...bytes.subarray(0, 4))
  if (start === '\xd0\xcf\x11\xe0') {
    throw new TableError('it is a workbook of an old version of Excel, or has a password: save it as .xlsx without one')
  }
  if (start === '%PDF') throw new TableError('it is a PDF: export the table as CSV or .xlsx')
  if (start !== 'PK\x03\x04') return readTextTable(bytes)
  const { readWorkbook } = await import('./workbook.ts')
  return readWorkbook(bytes, MOST_ROWS + OTHER_ROWS + 1)
}

/** @throws {TableError} when a file is too large to be read */
export function requireSize(name: string, bytes: number): void {
  if (bytes > MOST_BYTES) throw new TableError(`${name}: it has more than ${MOST_BYTES / 1e6} MB: ${SPLIT}`)
}
