import { readCsv } from './csv.ts'
import { MAX_FILE_BYTES, createLimitError } from './limits.ts'
import { TableError, type TableFile } from './table.ts'

/** A file that the user has supplied. */
export interface NamedBytes {
  readonly name: string
  readonly bytes: Uint8Array
}

/** The first four bytes of some file formats. An `.xlsx` workbook is a ZIP archive. */
const MAGIC_BYTES = {
  /** Excel's old `.xls` format, which also wraps encrypted `.xlsx` files. */
  compoundFile: '\xd0\xcf\x11\xe0',
  pdf: '%PDF',
  zip: 'PK\x03\x04',
}

/**
 * Opens a CSV file or an Excel workbook. The format is recognized by the content, not by the file's name.
 *
 * @param isValued - whether `gossip-price value` wrote the file. It may then be twice as large, because of the added columns.
 * @throws {TableError} if the file has another format or is too large. The message starts with the file's name.
 */
export async function openTableFile({ name, bytes }: NamedBytes, { isValued = false } = {}): Promise<TableFile> {
  requireFileSizeLimit(name, isValued ? bytes.length / 2 : bytes.length)
  try {
    return await readTables(bytes)
  } catch (cause) {
    if (!(cause instanceof TableError)) throw cause
    throw new TableError(`${name}: ${cause.message}`, { cause })
  }
}

async function readTables(bytes: Uint8Array): Promise<TableFile> {
  const magic = String.fromCharCode(...bytes.subarray(0, 4))
  if (magic === MAGIC_BYTES.compoundFile) {
    throw new TableError('it is an old .xls workbook, or it is password-protected. Save it as .xlsx without a password')
  }
  if (magic === MAGIC_BYTES.pdf) throw new TableError('it is a PDF. Export the table as CSV or .xlsx')
  if (magic !== MAGIC_BYTES.zip) return readCsv(bytes)

  // The workbook library is large, so it is only loaded when it is needed.
  const { readWorkbook } = await import('./workbook.ts')
  return readWorkbook(bytes)
}

/** @throws {TableError} if a file of this size is too large to read */
export function requireFileSizeLimit(name: string, sizeBytes: number): void {
  if (sizeBytes <= MAX_FILE_BYTES) return
  const { message } = createLimitError(MAX_FILE_BYTES / 1e6, 'MB')
  throw new TableError(`${name}: ${message}`)
}
