// Saves memory by dropping the lists of days that come with old day records, and rebuilds such a list when it is needed.
//
// Each record contains a hash of earlier records, its *ancestors* (see known-records.ts), and comes with `historyDays`,
// the list of their days. Keeping every list would take space that grows with the square of the network's age. But an
// old record's list is nearly always the beginning of the newest record's list, so it can be *inferred* from that one.
//
// Storing each list as ranges of days wouldn't help a network that often misses a day.
//
// An inferred list is checked against the signed hash before it is signed again. If a record's own list can't be
// verified, for example because its ancestors were void and have been deleted, the record is written with the inferred
// list. That does no harm, because proofs use only the newest record's list.

import {
  ANCESTOR_DELAY_DAYS,
  type CompactDay,
  type DayNumber,
  type UnsignedDay,
} from '../../protocol/days/day-record.ts'

/** The records of this many days keep their lists. Until then, a record that was completed late can still change the history. */
export const DAYS_WITH_LISTS: number = 2 * ANCESTOR_DELAY_DAYS

/** Whether the day `earlier` is old enough to be an ancestor of the record for `day`. */
export function isOldEnoughForAncestor(earlier: DayNumber, day: DayNumber): boolean {
  return earlier <= day - ANCESTOR_DELAY_DAYS
}

/** Returns the distinct days in an unverified `historyDays` that are old enough to be the record's ancestors, oldest first. */
export function getPossibleAncestorDays({ record, historyDays = [] }: CompactDay): readonly DayNumber[] {
  const days = historyDays.filter((day) => isOldEnoughForAncestor(day, record.day))
  return [...new Set(days)].toSorted((a, b) => a - b)
}

/**
 * Rebuilds the `historyDays` of an earlier day's record from the list of the newest record. The result is wrong in rare
 * cases, for example if one of those days got its record only after the earlier record was signed.
 */
export function inferHistoryDays(day: DayNumber, newest: UnsignedDay | undefined): readonly DayNumber[] {
  return newest?.historyDays.filter((earlier) => isOldEnoughForAncestor(earlier, day)) ?? []
}

/** Whether a record has the list that {@link inferHistoryDays} returns for it. */
export function hasInferableHistoryDays({ record, historyDays }: CompactDay, newest: UnsignedDay | undefined): boolean {
  const inferred = inferHistoryDays(record.day, newest)
  return historyDays?.length === inferred.length && inferred.every((day, index) => day === historyDays[index])
}

/** Whether an old record still has a list that will never be needed, because it can be inferred or because the record is void. */
export function hasNeedlessHistoryDays(day: CompactDay, newest: UnsignedDay): boolean {
  const { record, historyDays } = day
  if (historyDays === undefined || record.day > newest.record.day - DAYS_WITH_LISTS) return false
  return hasInferableHistoryDays(day, newest) || !newest.historyDays.includes(record.day)
}

/** Replaces each record that has a needless list with a copy that doesn't. */
export function dropNeedlessHistoryDays(days: Map<DayNumber, CompactDay>, newest: UnsignedDay): void {
  for (const [dayNumber, day] of days) {
    if (hasNeedlessHistoryDays(day, newest)) days.set(dayNumber, { ...day, historyDays: undefined })
  }
}
