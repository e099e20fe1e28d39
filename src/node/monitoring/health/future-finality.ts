import { CLOCK_TOLERANCE_MS } from '../../../core/sources/source-clock.ts'
import { formatUtcTime } from '../../../lib/text.ts'
import { type DayNumber, type DayTiming, formatDay, getDayStartMs } from '../../../protocol/days/day-record.ts'
import type { Round } from '../../../protocol/statement.ts'

interface ClosedHistory {
  readonly nowMs: number
  /** The cursor, or undefined if it is unknown. */
  readonly firstOpenRound: Round | undefined
  readonly signedDays: readonly DayNumber[]
}

/** Reports what a clock that was ahead leaves behind: a signed day that hasn't ended, or a final round that hasn't begun. */
export function describeFutureFinality(
  timing: DayTiming,
  { nowMs, firstOpenRound, signedDays }: ClosedHistory,
): string | undefined {
  const isInFuture = (timeMs: number): boolean => timeMs > nowMs + CLOCK_TOLERANCE_MS
  const advice =
    "First check this machine's clock, because one that is behind looks the same. If it is right, a clock was ahead earlier: " +
    'follow "Repair a cursor or a day in the future" in docs/wrong-clock.md'

  const day = signedDays.find((signedDay) => isInFuture(getDayStartMs(signedDay + 1, timing)))
  if (day !== undefined) {
    return `day ${day} (${formatDay(day, timing.network)}) is signed although it has not ended, which hides its new prices. ${advice}`
  }

  if (firstOpenRound === undefined || !isInFuture((firstOpenRound - 1) * timing.intervalMs)) return undefined
  const cursorTime = formatUtcTime(firstOpenRound * timing.intervalMs)
  return `the rounds before ${cursorTime} are final although that time is in the future, so readers can miss new prices. ${advice}`
}
