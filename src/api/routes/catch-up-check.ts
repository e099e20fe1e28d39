// Refuses to list a period of which the table may still be missing rounds.

import type { PriceFilter, PriceReader } from '../../db/read/price-reader.ts'
import type { Clock } from '../../lib/clock.ts'
import { toSentence } from '../../lib/text.ts'
import { MINUTE_MS } from '../../lib/time.ts'
import { describeOpenGap } from '../../protocol/open-gap.ts'
import { type Round, getRoundAt } from '../../protocol/statement.ts'
import type { NodeView } from '../node-view.ts'
import { HttpProblem } from '../problem.ts'

/**
 * A table that ends early looks the same during an outage of the network and before a node's first sync. For this long after its
 * start, a node assumes that it has yet to sync.
 */
const FIRST_SYNC_MS = 2 * MINUTE_MS

/** Call this when the node starts. The check throws an {@link HttpProblem} with status 503. */
export function createCatchUpCheck(
  clock: Clock,
  view: NodeView,
): (prices: PriceReader, period: PriceFilter) => Promise<void> {
  const firstSyncEndsAtMs = clock.now().monoMs + FIRST_SYNC_MS
  const isOverdue = (round: Round): boolean => clock.now().wallMs >= view.getDeadlineMs(round)

  /** Returns when the period's first round that isn't final starts, if the node has just started and that round is overdue. */
  async function findUnsyncedRound(prices: PriceReader, period: PriceFilter): Promise<number | undefined> {
    if (clock.now().monoMs >= firstSyncEndsAtMs) return undefined

    const { fromMs = 0, toMs = Infinity } = period
    const firstRound = getRoundAt(fromMs, view.intervalMs)
    if (!isOverdue(firstRound)) return undefined

    const round = Math.max(firstRound, await prices.getFirstOpenRound()) as Round
    const startMs = round * view.intervalMs
    const isInPeriod = Math.max(startMs, fromMs) < toMs
    return isInPeriod && isOverdue(round) ? startMs : undefined
  }

  return async (prices, period) => {
    const gapMs = (await prices.findOpenGap(period)) ?? (await findUnsyncedRound(prices, period))
    if (gapMs === undefined) return
    const message = describeOpenGap(gapMs, view.describeIndirectSigners())
    throw new HttpProblem(503, toSentence(message), { headers: { 'retry-after': '30' } })
  }
}
