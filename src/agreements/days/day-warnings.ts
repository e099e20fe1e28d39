/** The warnings for an operator who has to restore a backup of `signed_days`, or has restored it too late. */
import { formatCount, formatUtcTime } from '../../lib/text.ts'
import { type DayNumber, formatDay } from '../../protocol/days/day-record.ts'

/** @param endMs - the Unix time from which this node signs days even without a backup */
export function describeRestoreWait(endMs: number): string {
  return (
    `this node signs no day before ${formatUtcTime(endMs)}, because its key may have signed days that are not in its database. If you ` +
    'have a backup of the database, restore it before then, or its signed days become void permanently: follow "Restore a backup" ' +
    'in docs/database-backups.md. If the network is new, you need no backup. The wait restarts at every start of this node ' +
    'unless GP_DATADIR persists, so keep that directory on a volume'
  )
}

/** @param days - in ascending order, and not empty */
export function describeVoidDays(days: readonly DayNumber[], network: string): string {
  const [first, last] = [days.at(0), days.at(-1)].map((day) => formatDay(day as DayNumber, network))
  const period = first === last ? first : `${formatCount(days.length, 'day')} from ${first} to ${last}`
  return (
    `the signed history leaves out ${period}, because a later day was signed while those records were missing or ignored. They ` +
    'are void, so only the signatures of each price prove it. See "If signed days are void" in docs/repairs.md'
  )
}
