import { mapInParallel } from '../../lib/async.ts'
import { groupBy } from '../../lib/group-by.ts'
import { tryParseJson } from '../../lib/text.ts'
import { type DayIndex, formatDayName, parseDayName, getHistoryByDay } from '../days/day-files.ts'
import type { DayTimestamp, ListedTimestamp, TimestampProof } from '../days/day-proof.ts'
import { type DayNumber, type DayRecordId, HISTORY_DELAY_DAYS, computeRecordsPath } from '../days/day-record.ts'
import { toBase64, toHex } from '../hex.ts'

/** Timestamps of signed records: where they are kept, and which one belongs to a day. Nothing here verifies them. */

/** The stamps of a network in a database, a node or an archive. */
export interface TimestampSource {
  /** Those whose own record is stamped, in ascending order. */
  listDays(): Promise<readonly DayNumber[]>
  read(day: DayNumber): Promise<DayTimestamp | undefined>
  /** The ids of the records that the newest one contains, by day. */
  readHistory(): Promise<DayIndex['days']>
}

/** The stamps of those of these days that have one. */
export async function findTimestamps(
  days: readonly DayNumber[],
  source: TimestampSource,
): Promise<ReadonlyMap<DayNumber, TimestampProof>> {
  const stamped = days.length === 0 ? [] : await source.listDays()
  const found = new Map<DayNumber, TimestampProof>()
  const daysByStamp = groupBy(days, (day) => stamped.find((by) => by === day || by >= day + HISTORY_DELAY_DAYS))
  const history = stamped.length === 0 || days.every((day) => stamped.includes(day)) ? {} : await source.readHistory()
  await mapInParallel([...daysByStamp], async ([by, covered]) => {
    const stamp = by === undefined ? undefined : await source.read(by)
    if (by === undefined || stamp === undefined) return
    let contained: readonly DayRecordId[] | undefined
    for (const day of covered) {
      const id = history[day]
      if (day === by) found.set(day, { ...stamp, historyPath: [] })
      else if (id !== undefined) {
        contained ??= Object.entries(history).flatMap(([each, own]) =>
          Number(each) + HISTORY_DELAY_DAYS <= by ? own : [],
        )
        found.set(day, { ...stamp, historyPath: computeRecordsPath(contained, id).map(toHex) })
      }
    }
  })
  return found
}

/** The member `stamps` of a file with several days; none without a stamp. */
export function toTimestampsField(proofs: ReadonlyMap<DayNumber, TimestampProof>): {
  readonly stamps?: readonly ListedTimestamp[]
} {
  const ascending = [...proofs].toSorted(([a], [b]) => a - b)
  const byToken = groupBy(ascending, ([, { token }]) => token)
  const stamps = Array.from(byToken, ([token, days]) => ({
    text: days[0]?.[1].text ?? '',
    token,
    days: days.map(([day, { historyPath }]) => ({ day, historyPath })),
  }))
  return stamps.length === 0 ? {} : { stamps }
}

/** The names of all stamped days, in ascending order. */
export const TIMESTAMP_LIST_PATH = 'v1/stamps.json'
/** Has the files of each stamp. Released versions refuse an archive that has them among its days. */
export const TIMESTAMPS_DIRECTORY = 'v1/stamps'

/** The files with the text and the token of a stamp, which `openssl ts -verify` reads. */
export function getTimestampPaths(
  day: DayNumber,
  network: string,
  directory = TIMESTAMPS_DIRECTORY,
): readonly [text: string, token: string] {
  const name = `${directory}/${formatDayName(day, network)}`
  return [`${name}.json`, `${name}.tsr`]
}

export function serializeTimestampList(days: readonly DayNumber[], network: string): string {
  return JSON.stringify(days.map((day) => formatDayName(day, network)))
}

/** Reads a file of a node or an archive; undefined if it has none. */
export type ReadFile = (path: string) => Promise<Uint8Array | undefined>

/** The stamp in some files; undefined if one is missing. */
export async function readTimestampFiles(read: ReadFile, files: readonly string[]): Promise<DayTimestamp | undefined> {
  const [text, token] = await Promise.all(files.map(read))
  return text && token && { text: new TextDecoder().decode(text), token: toBase64(token) }
}

/** Reads the timestamps of a node or an archive. Release 0.4 provides none. */
export function createFileTimestampSource(read: ReadFile, index: DayIndex): TimestampSource {
  const { network } = index
  return {
    async listDays() {
      // Some web servers answer with their start page for a file that they lack.
      const names = tryParseJson(new TextDecoder().decode(await read(TIMESTAMP_LIST_PATH)))
      return Array.isArray(names) ? names.flatMap((name) => parseDayName(String(name), network) ?? []) : []
    },
    read: (day) => readTimestampFiles(read, getTimestampPaths(day, network)),
    readHistory: async () => getHistoryByDay(index),
  }
}
