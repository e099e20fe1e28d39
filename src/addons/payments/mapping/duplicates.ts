import { HEADERS } from '../cells/vocabulary.ts'
import { formatRowCells } from '../files/columns.ts'
import { formatRowNumbers, isFilled } from '../files/grid.ts'
import { type PaymentSheet, applyMapping } from './apply-mapping.ts'
import type { RowOverride } from './mapping.ts'
import { isUserOverride } from './row-overrides.ts'

/**
 * Handles payments that appear more than once, which happens when the periods of two exports overlap.
 *
 * - A row that is identical to one in an earlier sheet is skipped.
 * - A row that is identical to one in the same sheet, including its transaction id, gets no price until the user decides.
 * - Any other row with the same time and amount as an earlier one is treated as a payment, and the user gets a note about it.
 */
export function skipDuplicates(sheets: readonly PaymentSheet[]): readonly PaymentSheet[] {
  const allPayments = sheets.flatMap(({ payments }) => payments)
  const paymentsByTime = Map.groupBy(allPayments, ({ timeMs }) => timeMs)
  const seenTimesAndAmounts = new Set<string>()
  const sheetsByRowKey = new Map<string, PaymentSheet>()

  const results: PaymentSheet[] = []
  for (const sheet of sheets) {
    const idColumn = sheet.columns.find(({ normalizedName }) => HEADERS.transactionId.test(normalizedName))
    const rowsDecidedByUser = new Set(sheet.mapping.rows.filter(isUserOverride).map(({ row }) => row - 1))
    const overrides: RowOverride[] = []
    const similarRows: number[] = []

    for (const { row, timeMs, amount, hasTime } of sheet.payments) {
      const hasUniqueTime = paymentsByTime.get(timeMs)?.length === 1
      if (hasUniqueTime) continue

      const cells = sheet.grid.rows[row] ?? []
      const timeAndAmount = `${timeMs} ${amount}`
      const rowKey = `${timeAndAmount} ${formatRowCells(cells).join(' ').trim()}`
      const earlierSheet = rowsDecidedByUser.has(row) ? undefined : sheetsByRowKey.get(rowKey)
      if (earlierSheet !== undefined && earlierSheet !== sheet) {
        overrides.push({ row: row + 1, treat: 'skip', reason: `also in ${earlierSheet.name}` })
        continue
      }
      if (earlierSheet === sheet && idColumn !== undefined && isFilled(cells[idColumn.index])) {
        const reason = `an earlier row is identical, including its "${idColumn.name}"`
        overrides.push({ row: row + 1, treat: null, reason })
        continue
      }

      // Equal amounts on the same day are common. So without a time of day, only completely identical rows are reported.
      const isSimilar = hasTime ? seenTimesAndAmounts.has(timeAndAmount) : sheetsByRowKey.has(rowKey)
      if (isSimilar) similarRows.push(row)
      seenTimesAndAmounts.add(timeAndAmount)
      sheetsByRowKey.set(rowKey, sheet)
    }

    if (similarRows.length > 0) {
      sheet.cautions.push(
        `counted, although an earlier row has the same time and amount: ${formatRowNumbers(similarRows)}`,
      )
    }
    const mapping = { ...sheet.mapping, rows: [...sheet.mapping.rows, ...overrides] }
    results.push(overrides.length === 0 ? sheet : applyMapping(sheet, mapping))
  }
  return results
}
