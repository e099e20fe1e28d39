import { computeFinalTimeMs } from '../protocol/finality.ts'
import type { NodeProblem, VerifiedPrice } from './client.d.ts'
import type { NodeResult } from './node-result.ts'
import { toPriceError } from './price-error.ts'
import type { Settings } from './settings.ts'

/** The outcome of one query of all nodes by `watchPrices`. */
export interface Poll {
  readonly results: readonly NodeResult[]
  readonly prices: readonly VerifiedPrice[]
  readonly problems: readonly NodeProblem[]
  /** False if the poll was meant to catch up on missed rounds, but couldn't read all of them. */
  readonly isComplete: boolean
}

/** Returns true if problems keep `watchPrices` from yielding prices, and false if it is just between rounds. */
export function isStalled({ results, prices, problems, isComplete }: Poll, maxAgeMs: number): boolean {
  if (problems.length === 0) return false
  if (!isComplete) return true

  const failingNodes = new Set(problems.map(({ node }) => node))
  const hasWorkingNode = results.some(({ node }) => !failingNodes.has(node))
  if (hasWorkingNode) return false

  const newest = prices.at(-1)
  return newest === undefined || isNextPriceOverdue(newest, maxAgeMs)
}

/**
 * Returns true if the newest price is older than `maxAgeMs`, and the next round's price should have arrived by now. The
 * age alone is not enough: if rounds are longer than `maxAgeMs`, a healthy network exceeds it in every round.
 */
function isNextPriceOverdue({ time, round }: VerifiedPrice, maxAgeMs: number): boolean {
  // Rounds are numbered from the Unix epoch, so dividing a price's time by its round gives the round length.
  const intervalMs = Math.floor(time.getTime() / round / 1_000) * 1_000
  return Date.now() > Math.max(time.getTime() + maxAgeMs, computeFinalTimeMs(round + 1, intervalMs))
}

export function warnAboutStall(problems: readonly NodeProblem[], { pair, pin }: Settings): void {
  const optionsToCheck = pin === undefined ? 'pair, nodes, signers and network' : 'pair, nodes and pin'
  // oxlint-disable-next-line no-console -- The console is the only place for warnings that all JavaScript runtimes have.
  console.warn(
    `gossip-price: watchPrices is not getting prices for ${pair}, and keeps trying. ${toPriceError(problems).message}. ` +
      `Check the ${optionsToCheck}. To handle such problems yourself, pass onProblem.`,
  )
}
