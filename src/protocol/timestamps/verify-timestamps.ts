import { InvalidDataError, toInvalidDataError } from '../../lib/errors.ts'
import { memoize } from '../../lib/memoize.ts'
import { formatCount, encodeUtf8, formatList, tryParseJson } from '../../lib/text.ts'
import {
  type DayTimestamp,
  type RecordWithSigners,
  type TimestampProof,
  computeRootFromHexPath,
  parseSignedRecord,
} from '../days/day-proof.ts'
import {
  type DayNumber,
  type DayRecord,
  type DayRecordId,
  type DayRules,
  formatDay,
  hashRecordLeaf,
  computeRecordId,
  getDaySigners,
  getDayStartMs,
} from '../days/day-record.ts'
import { fromBase64 } from '../hex.ts'
import { recoverAddress } from '../recover-address.ts'
import type { Curve } from '../signature.ts'
import { UnverifiedStampError } from './timestamp-error.ts'
import { type TimestampTrust, type Timestamp, verifyTimestampResponse } from './timestamp.ts'

/** Commands and pages judge timestamps by this code. A price is valid whatever its stamp is. */

/** The record of a day that counts for a reader, with what a file or table has as its stamp: nothing of that is trusted. */
export interface UndatedRecord {
  readonly day: DayNumber
  readonly id: DayRecordId
  readonly stamp?: unknown
}

/** A record, and since when it is certain. */
export interface DatedRecord {
  readonly day: DayNumber
  /** The day in words. */
  readonly name: string
  readonly id: DayRecordId
  /** Undefined without one that counts. */
  readonly stamp?: Timestamp | undefined
  /** Whether that was made more than {@link MAX_TIMESTAMP_DELAY_DAYS} after the day. */
  readonly isLate?: boolean
  /** Why its stamp does not count; undefined if it does, or there is none. */
  readonly problem?: InvalidDataError | undefined
  /** The record that was stamped, if enough signers have signed it: the same, a later one, or that of another past. */
  readonly stamped?: DatedRecord | undefined
}

/** Too few of the reader's signers have signed a stamped record. Its day can have had other ones. */
class OtherSignersError extends UnverifiedStampError {}

/** A day without a stamp of its own is covered by that of the eighth day after it. */
const MAX_TIMESTAMP_DELAY_DAYS = 10

/** It verifies the signatures of each stamp once, whichever files have it, and whichever signers are trusted. */
export interface TimestampVerifierOptions extends TimestampTrust {
  /** @default that of pages, which takes seconds for a year */
  readonly curve?: Curve
  /** Lets a page respond between two stamps. */
  readonly yieldToEventLoop?: () => Promise<void>
}

/** Verifies the stamps of some records. @returns each record once, in ascending order */
export async function verifyRecordTimestamps(
  records: Iterable<UndatedRecord>,
  rules: DayRules,
  reader: TimestampVerifierOptions,
): Promise<readonly DatedRecord[]> {
  const dated: DatedRecord[] = []
  for (const record of new Map(Array.from(records, (each) => [each.id, each])).values()) {
    await reader.yieldToEventLoop?.()
    dated.push(await verifyRecordTimestamp(record, rules, reader))
  }
  return dated.toSorted((a, b) => a.day - b.day)
}

export async function verifyRecordTimestamp(
  { day, id, stamp: json }: UndatedRecord,
  rules: DayRules,
  reader: TimestampVerifierOptions,
): Promise<DatedRecord> {
  const own = { day, id, name: formatDay(day, rules.network) }
  if (json === undefined || json === null) return own
  let stamped: DatedRecord | undefined
  try {
    const found = await verifyDayTimestamp(json as DayTimestamp, rules, reader)
    if (found.isSigned) stamped = found
    if (
      id !== found.id &&
      computeRootFromHexPath(hashRecordLeaf(id), (json as TimestampProof).historyPath) !== found.history
    ) {
      throw new InvalidDataError('it is of another record')
    }
    const { stamp, problem: fault } = found
    const isLate = stamp !== undefined && stamp.timeMs > getDayStartMs(day + 1 + MAX_TIMESTAMP_DELAY_DAYS, rules)
    return { ...own, stamp, isLate, problem: fault, stamped }
  } catch (error) {
    return { ...own, problem: toInvalidDataError(error), stamped }
  }
}

/**
 * Reads the record in a stamp. Its signatures must have been stamped with it: otherwise one signer could have records stamped
 * now, which the others sign later.
 *
 * @throws {InvalidDataError} when it has no record
 */
export async function verifyDayTimestamp(
  dayStamp: DayTimestamp,
  rules: DayRules,
  reader: TimestampVerifierOptions,
): Promise<DatedRecord & Pick<DayRecord, 'history'> & { readonly isSigned: boolean }> {
  const [key, opened] = [JSON.stringify([rules.network, dayStamp.text, dayStamp.token]), openedBy(reader)]
  const opening = opened.get(key) ?? openStamp(dayStamp, rules.network, reader)
  opened.set(key, opening)
  const { record, signers, stamp } = await opening
  const { day, history } = record
  const { isSigner: has, requiredSignatures: needed } = getDaySigners(day, rules)
  const { length } = [...signers].filter(has)
  const found = {
    day,
    name: formatDay(day, rules.network),
    id: computeRecordId(record),
    history,
    isSigned: length >= needed,
  }
  if (!found.isSigned && !(stamp instanceof InvalidDataError && isCorruptTimestamp(stamp))) {
    const others =
      signers.size === length
        ? 'the others can have joined since'
        : 'its other signers are not known here, and can have left since'
    const fault = `${length} of the signers had signed the stamped record, not ${needed}: ${others}`
    return { ...found, problem: new OtherSignersError(fault) }
  }
  if (stamp instanceof InvalidDataError) return { ...found, problem: stamp }
  if (stamp.timeMs >= getDayStartMs(day + 1, rules)) return { ...found, stamp }
  return { ...found, problem: new InvalidDataError('its time is before the end of its day') }
}

const openedBy = /* @__PURE__ */ memoize(
  (_reader: TimestampVerifierOptions) => new Map<string, ReturnType<typeof openStamp>>(),
)

async function openStamp(
  { text, token }: DayTimestamp,
  network: string,
  { curve = { recover: recoverAddress }, ...trust }: TimestampVerifierOptions,
): Promise<RecordWithSigners & { readonly stamp: Timestamp | InvalidDataError }> {
  if (typeof text !== 'string' || typeof token !== 'string') throw new InvalidDataError('it is malformed')
  const signed = parseSignedRecord(curve, tryParseJson(text), network)
  return {
    ...signed,
    stamp: await verifyTimestampResponse(fromBase64(token), encodeUtf8(text), trust).catch(toInvalidDataError),
  }
}

/** Whether a timestamp is invalid for every reader, whichever signers, authorities and algorithms they accept. */
export function isCorruptTimestamp(fault: InvalidDataError | undefined): boolean {
  return fault !== undefined && !(fault instanceof UnverifiedStampError)
}

/** How a text speaks of days and times. */
interface TimestampWording {
  /** What existed: "the record" for commands, "the prices" for people who do not know records. */
  readonly singular: string
  readonly plural: string
  /** Writes a time in UTC. */
  readonly formatTime: (ms: number) => string
}

/**
 * Says since when prices are certain, which are not, and why stamps do not count, a phrase each.
 *
 * @param records - those of all prices; none if their days are not signed
 */
export function describeTimestamps(
  records: readonly DatedRecord[],
  { singular: one, plural: several, formatTime: timeText }: TimestampWording,
): { readonly texts: readonly string[]; readonly faults: readonly string[] } {
  const stamps = records.flatMap(({ stamp }) => stamp ?? [])
  const open = records.filter(({ stamp, isLate }) => stamp === undefined || isLate === true)
  const texts: string[] = []
  if (stamps.length > 0) {
    const time = timeText(Math.max(...stamps.map(({ timeMs }) => timeMs)))
    const authorities = formatList([...new Set(stamps.map(({ authority }) => authority))])
    const each = open.length === 0 ? ', each within ten days after its day' : ''
    texts.push(
      records.length === 1
        ? `${one} of the day existed on ${time}, according to a timestamp from ${authorities}`
        : `${several} of ${formatCount(stamps.length, 'day')} existed on ${time} or earlier${each}, according to timestamps from ${authorities}`,
    )
  }
  if (open.length > 0 || records.length === 0) {
    const late = open.some(({ isLate }) => isLate === true) ? ' from the ten days after the day' : ''
    const what = ['it', one][records.length] ?? `${several} of ${formatCount(open.length, 'day')}`
    const names = open.length < records.length ? `: ${formatList(open.map(({ name }) => name))}` : ''
    texts.push(`without an independent timestamp${late}, all signers together could have written ${what} later${names}`)
  }
  const faults = new Set(records.flatMap(({ problem: fault }) => fault?.message ?? []))
  return { texts, faults: Array.from(faults, (fault) => `a timestamp does not count: ${fault}`) }
}
