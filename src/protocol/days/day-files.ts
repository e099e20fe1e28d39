import { InvalidDataError } from '../../lib/errors.ts'
import { DAY_MS } from '../../lib/time.ts'
import { parseIsoTime, formatUtcTime } from '../../lib/text.ts'
import { isHash } from '../hex.ts'
import { isSimulatedNetwork } from '../network.ts'
import { isNonNegativeInteger, isValidName, isPair, listSignatures } from '../statement.ts'
import { parseDayRecord } from './day-json.ts'
import type { SignedRecord } from './day-proof.ts'
import { type DayNumber, type DayRecordId, type SignedDay, computeRecordsRoot } from './day-record.ts'
import type { ListedDay } from './verify-day.ts'

/**
 * Signed days as files. They never change, and prove themselves, so any web server can have them: an archive. Nodes have the
 * same files at the same addresses, and whoever reads one does not need to know which of the two it is.
 */

/** Which days there are, and what proves them: a {@link DayIndex}. */
export const DAY_INDEX_PATH = 'v1/days/index.json'
/** Has a directory with the files of each pair. */
export const DAYS_DIRECTORY = 'v1/days'
/** The signed versions of the network. */
export const VERSIONS_PATH = 'v1/network/versions'

/** The prices of a pair in a day: a {@link DayFile}. */
export function getDayFilePath(pair: string, day: DayNumber, network: string): string {
  return `v1/days/${pair}/${formatDayName(day, network)}.json`
}

/** The date of a day. Days of simulated prices are shorter, and have their number. */
export function formatDayName(day: DayNumber, network: string): string {
  return isSimulatedNetwork(network) ? String(day) : formatUtcTime(day * DAY_MS).slice(0, 10)
}

/** The day with this name; undefined if there is none. */
export function parseDayName(name: string, network: string): DayNumber | undefined {
  const timeMs = parseIsoTime(`${name}T00:00:00.000Z`) ?? Number.NaN
  const day = (isSimulatedNetwork(network) ? Number(name) : timeMs / DAY_MS) as DayNumber
  return isNonNegativeInteger(day) && formatDayName(day, network) === name ? day : undefined
}

/** What the record of a day says of a pair. The {@link DayIndex} proves the record. */
export type DayFile = Pick<ListedDay, 'record' | 'pairPath' | 'rounds'>

/** The text of a file: equal files have equal bytes, whoever wrote them. */
export function serializeDayFile({ record, pairPath, rounds }: DayFile): string {
  return JSON.stringify({ record, pairPath, rounds })
}

export interface DayIndex {
  readonly network: string
  readonly intervalMs: number
  /** In ascending order; a pair need not have been there on all days. */
  readonly pairs: readonly string[]
  /** The newest record, and those that its `history` does not contain, newest first. */
  readonly signed: readonly SignedRecord[]
  /** The ids of all records by day. Those that are not in `signed` are the `history` of the newest one. */
  readonly days: Readonly<Record<string, DayRecordId>>
}

/** @returns undefined if there is no signed day, or one is missing that the newest record contains */
export function createDayIndex(
  days: readonly SignedDay[],
  { network, intervalMs, pairs }: Pick<DayIndex, 'network' | 'intervalMs' | 'pairs'>,
): DayIndex | undefined {
  const newestFirst = days.toSorted((a, b) => b.record.day - a.record.day)
  const history = new Set(newestFirst[0]?.historyDays)
  const signed = newestFirst.filter(({ record }) => !history.has(record.day))
  const index: DayIndex = {
    network,
    intervalMs,
    pairs: [...new Set(pairs)].toSorted(),
    signed: signed.map(({ record, signatures }) => ({ record, signatures: listSignatures(signatures) })),
    days: Object.fromEntries(newestFirst.toReversed().map(({ id, record }) => [record.day, id])),
  }
  return newestFirst[0]?.record.history === computeRecordsRoot(getHistoryRecordIds(index)) ? index : undefined
}

/** The signed days, in ascending order. */
export function getIndexDays({ days }: Pick<DayIndex, 'days'>): readonly DayNumber[] {
  return Object.keys(days).map(Number) as DayNumber[]
}

/** The ids of the records that the newest one contains. */
export function getHistoryRecordIds(index: Pick<DayIndex, 'signed' | 'days'>): readonly DayRecordId[] {
  return Object.values(getHistoryByDay(index))
}

export function getHistoryByDay({ signed, days }: Pick<DayIndex, 'signed' | 'days'>): DayIndex['days'] {
  const own = new Set(signed.map(({ record }) => String(record.day)))
  return Object.fromEntries(Object.entries(days).filter(([day]) => !own.has(day)))
}

/** The text of an index: see {@link serializeDayFile}. */
export function serializeDayIndex({ network, intervalMs, pairs, signed, days }: DayIndex): string {
  return JSON.stringify({ network, intervalMs, pairs, signed, days })
}

/**
 * Reads an index without what else is in the JSON. Its signatures are not verified.
 *
 * @param network - whose records they must be. @default what the index says
 * @throws {InvalidDataError} when it is malformed
 */
export function parseDayIndex(json: unknown, network?: string): DayIndex {
  const { network: ownNetwork, intervalMs, pairs, signed, days } = (json ?? {}) as DayIndex
  const name = network ?? ownNetwork
  const isValid =
    isValidName(name) &&
    isNonNegativeInteger(intervalMs) &&
    intervalMs > 0 &&
    Array.isArray(pairs) &&
    pairs.every(isPair) &&
    Array.isArray(signed) &&
    signed.length > 0 &&
    typeof days === 'object' &&
    days !== null &&
    Object.entries(days).every(([day, id]) => /^\d{1,9}$/.test(day) && isHash(id))
  if (!isValid) throw new InvalidDataError('it is no list of signed days')
  const records = signed.map((each: SignedRecord | null) => {
    return { record: parseDayRecord(each?.record, name), signatures: each?.signatures ?? [] }
  })
  return {
    network: name,
    intervalMs,
    pairs: [...new Set<string>(pairs)].toSorted(),
    signed: records.toSorted((a, b) => b.record.day - a.record.day),
    days,
  }
}
