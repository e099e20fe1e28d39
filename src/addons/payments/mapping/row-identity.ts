import { memoize } from '../../../lib/memoize.ts'
import { HEADERS } from '../cells/vocabulary.ts'
import type { Column, Sheet } from '../files/columns.ts'
import { formatCell } from '../files/grid.ts'
import { findExportColumn, findKnownExport } from '../known-exports/known-exports.ts'
import type { PaymentSheet } from './apply-mapping.ts'

// Finds the cells that show whether two rows with the same amount are the same payment.

export function readCell({ grid }: Sheet, row: number, { index }: Column): string {
  return formatCell(grid.rows[row]?.[index])
}

/**
 * Returns the columns with ids, such as hashes and invoice numbers. Row numbers restart in each sheet, so they aren't
 * ids.
 */
export const findIdColumns = memoize(({ columns, time, amounts }: PaymentSheet): readonly Column[] =>
  columns.filter((column) => {
    const { normalizedName, cells } = column
    if (column === time || amounts.some((amount) => amount.column === column)) return false
    const isRowNumber = [cells[0], cells.at(-1)].some((entry) => /^0*1$/.test(formatCell(entry?.cell)))
    return !isRowNumber && (HEADERS.transactionId.test(normalizedName) || HEADERS.reference.test(normalizedName))
  }),
)

/** Describes the rows of a known export in a way that doesn't depend on when or how it was exported. */
export interface TransactionReader {
  /** Returns a row's transaction id and account, or undefined if it has no id. */
  readId(row: number): string | undefined
  /** Returns a row's id, or else all of its cells except the time, which depends on the export's time zone. */
  readKey(row: number): string
}

/**
 * Returns undefined unless the sheet is a known export. In other sheets, any differing cell may tell two payments
 * apart.
 */
export function createTransactionReader(sheet: PaymentSheet): TransactionReader | undefined {
  const { known } = findKnownExport(sheet.grid) ?? {}
  if (known === undefined) return undefined

  const idColumns = (known.id ?? []).map((pattern) => findExportColumn(sheet.columns, pattern))
  const prefix = `${known.program} ${known.id?.join() ?? ''}`
  const otherColumns = sheet.columns.filter((column) => column !== sheet.time)

  function readId(row: number): string | undefined {
    const parts = idColumns.map((column) => (column === undefined ? '' : readCell(sheet, row, column)))
    const [id = ''] = parts
    // Programs differ in how they capitalize hexadecimal ids and addresses.
    const normalized = parts.map((part) => (part.startsWith('0x') ? part.toLowerCase() : part))
    return id === '' ? undefined : [prefix, ...normalized].join('\n')
  }

  function readCells(row: number): string {
    const cells = otherColumns.map((column) => `${column.normalizedName}=${readCell(sheet, row, column)}`)
    return [prefix, ...cells].join('\n')
  }

  return { readId, readKey: (row) => readId(row) ?? readCells(row) }
}
