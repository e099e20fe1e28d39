/**
 * Chooses the times in links to prices. A link shows the latest price at exactly its time, and so does the dialog that created it.
 * Otherwise the two could settle on different prices.
 */
import type { RoundPrice } from '../../site/api-types.ts'
import { type PageState, getSettings } from '../state/page-state.ts'

/** Returns the present time. This computer's clock may be a few seconds behind the latest price. */
export function getPresentMs({ nowMs, rounds: [latest] }: Pick<PageState, 'nowMs' | 'rounds'>): number {
  return latest === undefined ? nowMs : Math.max(nowMs, Date.parse(latest.time))
}

/**
 * Returns the time to look up for a minute or second that the user has typed. Tables cut a price's time off, so this is the end of
 * that period, or the present if the period is under way.
 */
export function getLookupTimeMs(state: Pick<PageState, 'nowMs' | 'rounds'>, startMs: number, lengthMs: number): number {
  const endMs = startMs + lengthMs - 1
  const presentMs = getPresentMs(state)
  return startMs <= presentMs ? Math.min(endMs, presentMs) : endMs
}

/**
 * Returns the time for a link to a round's price. Until the round is final, a later proposal can become its price, and the time of
 * the present one would then lead to the round before.
 *
 * @param openedAtMs - when the user opened the price
 */
export function getRoundLinkTimeMs(state: PageState, { round, time, final }: RoundPrice, openedAtMs: number): number {
  const observedAtMs = Date.parse(time)
  if (final) return observedAtMs
  const roundEndMs = (round + 1) * getSettings(state).intervalMs - 1
  return Math.max(observedAtMs, Math.min(openedAtMs, roundEndMs))
}
