import type { DatedRecord } from '../protocol/timestamps/verify-timestamps.ts'

/** The record of a day, and the file or directory in which it was found. */
export interface FoundRecord extends DatedRecord {
  readonly place: string
  readonly network: string
}

/** Lists a file's records, including the later ones that their timestamps cover. */
export function locateRecords(records: readonly DatedRecord[], place: string, network: string): readonly FoundRecord[] {
  const all = records.flatMap((record) => (record.stamped === undefined ? [record] : [record, record.stamped]))
  return all.map((record) => Object.assign({ place, network }, record))
}

/**
 * Honest signers sign only one record for each day, so two different ones prove that they have signed two histories.
 *
 * @returns everything that was found for each such day, in ascending order of days
 */
export function findConflictingRecords(found: readonly FoundRecord[]): readonly (readonly FoundRecord[])[] {
  const ascending = found.toSorted((a, b) => a.day - b.day)
  const days = Map.groupBy(ascending, ({ network, day }) => `${network} ${day}`)
  return [...days.values()].filter((records) => records.some(({ id }) => id !== records[0]?.id))
}
