import { groupBy } from '../lib/group-by.ts'
import { selectMedianStatement } from '../protocol/median-statement.ts'
import { getSlotKey } from '../protocol/statement.ts'
import type { ListedStatement } from './verify-statement.ts'

/** Returns the statement that provides a round's price, given everything that the nodes list for that round. */
export function findMedianStatement(statements: readonly ListedStatement[]): ListedStatement | undefined {
  return selectMedianStatement(selectUndisputed(statements))
}

/**
 * Returns the undisputed statements of one round, without duplicates. A statement is disputed if another statement for
 * the same slot (round and proposer) also has a quorum.
 *
 * The `disputed` flag only removes the copy of the node that set it. To exclude a statement that other nodes list, a
 * node has to present the second statement.
 */
export function selectUndisputed(statements: readonly ListedStatement[]): readonly ListedStatement[] {
  const undisputed: ListedStatement[] = []
  for (const slotStatements of groupBy(statements, ({ statement }) => getSlotKey(statement)).values()) {
    const hasRival = slotStatements.some(({ id }) => id !== slotStatements[0]?.id)
    if (!hasRival) undisputed.push(...slotStatements.filter(({ disputed }) => !disputed))
  }

  // A statement is no longer provisional once any node has written it. Written copies go last, so they win in the map.
  const writtenLast = undisputed.toSorted((a, b) => Number(b.provisional) - Number(a.provisional))
  const byId = new Map(writtenLast.map((listed) => [listed.id, listed]))
  return [...byId.values()]
}
