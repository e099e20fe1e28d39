import { type Cell, formatCell } from '../files/grid.ts'
import type { BoundUnvaluedRows } from './binding.ts'

// In a row without a value, the column of price ids has the reason why it got none.

/** The position of that column among the columns that follow the proof code. */
export const REASON_OFFSET = 3

/** Returns a test for whether a cell has one of the reasons that a proof has recorded for a sheet. */
export function createReasonTest(ledger: BoundUnvaluedRows | undefined): (cell: Cell) => boolean {
  if (ledger === undefined) return () => false
  const { rows, mapping } = ledger
  const reasons = [...rows.map(([, reason]) => reason), ...mapping.rows.flatMap(({ reason }) => reason ?? [])]
  const keys = new Set(reasons.map(getReasonKey))
  return (cell) => keys.has(getReasonKey(formatCell(cell)))
}

/** A reason may quote characters for which the table's code page has no room, so only ASCII letters and digits count. */
function getReasonKey(reason: string): string {
  return reason.replace(/[^A-Za-z0-9]/g, '')
}
