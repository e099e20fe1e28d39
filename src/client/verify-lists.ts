import { groupBy } from '../lib/group-by.ts'
import type { NodeList } from './ask-nodes.ts'
import { statementOfRound } from './round-prices.ts'
import { takeTurns } from '../lib/turns.ts'
import { type ListedStatement, signatureFault } from './verify-statement.ts'

interface VerifyOptions {
  readonly signal: AbortSignal | undefined
  readonly onVerified: ((part: number) => void) | undefined
}

/**
 * Verifies the signatures that matter, and removes statements that are not what was signed. In a round of which all nodes list
 * the same, that is the price: if one of them is honest, the other statements are valid, too, and a single node could also
 * leave them out.
 */
export async function verifyLists(lists: readonly NodeList[], { signal, onVerified }: VerifyOptions): Promise<void> {
  const all = lists.flatMap((list) => Array.from(list.statements.values(), (each) => [list, each] as const))
  const rounds = groupBy(all, ([, { statement }]) => statement.round)
  /** Nodes whose newest round is verified: all of its statements count for which round is the newest. */
  const reached = new Set<NodeList>()
  const endTurn = takeTurns()
  let done = 0
  for (const [round, listed] of [...rounds].toSorted(([a], [b]) => b - a)) {
    if (signal?.aborted === true) return
    const concerned = lists.filter((list) => list.completeFrom <= round || listed.some(([other]) => other === list))
    const isAgreed =
      concerned.every((list) => reached.has(list)) &&
      new Set(concerned.map((list) => describe(listed.filter(([other]) => other === list)))).size === 1
    const price = isAgreed ? statementOfRound(listed.map(([, each]) => each)) : undefined
    const owner = listed.find(([, each]) => each === price)
    if (owner === undefined || !isValid(...owner)) {
      for (const [list, each] of listed) if (isValid(list, each)) reached.add(list)
    }
    onVerified?.(++done / rounds.size)
    await endTurn()
  }
}

/** Whether a statement has valid signatures. Otherwise it is removed. */
function isValid(list: NodeList, listed: ListedStatement): boolean {
  const fault = signatureFault(listed)
  if (fault === undefined) return true
  list.statements.delete(listed.id)
  list.fault = fault
  list.completeFrom = Math.max(list.completeFrom, listed.statement.round + 1)
  return false
}

/** Equal for equal statements. */
function describe(listed: readonly (readonly [NodeList, ListedStatement])[]): string {
  return listed
    .map(([, { id, disputed, provisional }]) => `${id} ${disputed} ${provisional}`)
    .toSorted()
    .join()
}
