import { normalizeText } from '../cells/vocabulary.ts'
import { type Column, findColumns, isNonZero, requireColumn, splitList } from '../files/columns.ts'
import { isFilled } from '../files/grid.ts'
import type { PaymentSheet } from '../mapping/apply-mapping.ts'

// Decides which cell of each row `gossip-price value --check` reads. The option can list several columns, because
// ledgers have one for debits and one for credits, and leave the unused one empty or fill it with a zero or a dash.

export interface CheckedColumns {
  readonly listedColumns: readonly Column[]
  /** The listed columns from which a payment's number is read. If there is no number at all, it is the first one. */
  readonly comparedColumns: readonly Column[]
  /** The listed columns that have a number in the same row as an earlier one. Only one number per row is compared. */
  readonly ignoredColumns: readonly Column[]
  /** The listed names that the sheet doesn't have. */
  readonly unknownNames: readonly string[]
  /** Returns the first listed column that has a number other than zero in a row, or else the first that is filled. */
  readonly getColumn: (row: number) => Column
}

/**
 * @param list - the headers or letters of the columns, separated by commas
 * @throws {SpreadsheetError} if the sheet has none of them
 */
export function selectCheckedColumns({ columns, grid, payments }: PaymentSheet, list: string): CheckedColumns {
  const firstColumn = requireColumn(columns, list)
  const isSingleHeader = firstColumn.normalizedName === normalizeText(list)
  const names = isSingleHeader ? [] : splitList(list).filter((name) => name !== '')
  const listedColumns = [...new Set([firstColumn, ...names.flatMap((name) => findColumns(columns, name))])]

  const listColumnsWithNumber = (row: number): readonly Column[] =>
    listedColumns.filter(({ index }) => isNonZero(grid.rows[row]?.[index]))
  const columnsByPayment = payments.map(({ row }) => listColumnsWithNumber(row))
  const compared = listedColumns.filter((column) => columnsByPayment.some(([first]) => first === column))
  return {
    listedColumns,
    comparedColumns: compared.length > 0 ? compared : [firstColumn],
    ignoredColumns: listedColumns.filter((column) => columnsByPayment.some((found) => found.indexOf(column) > 0)),
    unknownNames: names.filter((name) => findColumns(columns, name).length === 0),
    getColumn: (row) =>
      listColumnsWithNumber(row)[0] ??
      listedColumns.find(({ index }) => isFilled(grid.rows[row]?.[index])) ??
      firstColumn,
  }
}
