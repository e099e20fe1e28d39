/**
 * The file format of signed days. A day's files never change and carry their own proof, so any web server can host them as an
 * archive. Nodes serve the same files at the same paths, so a client doesn't need to know which of the two it is reading from.
 */
import * as v from 'valibot'
import { InvalidDataError } from '../../lib/errors.ts'
import { isObject } from '../../lib/json.ts'
import { formatUtcTime, parseIsoTime } from '../../lib/text.ts'
import { DAY_MS } from '../../lib/time.ts'
import { isHash } from '../hex.ts'
import { NetworkNameSchema, PairSchema, getJsonFields } from '../json-schemas.ts'
import { isSimulatedNetwork } from '../network.ts'
import { isNonNegativeInteger, listSignatures } from '../statement.ts'
import { parseDayRecord } from './day-json.ts'
import type { SignedRecord } from './day-proof.ts'
import { type DayNumber, type DayRecordId, type CompactSignedDay, computeRecordsRoot } from './day-record.ts'
import type { ListedDay } from './verify-day.ts'

/** The path of the {@link DayIndex}. */
export const DAY_INDEX_PATH = 'v1/days/index.json'
/** Contains one directory per pair, with one {@link DayFile} per day. */
export const DAYS_DIRECTORY = 'v1/days'
/** The path of the list of signed network versions. */
export const VERSIONS_PATH = 'v1/network/versions'

/** The prices of one pair on one day, with the day's record. The {@link DayIndex} proves that the record was signed. */
export type DayFile = Pick<ListedDay, 'record' | 'pairPath' | 'rounds'>

/** Lists all signed days of a network, together with the signatures that prove them. */
export interface DayIndex {
  readonly network: string
  readonly intervalMs: number
  /** Every pair that the network supported on any of the days, in ascending order. */
  readonly pairs: readonly string[]
  /** The newest record, followed by the records that are not in its `history`, newest first. */
  readonly signed: readonly SignedRecord[]
  /** The id of every record, keyed by day number. Each record is either listed in `signed`, or in the newest record's `history`. */
  readonly days: Readonly<Record<string, DayRecordId>>
}

/** Returns the path of a {@link DayFile}. */
export function getDayFilePath(pair: string, day: DayNumber, network: string): string {
  return `v1/days/${pair}/${formatDayName(day, network)}.json`
}

/** Returns the name of a day in file paths. It is the date, or the day number in a simulated network, whose days are short. */
export function formatDayName(day: DayNumber, network: string): string {
  return isSimulatedNetwork(network) ? String(day) : formatUtcTime(day * DAY_MS).slice(0, 10)
}

/** The inverse of {@link formatDayName}. Returns undefined for any name that it would not produce. */
export function parseDayName(name: string, network: string): DayNumber | undefined {
  const midnightMs = parseIsoTime(`${name}T00:00:00.000Z`) ?? Number.NaN
  const day = (isSimulatedNetwork(network) ? Number(name) : midnightMs / DAY_MS) as DayNumber
  const isCanonicalName = isNonNegativeInteger(day) && formatDayName(day, network) === name
  return isCanonicalName ? day : undefined
}

/** Writes the fields in a fixed order, so that every node produces the same bytes for the same file. */
export function serializeDayFile({ record, pairPath, rounds }: DayFile): string {
  return JSON.stringify({ record, pairPath, rounds })
}

/** Writes the fields in a fixed order, so that every node produces the same bytes for the same index. */
export function serializeDayIndex({ network, intervalMs, pairs, signed, days }: DayIndex): string {
  return JSON.stringify({ network, intervalMs, pairs, signed, days })
}

/**
 * Creates the index of the given days.
 *
 * @returns undefined if there are no days, or if one of the days in the newest record's `history` is missing
 */
export function createDayIndex(
  days: readonly CompactSignedDay[],
  { network, intervalMs, pairs }: Pick<DayIndex, 'network' | 'intervalMs' | 'pairs'>,
): DayIndex | undefined {
  const newestFirst = days.toSorted((a, b) => b.record.day - a.record.day)
  const [newest] = newestFirst
  if (newest === undefined) return undefined

  const historyDays = new Set(newest.historyDays)
  const nonAncestorDays = newestFirst.filter(({ record }) => !historyDays.has(record.day))
  const index: DayIndex = {
    network,
    intervalMs,
    pairs: [...new Set(pairs)].toSorted(),
    signed: nonAncestorDays.map(({ record, signatures }) => ({ record, signatures: listSignatures(signatures) })),
    days: Object.fromEntries(newestFirst.toReversed().map(({ id, record }) => [record.day, id])),
  }

  const hasAllAncestors = newest.record.history === computeRecordsRoot(getAncestorIds(index))
  return hasAllAncestors ? index : undefined
}

/** Returns all days in an index, in ascending order. */
export function getIndexDays({ days }: Pick<DayIndex, 'days'>): readonly DayNumber[] {
  return Object.keys(days).map(Number) as DayNumber[]
}

/** Returns the ids of the records that make up the newest record's `history`. */
export function getAncestorIds(index: Pick<DayIndex, 'signed' | 'days'>): readonly DayRecordId[] {
  return Object.values(getAncestorsByDay(index))
}

/** Like {@link getAncestorIds}, but keyed by day number. */
export function getAncestorsByDay({ signed, days }: Pick<DayIndex, 'signed' | 'days'>): DayIndex['days'] {
  const nonAncestorDays = new Set(signed.map(({ record }) => String(record.day)))
  return Object.fromEntries(Object.entries(days).filter(([day]) => !nonAncestorDays.has(day)))
}

const DayIndexSchema = v.object({
  network: NetworkNameSchema,
  intervalMs: v.pipe(v.number(), v.safeInteger(), v.minValue(1)),
  pairs: v.array(PairSchema),
  signed: v.pipe(v.array(v.unknown()), v.nonEmpty()),
  // `v.record` would silently drop keys such as `constructor` instead of rejecting them.
  days: v.custom<DayIndex['days']>(isRecordIdsByDay),
})

function isRecordIdsByDay(json: unknown): boolean {
  return isObject(json) && Object.entries(json).every(([day, id]) => /^\d{1,9}$/.test(day) && isHash(id))
}

/**
 * Parses an untrusted index and drops unknown fields. It does not verify the signatures.
 *
 * @param expectedNetwork - the network that the records must belong to. By default, the index's own `network` field is used.
 * @throws {InvalidDataError} if the index is malformed
 */
export function parseDayIndex(json: unknown, expectedNetwork?: string): DayIndex {
  const fields = getJsonFields(json)
  const result = v.safeParse(DayIndexSchema, { ...fields, network: expectedNetwork ?? fields['network'] })
  if (!result.success) throw new InvalidDataError('it is not a valid index of signed days')

  const { network, intervalMs, pairs, signed, days } = result.output
  const signedRecords = signed.map((entry): SignedRecord => {
    const { record, signatures } = getJsonFields(entry)
    return { record: parseDayRecord(record, network), signatures: (signatures ?? []) as SignedRecord['signatures'] }
  })
  return {
    network,
    intervalMs,
    pairs: [...new Set(pairs)].toSorted(),
    signed: signedRecords.toSorted((a, b) => b.record.day - a.record.day),
    days,
  }
}
