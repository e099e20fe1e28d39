import { unwrap } from '../lib/result.ts'
import { type JsonObject, decodeJsonObject, parseObjectArray } from '../lib/json.ts'
import type { Address } from '../protocol/address.ts'
import {
  MAX_HISTORY_DAYS,
  type StoredDay,
  parseDayNumbers,
  parseDayRecord,
  parseSignedDay,
  parseStoredDay,
  toSignedDayJson,
} from '../protocol/days/day-json.ts'
import {
  type DayNumber,
  type DayRecord,
  type SignedDay,
  getAnnouncementDataToSign,
  getConfirmationDataToSign,
  getDaySigners,
} from '../protocol/days/day-record.ts'
import { isHash, toHex } from '../protocol/hex.ts'
import { type ConstantsByRound, MAX_PAIRS } from '../protocol/network.ts'
import type { Curve } from '../protocol/signature.ts'
import { isNonNegativeInteger } from '../protocol/statement.ts'
import { parseAndVerifySignature } from '../protocol/members/version-json.ts'
import type { Announcement, EarlierRecords } from './day-agreement.ts'

export const DAYS_PROTOCOL = {
  name: '/gossip-price/days/1',
  requestLimit: 33_554_432,
  responseLimit: 33_554_432,
} as const

/** Complete records in a message: each has about 40 kB for four signers and a pair. */
export const MAX_RECORDS_PER_MESSAGE = 8
/** Announcements, or incomplete records, in a message: 64 signers can announce 32 records for each of 7 days. */
const ITEMS_LIMIT = 64 * 32 * 7
/** The members of a network can change its pairs during a day. */
const CLOSES_LIMIT = 4 * MAX_PAIRS

/** What two nodes tell each other of the days of their network. */
export interface DaysMessage {
  readonly network: string
  /** Recent days whose complete record the sender has. */
  readonly has: readonly DayNumber[]
  /** Earlier days whose record it needs. */
  readonly needs: readonly DayNumber[]
  /** Complete records that the receiver lacks. */
  readonly complete: readonly StoredDay[]
  /** Earlier records, which prove the `history` of the complete ones. Release 0.3 doesn't send this field. */
  readonly earlier: EarlierRecords
  readonly announcements: readonly Announcement[]
  /** Release 0.3 doesn't send this field. */
  readonly confirmations: readonly Announcement[]
  /** Records without enough signatures. */
  readonly incomplete: readonly SignedDay[]
}

/** Complete records are sent as they are in Postgres: the receiver verifies them. */
export type OutgoingDaysMessage = Omit<DaysMessage, 'complete' | 'earlier'> & {
  readonly complete: readonly JsonObject[]
  readonly earlier: readonly DayRecord[]
}

/** JSON, as for versions of the network: it is rare, and Postgres has the records in the same form. */
export function encodeDaysMessage({
  announcements,
  confirmations,
  incomplete,
  ...message
}: OutgoingDaysMessage): Uint8Array {
  const json = {
    ...message,
    announcements: announcements.map(announcementJson),
    confirmations: confirmations.map(announcementJson),
    incomplete: incomplete.map(toSignedDayJson),
  }
  return new TextEncoder().encode(JSON.stringify(json))
}

function announcementJson({ day, id, signer, signature }: Announcement): JsonObject {
  return { day, id, signer, signature: toHex(signature) }
}

/** What a node can use of the messages of its peers. */
interface DaysMessageContext {
  readonly constants: ConstantsByRound
  /** Days whose record can still be agreed on. */
  readonly openDays: ReadonlySet<unknown>
  /** Whether the complete record of a day is not here yet. */
  readonly isMissing: (day: DayNumber) => boolean
  /** Whether somebody is a signer today. */
  readonly isCurrentSigner: (signer: Address) => boolean
}

/**
 * Reads a message, and verifies what this node can use of it. Anybody can make any number of valid signatures, so only those of
 * signers are verified.
 *
 * @throws when anything that is read is malformed or invalid
 */
export function decodeDaysMessage(curve: Curve, bytes: Uint8Array, wanted: DaysMessageContext): DaysMessage {
  const json = decodeJsonObject(bytes)
  const { constants, openDays: open, isMissing: lacks, isCurrentSigner: isPresent } = wanted
  const { network } = constants
  if (json['network'] !== network) throw new Error('it is about another network')
  const bySigners = (item: JsonObject): JsonObject & { readonly signatures: readonly JsonObject[] } => {
    const { isSigner: has } = getDaySigners(dayOf(item), constants)
    const signatures = parseObjectArray(item['signatures'], ITEMS_LIMIT).filter(({ signer }) => has(signer as Address))
    return { ...item, signatures: [...new Map(signatures.map((each) => [each['signer'], each])).values()] }
  }
  const readAnnouncement = (item: JsonObject, dataOf: typeof getAnnouncementDataToSign): Announcement => {
    const { day, id } = item as unknown as Announcement
    if (!isNonNegativeInteger(day) || !isHash(id)) throw new Error('an announcement is malformed')
    return { day, id, ...unwrap(parseAndVerifySignature(curve, dataOf(network, day, id).digest, item)) }
  }
  // Whoever does not know a change of the members yet may take a complete record for an incomplete one, and gets it again.
  const complete = parseObjectArray(json['complete'], MAX_RECORDS_PER_MESSAGE)
    .filter((item) => lacks(dayOf(item)))
    .map(bySigners)
    .filter((item) => item.signatures.length >= getDaySigners(dayOf(item), constants).requiredSignatures)
  const announcements = parseObjectArray(json['announcements'], ITEMS_LIMIT).filter(
    ({ day, signer }) => open.has(day) && getDaySigners(day as DayNumber, constants).isSigner(signer as Address),
  )
  const confirmations = parseObjectArray(json['confirmations'] ?? [], ITEMS_LIMIT).filter(({ signer }) =>
    isPresent(signer as Address),
  )
  const incomplete = parseObjectArray(json['incomplete'], ITEMS_LIMIT).filter((item) => open.has(dayOf(item)))
  const earlier = complete.length === 0 ? [] : parseObjectArray(json['earlier'] ?? [], MAX_HISTORY_DAYS)
  const records = [...earlier, ...complete.map(({ record }) => record)].map((record) => parseDayRecord(record, network))
  return {
    network,
    has: parseDayNumbers(json['has']),
    needs: parseDayNumbers(json['needs']),
    complete: complete.map((item) => parseStoredDay(curve, item, network)),
    earlier: new Map(records.map((record) => [record.day, record])),
    announcements: announcements.map((item) => readAnnouncement(item, getAnnouncementDataToSign)),
    confirmations: confirmations.map((item) => readAnnouncement(item, getConfirmationDataToSign)),
    incomplete: incomplete.map(bySigners).map((item) => {
      const day = parseSignedDay(curve, item, network)
      // It is passed on to all peers.
      if (day.record.closes.length > CLOSES_LIMIT) throw new Error('a record has too many pairs')
      return day
    }),
  }
}

/** @throws when the record of a day has no number */
function dayOf({ record }: JsonObject): DayNumber {
  const { day } = (record ?? {}) as DayRecord
  if (!isNonNegativeInteger(day)) throw new Error('the record of a day is malformed')
  return day
}
