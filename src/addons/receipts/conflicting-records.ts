/** Compares the day records in several files, to detect signers that have rewritten their history. */
import type { DatedRecord } from '../../protocol/timestamps/verify-timestamps.ts'

/** A day's record, and where it was found. */
export interface FoundRecord extends DatedRecord {
  /** The name of the file, directory or database. */
  readonly place: string
  readonly network: string
}

/** Adds the place and the network to each record. The record inside a timestamp is listed too, since it may be a different one. */
export function locateRecords(records: readonly DatedRecord[], place: string, network: string): readonly FoundRecord[] {
  const found: FoundRecord[] = []
  for (const record of records) {
    const { stamped: recordInTimestamp } = record
    found.push({ place, network, ...record })
    if (recordInTimestamp !== undefined) found.push({ place, network, ...recordInTimestamp })
  }
  return found
}

/**
 * Finds the days that have more than one record. Honest signers sign only one record per day, so two different records prove
 * that the signers have signed two histories.
 *
 * @returns all records of each such day, oldest day first
 */
export function findConflictingRecords(found: readonly FoundRecord[]): readonly (readonly FoundRecord[])[] {
  const ascending = found.toSorted((a, b) => a.day - b.day)
  const recordsByDay = Map.groupBy(ascending, ({ network, day }) => `${network} ${day}`)
  return [...recordsByDay.values()].filter((records) => records.some(({ id }) => id !== records[0]?.id))
}
