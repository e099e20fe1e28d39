import type { Range } from '../../lib/ranges.ts'
import { type TimeZone, getNextDay, getStartOfDay } from '../../lib/time.ts'
import { getRoundAt } from '../statement.ts'

/** The price at a time may be at most this many rounds old, so that nobody can pick a much earlier price from before a gap. */
export const MAX_PRICE_AGE_ROUNDS = 2

/** Selects a price: the last one observed at or before the time `at`, or the closing or mean price of a local `day`. */
export type MomentRule =
  // A time has no `rule` field, so `rule === undefined` tells the two cases apart.
  { readonly at: number; readonly rule?: undefined } | { readonly day: string; readonly rule: 'close' | 'mean' }

/** Returns the range of rounds whose prices can apply at the selected time or day. Both ends are inclusive. */
export function getCandidateRounds(
  selector: MomentRule,
  { intervalMs, timeZone }: { readonly intervalMs: number; readonly timeZone: TimeZone },
): Range {
  if (selector.rule === undefined) {
    const earliestMs = Math.max(0, selector.at - MAX_PRICE_AGE_ROUNDS * intervalMs)
    return { first: getRoundAt(earliestMs, intervalMs), last: getRoundAt(selector.at, intervalMs) }
  }

  const getFirstRound = (day: string): number => Math.ceil(getStartOfDay(day, timeZone) / intervalMs)
  return { first: getFirstRound(selector.day), last: getFirstRound(getNextDay(selector.day)) - 1 }
}
