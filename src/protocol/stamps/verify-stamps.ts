import { counted, encodeUtf8, enumerated, parseJson } from '../../lib/text.ts'
import { type DayStamp, type StampProof, pathRoot, readSignedRecord } from '../days/day-proof.ts'
import {
  type DayNumber,
  type DayRecord,
  type DayRecordId,
  type DayRules,
  dayText,
  hashOfRecord,
  recordId,
  signersOf,
  startOfDay,
} from '../days/day-record.ts'
import { fromBase64 } from '../hex.ts'
import { recoverAddress } from '../recover-address.ts'
import { type StampTrust, type TimeStamp, UnknownAuthorityError, readTimeStamp } from './time-stamp.ts'

/** Commands and pages judge time-stamps by this code. A price is valid whatever its stamp is. */

/** The record of a day that counts for a reader, with what a file or table has as its stamp: nothing of that is trusted. */
export interface RecordToDate {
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
  readonly stamp?: TimeStamp | undefined
  /** Whether that was made more than {@link LATE_DAYS} after the day. */
  readonly isLate?: boolean
  /** Why its stamp does not count; undefined if it does, or there is none. */
  readonly fault?: RangeError | undefined
  /** The record that was stamped, if enough signers have signed it: the same, a later one, or that of another past. */
  readonly stamped?: DatedRecord
}

/** Others have signed a stamped record than those whom the reader knows. */
class UnknownSignersError extends RangeError {}

/** A day without a stamp of its own is covered by that of the eighth day after it. */
const LATE_DAYS = 10

/** Verifies the stamps of some records, each of them once. */
export async function dateRecords(
  records: Iterable<RecordToDate>,
  rules: DayRules,
  trust: StampTrust,
): Promise<readonly DatedRecord[]> {
  const read = new Map<string, Promise<StampedRecord>>()
  const date = async ({ day, id, stamp: json }: RecordToDate): Promise<DatedRecord> => {
    const own = { day, id, name: dayText(day, rules.network) }
    if (json === undefined || json === null) return own
    const { text, token, historyPath } = json as StampProof
    let stamped: StampedRecord | undefined
    try {
      if (typeof text !== 'string' || typeof token !== 'string') throw new RangeError('it is malformed')
      const reading = read.get(token + text) ?? readStamp({ text, token }, rules, trust)
      read.set(token + text, reading)
      stamped = await reading
      if (id !== stamped.id && pathRoot(hashOfRecord(id), historyPath) !== stamped.history) {
        throw new RangeError('it is of another record')
      }
      const { stamp, fault } = stamped
      const isLate = stamp !== undefined && stamp.timeMs > startOfDay(day + 1 + LATE_DAYS, rules)
      return { ...own, stamp, isLate, fault, stamped }
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      return { ...own, fault: error, ...(stamped && { stamped }) }
    }
  }
  const dated: DatedRecord[] = []
  // One at a time, so that pages stay usable.
  for (const record of new Map(Array.from(records, (each) => [each.id, each])).values()) dated.push(await date(record))
  return dated.toSorted((a, b) => a.day - b.day)
}

type StampedRecord = DatedRecord & Pick<DayRecord, 'history'>

/**
 * Reads the record in a stamp. Its signatures must have been stamped with it: otherwise one signer could have records stamped
 * now, which the others sign later.
 *
 * @throws {RangeError} when it does not have them
 */
export async function readStamp({ text, token }: DayStamp, rules: DayRules, trust: StampTrust): Promise<StampedRecord> {
  const { record, signers } = readSignedRecord({ recover: recoverAddress }, parseJson(text), rules.network)
  const { day, history } = record
  const { has, needed } = signersOf(day, rules)
  const { length } = [...signers].filter(has)
  if (length < needed) {
    const fault = `${length} of the signers had signed the stamped record, not ${needed}`
    if (signers.size === length) throw new RangeError(fault)
    throw new UnknownSignersError(`${fault}: its other signers are not known here, and can have left since`)
  }
  const found = { day, name: dayText(day, rules.network), id: recordId(record), history }
  try {
    const stamp = await readTimeStamp(fromBase64(token), encodeUtf8(text), trust)
    if (stamp.timeMs < startOfDay(day + 1, rules)) throw new RangeError('its time is before the end of its day')
    return { ...found, stamp }
  } catch (error) {
    if (error instanceof RangeError) return { ...found, fault: error }
    throw error
  }
}

/** Whether a stamp counts for nobody, whichever signers and authorities they know. */
export function isDamaged(fault: RangeError | undefined): boolean {
  return fault !== undefined && !(fault instanceof UnknownAuthorityError || fault instanceof UnknownSignersError)
}

/** Whether the token of a stamp is of its text. */
export async function isIntactStamp({ text, token }: DayStamp, trust: StampTrust): Promise<boolean> {
  return readTimeStamp(fromBase64(token), encodeUtf8(text), trust).then(
    () => true,
    (error: RangeError) => !isDamaged(error),
  )
}

/** How a text speaks of days and times. */
export interface StampWords {
  /** What existed: "the record" for commands, "the prices" for people who do not know records. */
  readonly one: string
  readonly several: string
  /** Writes a time in UTC. */
  readonly timeText: (ms: number) => string
}

/**
 * Says since when prices are certain, which are not, and why stamps do not count, a phrase each.
 *
 * @param records - those of all prices; none if their days are not signed
 */
export function describeStamps(
  records: readonly DatedRecord[],
  { one, several, timeText }: StampWords,
): { readonly texts: readonly string[]; readonly faults: readonly string[] } {
  const stamps = records.flatMap(({ stamp }) => stamp ?? [])
  const open = records.filter(({ stamp, isLate }) => stamp === undefined || isLate === true)
  const texts: string[] = []
  if (stamps.length > 0) {
    const time = timeText(Math.max(...stamps.map(({ timeMs }) => timeMs)))
    const authorities = enumerated([...new Set(stamps.map(({ authority }) => authority))])
    const each = open.length === 0 ? ', each within ten days after its day' : ''
    texts.push(
      records.length === 1
        ? `${one} of the day existed on ${time}, by a time-stamp of ${authorities}`
        : `${several} of ${counted(stamps.length, 'day')} existed on ${time} or earlier${each}, by time-stamps of ${authorities}`,
    )
  }
  if (open.length > 0 || records.length === 0) {
    const late = open.some(({ isLate }) => isLate === true) ? ' from the ten days after the day' : ''
    const what = ['it', one][records.length] ?? `${several} of ${counted(open.length, 'day')}`
    const names = open.length < records.length ? `: ${enumerated(open.map(({ name }) => name))}` : ''
    texts.push(
      `without an independent time-stamp${late}, all signers together could have written ${what} later${names}`,
    )
  }
  const faults = new Set(records.flatMap(({ fault }) => fault?.message ?? []))
  return { texts, faults: Array.from(faults, (fault) => `a time-stamp does not count: ${fault}`) }
}
