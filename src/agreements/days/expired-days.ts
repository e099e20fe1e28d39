/** A day *expires* if it isn't signed within a week. It then never gets a record. */
import { formatCount } from '../../lib/text.ts'
import {
  ANCESTOR_DELAY_DAYS,
  type DayNumber,
  type DayTiming,
  formatDayRange,
  getDayOfRound,
  getFirstRoundOfDay,
} from '../../protocol/days/day-record.ts'
import { type SettingsByRound, isSimulatedNetwork } from '../../protocol/network.ts'
import { getRoundAt } from '../../protocol/statement.ts'
import type { RoundIndex } from './held-days.ts'
import { getDayRounds } from './open-days.ts'

/** Nothing can repair an expired day, so the warning ends after this many days. */
const WARNING_DAYS = 30

interface ExpiryContext {
  readonly settings: SettingsByRound
  readonly table: RoundIndex
  readonly nowMs: number
  /** The days that have a record, or about which another message informs the operator. */
  readonly skippedDays: ReadonlySet<DayNumber>
}

/** Returns the Unix time at which a day expires. */
export function getSigningDeadlineMs(day: DayNumber, timing: DayTiming): number {
  return getFirstRoundOfDay(day + ANCESTOR_DELAY_DAYS, timing) * timing.intervalMs
}

/** Returns the days that have expired recently, in ascending order. */
export async function findExpiredDays({
  settings,
  table,
  nowMs,
  skippedDays,
}: ExpiryContext): Promise<readonly DayNumber[]> {
  const newestDay = getDayOfRound(getRoundAt(nowMs, settings.intervalMs), settings) - ANCESTOR_DELAY_DAYS
  const expiredDays: DayNumber[] = []
  for (let day = newestDay as DayNumber; day > newestDay - WARNING_DAYS; day--) {
    const { from, before } = getDayRounds(day, settings)
    if (skippedDays.has(day) || from === before) continue

    const lastRound = await table.findLastRound(before)
    const isBeforeNetworkStart = lastRound === undefined
    if (isBeforeNetworkStart) break
    // Simulated days last only minutes, so they expire whenever somebody pauses an experiment.
    const isPause = lastRound < from && isSimulatedNetwork(settings.network)
    if (!isPause) expiredDays.unshift(day)
  }
  return expiredDays
}

/** @param days - in ascending order */
export function describeExpiredDays(days: readonly DayNumber[], network: string): string | undefined {
  const [first] = days
  if (first === undefined) return undefined
  return (
    `${formatCount(days.length, 'day')} (${formatDayRange(first, days.at(-1) ?? first, network)}) can no longer be signed, because ` +
    'the week for signing has passed. The prices stay, but only their own signatures prove them. ' +
    'See "If nobody acts" in docs/held-days.md'
  )
}
