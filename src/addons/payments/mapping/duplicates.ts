import { HEADERS } from '../cells/vocabulary.ts'
import { formatRowCells } from '../files/columns.ts'
import { formatRowNumbers, isFilled } from '../files/table.ts'
import { type PaymentTable, applyMapping } from './apply-mapping.ts'
import type { RowOverride } from './mapping.ts'
import { isUserOverride } from './row-overrides.ts'

/**
 * Handles payments that appear more than once, which happens when the periods of two exports overlap.
 *
 * - A row that is identical to one in an earlier table is skipped.
 * - A row that is identical to one in the same table, including its transaction id, gets no price until the user decides.
 * - Any other row with the same time and amount as an earlier one is treated as a payment, and the user gets a note about it.
 */
export function skipDuplicates(tables: readonly PaymentTable[]): readonly PaymentTable[] {
  const allPayments = tables.flatMap(({ payments }) => payments)
  const paymentsByTime = Map.groupBy(allPayments, ({ timeMs }) => timeMs)
  const seenTimesAndAmounts = new Set<string>()
  const tablesByRowKey = new Map<string, PaymentTable>()

  const results: PaymentTable[] = []
  for (const table of tables) {
    const idColumn = table.columns.find(({ normalizedName }) => HEADERS.transactionId.test(normalizedName))
    const rowsDecidedByUser = new Set(table.mapping.rows.filter(isUserOverride).map(({ row }) => row - 1))
    const overrides: RowOverride[] = []
    const similarRows: number[] = []

    for (const { row, timeMs, amount, hasTime } of table.payments) {
      const hasUniqueTime = paymentsByTime.get(timeMs)?.length === 1
      if (hasUniqueTime) continue

      const cells = table.table.rows[row] ?? []
      const timeAndAmount = `${timeMs} ${amount}`
      const rowKey = `${timeAndAmount} ${formatRowCells(cells).join(' ').trim()}`
      const earlierTable = rowsDecidedByUser.has(row) ? undefined : tablesByRowKey.get(rowKey)
      if (earlierTable !== undefined && earlierTable !== table) {
        overrides.push({ row: row + 1, treat: 'skip', reason: `also in ${earlierTable.name}` })
        continue
      }
      if (earlierTable === table && idColumn !== undefined && isFilled(cells[idColumn.index])) {
        const reason = `an earlier row is identical, including its "${idColumn.name}"`
        overrides.push({ row: row + 1, treat: null, reason })
        continue
      }

      // Equal amounts on the same day are common. So without a time of day, only completely identical rows are reported.
      const isSimilar = hasTime ? seenTimesAndAmounts.has(timeAndAmount) : tablesByRowKey.has(rowKey)
      if (isSimilar) similarRows.push(row)
      seenTimesAndAmounts.add(timeAndAmount)
      tablesByRowKey.set(rowKey, table)
    }

    if (similarRows.length > 0) {
      table.notes.push(
        `counted, although an earlier row has the same time and amount: ${formatRowNumbers(similarRows)}`,
      )
    }
    const mapping = { ...table.mapping, rows: [...table.mapping.rows, ...overrides] }
    results.push(overrides.length === 0 ? table : applyMapping(table, mapping))
  }
  return results
}
