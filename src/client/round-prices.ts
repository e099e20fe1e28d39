import { groupBy } from '../lib/group-by.ts'
import { selectMedianStatement } from '../protocol/median-statement.ts'
import { formatPrice } from '../protocol/price.ts'
import { getSlotKey } from '../protocol/statement.ts'
import type { NodeResult } from './query-nodes.ts'
import type { NodeProblem, VerifiedPrice } from './client.d.ts'
import type { Settings } from './settings.ts'
import { type ListedStatement, getValidSignatures } from './verify-statement.ts'

interface RoundPrices {
  /** Of each round that has one, in ascending order. */
  readonly prices: readonly VerifiedPrice[]
  /** The newest round that half of the nodes have reached; Infinity if none has recent prices. */
  readonly settledRound: number
  /** The first round after it, which has no price yet. */
  readonly unsettledRound: number | undefined
  readonly problems: readonly NodeProblem[]
}

/**
 * The price of each round until now: the median of the statements of all nodes.
 *
 * A node has a statement before others do, so that it could choose the first one of a round. A round therefore counts
 * when half of the nodes have reached it, without those that have no recent prices.
 */
export function computeRoundPrices(answers: readonly NodeResult[], settings: Settings): RoundPrices {
  const oldestMs = Date.now() - settings.maxAgeMs
  const problems: NodeProblem[] = []
  const reached: number[] = []
  for (const { node, statements, problem } of answers) {
    if (problem !== undefined) problems.push(problem)
    const [newest] = [...statements.values()].toSorted((a, b) => b.statement.observedAt - a.statement.observedAt)
    if (newest === undefined) continue
    const { observedAt, round } = newest.statement
    if (problem === undefined && observedAt < oldestMs) {
      const message = `its newest price is from ${new Date(observedAt).toISOString()}`
      problems.push({ node, code: 'too-old', message })
    }
    if (observedAt >= oldestMs) reached.push(round)
  }
  const settled = reached.toSorted((a, b) => b - a)[Math.floor((reached.length - 1) / 2)] ?? Infinity
  const rounds = groupByRound(answers)
  const prices = rounds.flatMap(([round, listed]) =>
    round > settled ? [] : computeRoundPrice(listed, problems, getValidSignatures),
  )
  return { prices, settledRound: settled, unsettledRound: rounds.find(([round]) => round > settled)?.[0], problems }
}

/** The statements of all nodes, in ascending order of their rounds. */
export function groupByRound(
  answers: readonly NodeResult[],
): readonly (readonly [number, readonly ListedStatement[]])[] {
  const all = answers.flatMap(({ statements }) => [...statements.values()])
  return [...groupBy(all, ({ round }) => round)].toSorted(([a], [b]) => a - b)
}

/** The undisputed statements of a round, each once. */
function undisputedOf(statements: readonly ListedStatement[]): readonly ListedStatement[] {
  // No single node can exclude a statement: it would have to show another one of its slot.
  const undisputed = [...groupBy(statements, ({ statement }) => getSlotKey(statement)).values()]
    .filter((ofSlot) => ofSlot.every(({ id }) => id === ofSlot[0]?.id))
    .flat()
    .filter(({ disputed }) => !disputed)
    // What one node has written is no longer provisional.
    .toSorted((a, b) => Number(b.provisional) - Number(a.provisional))
  return [...new Map(undisputed.map((each) => [each.id, each])).values()]
}

/** The statement whose price is that of its round, of all statements that nodes list of it. */
export function findMedianStatement(statements: readonly ListedStatement[]): ListedStatement | undefined {
  return selectMedianStatement(undisputedOf(statements))
}

/** The price of a round, if it has one. */
export function computeRoundPrice(
  statements: readonly ListedStatement[],
  problems: readonly NodeProblem[],
  verify: (median: ListedStatement) => VerifiedPrice['signatures'],
): VerifiedPrice | readonly [] {
  const undisputed = undisputedOf(statements)
  const median = selectMedianStatement(undisputed)
  const provisional = undisputed.some((each) => each.provisional)
  return median === undefined ? [] : toVerifiedPrice(median, { provisional, signatures: verify(median), problems })
}

export function toVerifiedPrice(
  { id, statement }: Pick<ListedStatement, 'id' | 'statement'>,
  details: Pick<VerifiedPrice, 'provisional' | 'signatures' | 'dayRecord' | 'problems'>,
): VerifiedPrice {
  const { network, pair, price, round, observedAt, source, proposer } = statement
  const verified: VerifiedPrice = {
    network,
    pair,
    price: formatPrice(price),
    value: price,
    time: new Date(observedAt),
    round,
    id,
    source,
    proposer,
    ...details,
  }
  return Object.defineProperty(verified, 'toJSON', TO_JSON)
}

/** JSON has no BigInt. */
function toJson(this: VerifiedPrice): object {
  return { ...this, value: String(this.value) }
}

const TO_JSON = { value: toJson }
