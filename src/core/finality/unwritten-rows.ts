import type { Round } from '../../protocol/statement.ts'
import type { RoundRange } from '../consensus/price-rows.ts'
import type { PoolView } from '../consensus/statement-pool.ts'
import type { TableWriter } from '../write/table-writer.ts'

/**
 * Returns the oldest round of which this node may hold a row that isn't in the table, or Infinity if there is none. A row waits in the
 * pool for its quiet period, and then in the writer.
 */
export function findFirstUnwrittenRound(pool: PoolView, writer: Pick<TableWriter, 'getFirstUnwrittenRound'>): number {
  return listRoundsOfWaitingRows(pool).reduce<number>(
    (first, round) => Math.min(first, round),
    writer.getFirstUnwrittenRound(),
  )
}

/** Counts the rows of some rounds that aren't in the table. After a restart, even rows of past days wait in the pool. */
export async function countUnwrittenRows(
  pool: PoolView,
  writer: Pick<TableWriter, 'countMissing'>,
  rounds: RoundRange,
): Promise<number> {
  const waiting = listRoundsOfWaitingRows(pool).filter((round) => round >= rounds.from && round < rounds.before)
  return waiting.length + (await writer.countMissing(rounds))
}

function listRoundsOfWaitingRows(pool: PoolView): readonly Round[] {
  const rounds: Round[] = []
  for (const id of pool.getIds()) {
    const state = pool.get(id)
    if (state?.phase === 'quorum' || state?.phase === 'closed') rounds.push(state.statement.round)
  }
  return rounds
}
