import { unwrap } from '../lib/result.ts'
import { type Json, decodeObject, readObjects } from '../lib/json.ts'
import type { Address } from '../protocol/address.ts'
import {
  DAYS_LIMIT,
  type StoredDay,
  readDayNumbers,
  readRecord,
  readSignedDay,
  readStoredDay,
  signedDayJson,
} from '../protocol/days/day-json.ts'
import {
  type DayNumber,
  type DayRecord,
  type SignedDay,
  announcementData,
  confirmationData,
  signersOf,
} from '../protocol/days/day-record.ts'
import { isHash, toHex } from '../protocol/hex.ts'
import { type ConstantsByRound, PAIRS_LIMIT } from '../protocol/network.ts'
import type { Curve } from '../protocol/signature.ts'
import { isCount } from '../protocol/statement.ts'
import { readSignature } from '../protocol/members/version-json.ts'
import type { Announcement, EarlierRecords } from './day-agreement.ts'

export const DAYS_PROTOCOL = {
  name: '/gossip-price/days/1',
  requestLimit: 33_554_432,
  responseLimit: 33_554_432,
} as const

/** Complete records in a message: each has about 40 kB for four signers and a pair. */
export const RECORDS_LIMIT = 8
/** Announcements, or incomplete records, in a message: 64 signers can announce 32 records for each of 7 days. */
const ITEMS_LIMIT = 64 * 32 * 7
/** The members of a network can change its pairs during a day. */
const CLOSES_LIMIT = 4 * PAIRS_LIMIT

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
export type SentDays = Omit<DaysMessage, 'complete' | 'earlier'> & {
  readonly complete: readonly Json[]
  readonly earlier: readonly DayRecord[]
}

/** JSON, as for versions of the network: it is rare, and Postgres has the records in the same form. */
export function encodeDays({ announcements, confirmations, incomplete, ...message }: SentDays): Uint8Array {
  const json = {
    ...message,
    announcements: announcements.map(announcementJson),
    confirmations: confirmations.map(announcementJson),
    incomplete: incomplete.map(signedDayJson),
  }
  return new TextEncoder().encode(JSON.stringify(json))
}

function announcementJson({ day, id, signer, signature }: Announcement): Json {
  return { day, id, signer, signature: toHex(signature) }
}

/** What a node can use of the messages of its peers. */
interface WantedDays {
  readonly constants: ConstantsByRound
  /** Days whose record can still be agreed on. */
  readonly open: ReadonlySet<unknown>
  /** Whether the complete record of a day is not here yet. */
  readonly lacks: (day: DayNumber) => boolean
  /** Whether somebody is a signer today. */
  readonly isPresent: (signer: Address) => boolean
}

/**
 * Reads a message, and verifies what this node can use of it. Anybody can make any number of valid signatures, so only those of
 * signers are verified.
 *
 * @throws when anything that is read is malformed or invalid
 */
export function decodeDays(curve: Curve, bytes: Uint8Array, wanted: WantedDays): DaysMessage {
  const json = decodeObject(bytes)
  const { constants, open, lacks, isPresent } = wanted
  const { network } = constants
  if (json['network'] !== network) throw new Error('it is about another network')
  const bySigners = (item: Json): Json & { readonly signatures: readonly Json[] } => {
    const { has } = signersOf(dayOf(item), constants)
    const signatures = readObjects(item['signatures'], ITEMS_LIMIT).filter(({ signer }) => has(signer as Address))
    return { ...item, signatures: [...new Map(signatures.map((each) => [each['signer'], each])).values()] }
  }
  const readAnnouncement = (item: Json, dataOf: typeof announcementData): Announcement => {
    const { day, id } = item as unknown as Announcement
    if (!isCount(day) || !isHash(id)) throw new Error('an announcement is malformed')
    return { day, id, ...unwrap(readSignature(curve, dataOf(network, day, id).digest, item)) }
  }
  // Whoever does not know a change of the members yet may take a complete record for an incomplete one, and gets it again.
  const complete = readObjects(json['complete'], RECORDS_LIMIT)
    .filter((item) => lacks(dayOf(item)))
    .map(bySigners)
    .filter((item) => item.signatures.length >= signersOf(dayOf(item), constants).needed)
  const announcements = readObjects(json['announcements'], ITEMS_LIMIT).filter(
    ({ day, signer }) => open.has(day) && signersOf(day as DayNumber, constants).has(signer as Address),
  )
  const confirmations = readObjects(json['confirmations'] ?? [], ITEMS_LIMIT).filter(({ signer }) =>
    isPresent(signer as Address),
  )
  const incomplete = readObjects(json['incomplete'], ITEMS_LIMIT).filter((item) => open.has(dayOf(item)))
  const earlier = complete.length === 0 ? [] : readObjects(json['earlier'] ?? [], DAYS_LIMIT)
  const records = [...earlier, ...complete.map(({ record }) => record)].map((record) => readRecord(record, network))
  return {
    network,
    has: readDayNumbers(json['has']),
    needs: readDayNumbers(json['needs']),
    complete: complete.map((item) => readStoredDay(curve, item, network)),
    earlier: new Map(records.map((record) => [record.day, record])),
    announcements: announcements.map((item) => readAnnouncement(item, announcementData)),
    confirmations: confirmations.map((item) => readAnnouncement(item, confirmationData)),
    incomplete: incomplete.map(bySigners).map((item) => {
      const day = readSignedDay(curve, item, network)
      // It is passed on to all peers.
      if (day.record.closes.length > CLOSES_LIMIT) throw new Error('a record has too many pairs')
      return day
    }),
  }
}

/** @throws when the record of a day has no number */
function dayOf({ record }: Json): DayNumber {
  const { day } = (record ?? {}) as DayRecord
  if (!isCount(day)) throw new Error('the record of a day is malformed')
  return day
}
