import {
  type ObservedTimeRange,
  type RowPosition,
  type WaitingRowQuery,
  getPositionBefore,
} from '../../../src/core/consensus/pending-row-store.ts'
import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'

/** With this range as the open rounds, `PendingRows.restore` loads every row. */
export const ALL_TIMES: ObservedTimeRange = { network: 'test-network', fromMs: 0, untilMs: Infinity }

/** Applies a query to rows in memory, as the node's SQLite file would. */
export function selectWaitingRows(
  rows: readonly PriceRow[],
  { after = getPositionBefore(-Infinity), untilMs = Infinity, limit }: WaitingRowQuery = {},
): PriceRow[] {
  return rows
    .filter((row) => compare(getPosition(row), after) > 0 && getPosition(row).observedAt < untilMs)
    .toSorted((a, b) => compare(getPosition(a), getPosition(b)))
    .slice(0, limit)
}

function getPosition({ attestation: { id, statement } }: PriceRow): RowPosition {
  return { observedAt: statement.observedAt, id }
}

function compare(a: RowPosition, b: RowPosition): number {
  if (a.observedAt !== b.observedAt) return a.observedAt - b.observedAt
  if (a.id === b.id) return 0
  return a.id < b.id ? -1 : 1
}
