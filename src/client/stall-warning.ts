import { computeFinalTimeMs } from '../protocol/finality.ts'
import type { NodeResult } from './query-nodes.ts'
import type { NodeProblem, VerifiedPrice } from './client.d.ts'
import { toPriceError } from './price-error.ts'
import type { Settings } from './settings.ts'

/** What `watchPrices` got from one request to all nodes. */
interface Poll {
  readonly answers: readonly NodeResult[]
  readonly prices: readonly VerifiedPrice[]
  readonly problems: readonly NodeProblem[]
  /** It is false if missed rounds could not be read. */
  readonly isComplete: boolean
}

/** Whether problems keep `watchPrices` from yielding prices, as opposed to the normal wait for the next round. */
export function isStalled({ answers, prices, problems, isComplete }: Poll, maxAgeMs: number): boolean {
  if (problems.length === 0) return false
  if (!isComplete) return true
  const hasWorkingNode = answers.some(({ node }) => !problems.some((problem) => problem.node === node))
  const newest = prices.at(-1)
  return !hasWorkingNode && (newest === undefined || isNextPriceOverdue(newest, maxAgeMs))
}

/** If rounds are longer than `maxAgeMs`, even a healthy network's newest price is too old for a part of each round. */
function isNextPriceOverdue({ time, round }: VerifiedPrice, maxAgeMs: number): boolean {
  // Rounds are numbered from the Unix epoch, and `time` is within the round.
  const intervalMs = Math.floor(time.getTime() / round / 1_000) * 1_000
  return Date.now() > Math.max(time.getTime() + maxAgeMs, computeFinalTimeMs(round + 1, intervalMs))
}

export function warnAboutStall(problems: readonly NodeProblem[], { pair, pin }: Settings): void {
  const suspects = pin === undefined ? 'pair, nodes, signers and network' : 'pair, nodes and pin'
  // oxlint-disable-next-line no-console -- The console is the only place for warnings that all JavaScript runtimes have.
  console.warn(
    `gossip-price: watchPrices is not getting prices of ${pair}, and keeps trying. ${toPriceError(problems).message}. ` +
      `Check the ${suspects}. To handle such problems yourself, pass onProblem.`,
  )
}
