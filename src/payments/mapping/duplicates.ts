import { formatRowCells } from '../files/columns.ts'
import type { RowOverride } from './mapping.ts'
import { type PaymentTable, applyMapping } from './apply-mapping.ts'
import { formatRowNumbers, isFilled } from '../files/table.ts'
import { HEADERS } from '../cells/vocabulary.ts'

/**
 * Adds overrides that skip the rows which an earlier table has too, because exports can overlap. Rows that merely resemble each other
 * are counted, with a note.
 */
export function skipDuplicates(tables: readonly PaymentTable[]): readonly PaymentTable[] {
  const paymentsByTime = Map.groupBy(
    tables.flatMap(({ payments }) => payments),
    ({ timeMs }) => timeMs,
  )
  const firstTables = new Map<string, PaymentTable>()
  return tables.map((table) => {
    const { mapping } = table
    const idColumn = table.columns.find(({ normalizedName: plain }) => HEADERS.transactionId.test(plain))
    const decidedRows = new Set(mapping.rows.filter(({ reason }) => reason === undefined).map(({ row }) => row - 1))
    const overrides: RowOverride[] = []
    const similarRows: number[] = []
    for (const { row, timeMs, amount, hasTime } of table.payments) {
      if (paymentsByTime.get(timeMs)?.length === 1) continue
      const cells = table.table.rows[row] ?? []
      const paymentKey = `${timeMs} ${amount}`
      const rowKey = `${paymentKey} ${formatRowCells(cells).join(' ').trim()}`
      const earlier = decidedRows.has(row) ? undefined : firstTables.get(rowKey)
      if (earlier !== undefined && earlier !== table) {
        overrides.push({ row: row + 1, treat: 'skip', reason: `also in ${earlier.name}` })
      } else if (earlier !== undefined && idColumn !== undefined && isFilled(cells[idColumn.index])) {
        overrides.push({
          row: row + 1,
          treat: null,
          reason: `an earlier row is identical, including its "${idColumn.name}"`,
        })
      } else {
        if (firstTables.has(hasTime ? paymentKey : rowKey)) similarRows.push(row)
        firstTables.set(paymentKey, table).set(rowKey, table)
      }
    }
    const notes = [...table.notes]
    if (similarRows.length > 0)
      notes.push(`counted, although an earlier row has the same time and amount: ${formatRowNumbers(similarRows)}`)
    const result =
      overrides.length === 0 ? table : applyMapping(table, { ...mapping, rows: [...mapping.rows, ...overrides] })
    return { ...result, notes }
  })
}
