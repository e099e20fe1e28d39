import { inParallel } from '../../lib/async.ts'
import { groupBy } from '../../lib/group-by.ts'
import { parseJson } from '../../lib/text.ts'
import { type DayIndex, dayName, dayOfName, historyByDay } from '../days/day-files.ts'
import type { DayStamp, ListedStamp, StampProof } from '../days/day-proof.ts'
import { type DayNumber, type DayRecordId, HISTORY_DELAY, recordsPath } from '../days/day-record.ts'
import { toBase64, toHex } from '../hex.ts'

/** Timestamps of signed records: where they are kept, and which one belongs to a day. Nothing here verifies them. */

/** The stamps of a network in a database, a node or an archive. */
export interface StampSource {
  /** Those whose own record is stamped, in ascending order. */
  days(): Promise<readonly DayNumber[]>
  read(day: DayNumber): Promise<DayStamp | undefined>
  /** The ids of the records that the newest one contains, by day. */
  history(): Promise<DayIndex['days']>
}

/** The stamps of those of these days that have one. */
export async function findStamps(
  days: readonly DayNumber[],
  source: StampSource,
): Promise<ReadonlyMap<DayNumber, StampProof>> {
  const stamped = days.length === 0 ? [] : await source.days()
  const found = new Map<DayNumber, StampProof>()
  const daysByStamp = groupBy(days, (day) => stamped.find((by) => by === day || by >= day + HISTORY_DELAY))
  const history = stamped.length === 0 || days.every((day) => stamped.includes(day)) ? {} : await source.history()
  await inParallel([...daysByStamp], async ([by, covered]) => {
    const stamp = by === undefined ? undefined : await source.read(by)
    if (by === undefined || stamp === undefined) return
    let contained: readonly DayRecordId[] | undefined
    for (const day of covered) {
      const id = history[day]
      if (day === by) found.set(day, { ...stamp, historyPath: [] })
      else if (id !== undefined) {
        contained ??= Object.entries(history).flatMap(([each, own]) => (Number(each) + HISTORY_DELAY <= by ? own : []))
        found.set(day, { ...stamp, historyPath: recordsPath(contained, id).map(toHex) })
      }
    }
  })
  return found
}

/** The member `stamps` of a file with several days; none without a stamp. */
export function listStamps(proofs: ReadonlyMap<DayNumber, StampProof>): { readonly stamps?: readonly ListedStamp[] } {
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
export const STAMP_LIST = 'v1/stamps.json'
/** Has the files of each stamp. Released versions refuse an archive that has them among its days. */
export const STAMPS = 'v1/stamps'

/** The files with the text and the token of a stamp, which `openssl ts -verify` reads. */
export function stampFiles(
  day: DayNumber,
  network: string,
  directory = STAMPS,
): readonly [text: string, token: string] {
  const name = `${directory}/${dayName(day, network)}`
  return [`${name}.json`, `${name}.tsr`]
}

export function stampListText(days: readonly DayNumber[], network: string): string {
  return JSON.stringify(days.map((day) => dayName(day, network)))
}

/** Reads a file of a node or an archive; undefined if it has none. */
export type ReadFile = (path: string) => Promise<Uint8Array | undefined>

/** The stamp in some files; undefined if one is missing. */
export async function readStampFiles(read: ReadFile, files: readonly string[]): Promise<DayStamp | undefined> {
  const [text, token] = await Promise.all(files.map(read))
  return text && token && { text: new TextDecoder().decode(text), token: toBase64(token) }
}

/** Reads the timestamps of a node or an archive. Release 0.4 provides none. */
export function stampsInFiles(read: ReadFile, index: DayIndex): StampSource {
  const { network } = index
  return {
    async days() {
      // Some web servers answer with their start page for a file that they lack.
      const names = parseJson(new TextDecoder().decode(await read(STAMP_LIST)))
      return Array.isArray(names) ? names.flatMap((name) => dayOfName(String(name), network) ?? []) : []
    },
    read: (day) => readStampFiles(read, stampFiles(day, network)),
    history: async () => historyByDay(index),
  }
}
