/** Works out which rounds should have a price by now, so that the page can show the rounds that don't. */

import type { Gap } from '../chart/chart-data.ts'
import { localizeMessage } from '../ui/format.ts'
import { fetchJson } from './api-client.ts'
import type { Explanation } from './api-types.ts'
import { type PageState, getConstants } from './page-state.ts'

export interface NextRound {
  readonly round: number
  /** When the round's price should be written. */
  readonly expectedMs: number
}

/**
 * Returns the round that yields the next price, or null on a bootstrap node. It starts from the round that the node reported in
 * `/v1/network`, and skips the rounds that have become overdue or received a price since then.
 */
export function getNextRound({ network, rounds, nowMs }: PageState): NextRound | null {
  if (!network?.nextPrice || !network.constants) return null
  const { intervalMs } = network.constants
  const reportedRound = network.nextPrice.round
  const reportedMs = Date.parse(network.nextPrice.time)

  const overdueRoundCount = Math.floor((nowMs - reportedMs) / intervalMs) + 1
  const newestPricedRound = rounds[0]?.round ?? 0
  const pricedRoundCount = newestPricedRound - reportedRound + 1
  const skippedRounds = Math.max(0, overdueRoundCount, pricedRoundCount)
  return { round: reportedRound + skippedRounds, expectedMs: reportedMs + skippedRounds * intervalMs }
}

/** The page waits this many extra rounds for a late price before it shows the price as missing. */
const GRACE_ROUNDS = 1

/** Returns the newest round whose price is past due, even allowing for a delay. Returns 0 on a bootstrap node. */
export function getLastPastDueRound(state: PageState): number {
  const next = getNextRound(state)
  if (next === null) return 0
  const lastDueRound = next.round - 1
  return lastDueRound - GRACE_ROUNDS
}

/** Like {@link getLastPastDueRound}, but limited to the time window that the chart is zoomed to. */
export function getLastVisibleRound(state: PageState): number {
  const windowEndMs = state.zoom?.window.toMs ?? Infinity
  const lastRoundInWindow = Math.ceil(windowEndMs / getConstants(state).intervalMs) - 1
  return Math.min(lastRoundInWindow, getLastPastDueRound(state))
}

/**
 * If prices have stopped, returns the newest round whose price is past due. Returns undefined if prices are up to date, or if
 * the pair has never had a price.
 */
export function findFailedRound(state: PageState): number | undefined {
  const [newest] = state.rounds
  const lastPastDueRound = getLastPastDueRound(state)
  if (newest !== undefined && newest.round < lastPastDueRound) return lastPastDueRound
  return undefined
}

/** Describes consecutive rounds without a price. The reason is omitted if it is empty. */
export function describeGap({ first, last }: Gap, reason: string): string {
  const summary = first === last ? 'no price' : `no price in ${last - first + 1} rounds`
  if (reason === '') return summary
  return `${summary}: ${localizeMessage(reason)}`
}

/** Fetches the reason why a pair has no price in a round. */
export async function fetchFailureReason(pair: string | null, round: number): Promise<string> {
  const { failures = [] } = await fetchJson<Explanation>(`/v1/rounds/${round}/why`)
  return failures.find((failure) => failure.pair === pair)?.reason ?? 'the reason is unknown'
}
