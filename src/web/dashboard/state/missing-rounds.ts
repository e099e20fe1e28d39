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
 * Returns the round that yields the next price, or null on a bootstrap node. The node reported this round when the page
 * last loaded `/v1/network`. Rounds that have become overdue or received a price since then are skipped.
 */
export function getNextRound({ network, rounds, nowMs }: PageState): NextRound | null {
  if (!network?.nextPrice || !network.constants) return null
  const { intervalMs } = network.constants
  const reportedRound = network.nextPrice.round
  const reportedMs = Date.parse(network.nextPrice.time)

  const overdueRounds = Math.floor((nowMs - reportedMs) / intervalMs) + 1
  const pricedRounds = (rounds[0]?.round ?? 0) + 1 - reportedRound
  const skippedRounds = Math.max(0, overdueRounds, pricedRounds)
  return { round: reportedRound + skippedRounds, expectedMs: reportedMs + skippedRounds * intervalMs }
}

/**
 * Returns the newest round that counts as missing if it has no price, or 0 on a bootstrap node. A round gets one extra
 * interval: it has ended only when the price of the following round is due as well.
 */
export function getLastEndedRound(state: PageState): number {
  const next = getNextRound(state)
  return next === null ? 0 : next.round - 2
}

/** Like {@link getLastEndedRound}, but limited to the time window that the chart is zoomed to. */
export function getLastVisibleRound(state: PageState): number {
  const windowEndMs = state.zoom?.window.toMs ?? Infinity
  const lastRoundInWindow = Math.ceil(windowEndMs / getConstants(state).intervalMs) - 1
  return Math.min(lastRoundInWindow, getLastEndedRound(state))
}

/** Returns the last round that has ended if it has no price. Returns undefined if the pair has never had a price. */
export function findFailedRound(state: PageState): number | undefined {
  const [newest] = state.rounds
  const lastEndedRound = getLastEndedRound(state)
  return newest !== undefined && newest.round < lastEndedRound ? lastEndedRound : undefined
}

/** Describes consecutive rounds without a price. The reason is omitted if it is empty. */
export function describeGap({ first, last }: Gap, reason: string): string {
  const summary = first === last ? 'no price' : `no price in ${last - first + 1} rounds`
  return reason === '' ? summary : `${summary}: ${localizeMessage(reason)}`
}

/** Fetches the reason why a pair has no price in a round. */
export async function fetchFailureReason(pair: string | null, round: number): Promise<string> {
  const { failures = [] } = await fetchJson<Explanation>(`/v1/rounds/${round}/why`)
  return failures.find((failure) => failure.pair === pair)?.reason ?? 'the reason is unknown'
}
