import type { PoolView } from '../consensus/statement-pool.ts'
import type { TableWriter } from '../write/table-writer.ts'

/**
 * Returns the oldest round of which this node may hold a row that isn't in the table, or Infinity if there is none. A row waits in the
 * pool for its quiet period, and then in the writer.
 */
export function findFirstUnwrittenRound(pool: PoolView, writer: Pick<TableWriter, 'getFirstUnwrittenRound'>): number {
  let firstRound = writer.getFirstUnwrittenRound()
  for (const id of pool.getIds()) {
    const state = pool.get(id)
    if (state?.phase === 'quorum' || state?.phase === 'closed') firstRound = Math.min(firstRound, state.statement.round)
  }
  return firstRound
}
