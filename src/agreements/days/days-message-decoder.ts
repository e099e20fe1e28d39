// A message about days can have 32 MiB, and parsing it whole would take a second and hundreds of megabytes. So it is parsed one list
// item at a time, other tasks run in between, and only what the node needs stays in memory.

import * as v from 'valibot'
import { InvalidDataError } from '../../lib/errors.ts'
import { type JsonObject, decodeJson, decodeJsonObject, parseObjectArray } from '../../lib/json.ts'
import { unwrap } from '../../lib/result.ts'
import { isJsonNull, splitJsonArray, splitJsonObject } from '../../lib/split-json.ts'
import { encodeUtf8 } from '../../lib/text.ts'
import type { YieldIfDue } from '../../lib/time-slices.ts'
import type { Address } from '../../protocol/address.ts'
import {
  MAX_ANCESTORS,
  type StoredDay,
  assertPricesRoot,
  parseDayNumbers,
  parseDayRecord,
  parseRoundContent,
  parseSignedDay,
} from '../../protocol/days/day-json.ts'
import {
  type DayNumber,
  type DayRecord,
  type DayRecordId,
  type RoundContent,
  type SignedDay,
  computePricesRootInSlices,
  computeRecordId,
  getAnnouncementDataToSign,
  getConfirmationDataToSign,
  getDaySigners,
  getEndorsementDataToSign,
} from '../../protocol/days/day-record.ts'
import { isHash } from '../../protocol/hex.ts'
import { parseAndVerifySignature } from '../../protocol/members/version-json.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import type { Curve } from '../../protocol/signature.ts'
import { isNonNegativeInteger } from '../../protocol/statement.ts'
import type { Announcement } from './day-agreement.ts'
import type { EarlierRecords } from './known-records.ts'
import type { DaysMessage } from './days-message.ts'
import {
  MAX_CLOSES,
  MAX_LIST_ITEMS,
  MAX_RECORDS_PER_MESSAGE,
  PIECE_LIMITS,
  getMaxAncestors,
  getMaxRounds,
} from './days-message-limits.ts'
import { getPossibleAncestorDays } from './history-days.ts'

/**
 * How many items of one signer in a list are verified. The others are skipped. An honest signer makes at most 32 announcements for each of
 * 16 days, and a message has its signature on the records of at most 112 days.
 */
export const MAX_VERIFIED_PER_SIGNER = { announcements: 512, records: 128 }

/** The unparsed JSON of a list, or undefined if its field is missing. */
type JsonList = Uint8Array | undefined

/** Describes which items the receiving node needs. The decoder skips all other items in a message. */
export interface DaysMessageContext {
  readonly curve: Curve
  readonly yieldIfDue: YieldIfDue
  readonly settings: SettingsByRound
  /** The days for which the node accepts announcements and signatures. */
  readonly acceptedDays: ReadonlySet<unknown>
  /** Whether the node is missing the complete record of a day. */
  readonly isMissing: (day: DayNumber) => boolean
  readonly isCurrentSigner: (signer: Address) => boolean
}

const DayNumberSchema = v.custom<DayNumber>(isNonNegativeInteger)
/** Announcements, endorsements and confirmations have the same fields. Their `signer` and `signature` are checked during verification. */
const AnnouncementSchema = v.object({ day: DayNumberSchema, id: v.custom<DayRecordId>(isHash) })
/** The part of a signed day that is needed to decide whether to parse the rest. */
const DayHeaderSchema = v.object({ record: v.object({ day: DayNumberSchema }) })
const ClosesSchema = v.object({ record: v.object({ closes: v.custom<readonly unknown[]>(Array.isArray) }) })

/**
 * Decodes a message, and verifies the items that this node needs. Signatures from non-signers are skipped without verification,
 * because anybody can create any number of valid ones.
 *
 * @throws if a needed item is malformed or has an invalid signature, or if a day's rounds don't match its record
 */
export async function decodeDaysMessage(bytes: Uint8Array, context: DaysMessageContext): Promise<DaysMessage> {
  const { settings, acceptedDays, isCurrentSigner, yieldIfDue } = context
  const { network } = settings
  await yieldIfDue()
  const fields = splitJsonObject(bytes)
  await yieldIfDue()
  const decodeField = (name: string): unknown => decodeJson(fields.get(name), PIECE_LIMITS)
  if (decodeField('network') !== network) throw new InvalidDataError('the message is for a different network')

  const isFromSignerOfAcceptedDay = ({ day, signer }: JsonObject): boolean =>
    acceptedDays.has(day) && getDaySigners(day as DayNumber, settings).isSigner(signer as Address)
  const complete = await decodeCompleteDays(fields.get('complete'), context)
  return {
    network,
    has: parseDayNumbers(decodeField('has')),
    needs: parseDayNumbers(decodeField('needs')),
    complete,
    earlier: await decodeEarlierRecords(defaultToEmpty(fields.get('earlier')), complete, context),
    announcements: await decodeAnnouncements(fields.get('announcements'), context, {
      isNeeded: isFromSignerOfAcceptedDay,
      getDataToSign: getAnnouncementDataToSign,
    }),
    endorsements: await decodeAnnouncements(defaultToEmpty(fields.get('endorsements')), context, {
      isNeeded: isFromSignerOfAcceptedDay,
      getDataToSign: getEndorsementDataToSign,
    }),
    confirmations: await decodeAnnouncements(defaultToEmpty(fields.get('confirmations')), context, {
      isNeeded: ({ signer }) => isCurrentSigner(signer as Address),
      getDataToSign: getConfirmationDataToSign,
    }),
    incomplete: await decodeIncompleteDays(fields.get('incomplete'), context),
  }
}

/** Other implementations may omit an empty list, and Go encodes one as null. */
function defaultToEmpty(list: JsonList): Uint8Array {
  return list === undefined || isJsonNull(list) ? encodeUtf8('[]') : list
}

/** The rounds, which are most of a message, are parsed only for a missing day whose record has enough valid signatures. */
async function decodeCompleteDays(list: JsonList, context: DaysMessageContext): Promise<readonly StoredDay[]> {
  const { settings, isMissing, yieldIfDue } = context
  const days: StoredDay[] = []
  for (const item of splitJsonArray(list, MAX_RECORDS_PER_MESSAGE)) {
    await yieldIfDue()
    const fields = splitJsonObject(item)
    const json = {
      record: decodeJson(fields.get('record'), PIECE_LIMITS),
      historyDays: decodeJson(fields.get('historyDays'), PIECE_LIMITS),
      signatures: decodeJson(fields.get('signatures'), PIECE_LIMITS),
    }
    await yieldIfDue()
    const dayNumber = parseDayNumber(json)
    if (!isMissing(dayNumber)) continue

    // Skip a record with too few signatures instead of failing, because this node may not know yet that its signers are members.
    // Peers send the record again later.
    const signed = keepSignaturesOfSigners(json, settings)
    if (signed.signatures.length < getDaySigners(dayNumber, settings).requiredSignatures) continue

    const day = verifySignedDay(signed, context)
    days.push({ ...day, rounds: await decodeRounds(fields.get('rounds'), day.record, context) })
  }
  return days
}

/** Anybody can attach invented rounds to a signed record. So the rounds are parsed once to verify them, and again to keep them. */
async function decodeRounds(
  list: JsonList,
  record: DayRecord,
  { settings, yieldIfDue }: DaysMessageContext,
): Promise<readonly RoundContent[]> {
  function* parseRounds(): Generator<RoundContent> {
    for (const item of splitJsonArray(list, getMaxRounds(settings, record))) {
      yield parseRoundContent(decodeJson(item, PIECE_LIMITS))
    }
  }

  const [firstRound] = parseRounds()
  if (firstRound === undefined) throw new InvalidDataError(`day ${record.day} has no rounds`)
  assertPricesRoot(record, await computePricesRootInSlices(parseRounds(), yieldIfDue))

  const rounds: RoundContent[] = []
  for (const round of parseRounds()) {
    rounds.push(round)
    await yieldIfDue()
  }
  // The signed root doesn't depend on the order of the rounds, so they are put into the order in which nodes compute them.
  return rounds.toSorted((a, b) => a.round - b.round || (a.pair < b.pair ? -1 : 1))
}

/** Returns the records with which the ancestors of the complete records can be verified, including those records themselves. */
async function decodeEarlierRecords(
  list: JsonList,
  complete: readonly SignedDay[],
  { settings, yieldIfDue }: DaysMessageContext,
): Promise<EarlierRecords> {
  const records = new Map<DayNumber, DayRecord>()
  if (complete.length === 0) return records

  const ancestorDays = new Set(complete.flatMap(({ historyDays }) => historyDays))
  for (const item of splitJsonArray(list, MAX_ANCESTORS)) {
    await yieldIfDue()
    const record = parseDayRecord(decodeJson(item, PIECE_LIMITS), settings.network)
    if (!ancestorDays.has(record.day)) continue
    // This caches the id. The agreement would otherwise hash all of these records without a break.
    computeRecordId(record)
    records.set(record.day, record)
  }
  for (const { record } of complete) records.set(record.day, record)
  return records
}

/** What differs between announcements, endorsements and confirmations. */
interface AnnouncementKind {
  readonly isNeeded: (json: JsonObject) => boolean
  readonly getDataToSign: typeof getAnnouncementDataToSign
}

async function decodeAnnouncements(
  list: JsonList,
  { curve, settings, yieldIfDue }: DaysMessageContext,
  { isNeeded, getDataToSign }: AnnouncementKind,
): Promise<readonly Announcement[]> {
  const isWithinQuota = createSignerQuota(MAX_VERIFIED_PER_SIGNER.announcements)
  const announcements: Announcement[] = []
  for (const item of splitJsonArray(list, MAX_LIST_ITEMS)) {
    await yieldIfDue()
    const json = decodeJsonObject(item, PIECE_LIMITS)
    if (!isNeeded(json) || !isWithinQuota(json)) continue

    if (!v.is(AnnouncementSchema, json)) throw new InvalidDataError('an announcement is malformed')
    const { day, id } = json
    const { digest } = getDataToSign(settings.network, day, id)
    announcements.push({ day, id, ...unwrap(parseAndVerifySignature(curve, digest, json)) })
  }
  return announcements
}

async function decodeIncompleteDays(list: JsonList, context: DaysMessageContext): Promise<readonly SignedDay[]> {
  const { settings, acceptedDays, yieldIfDue } = context
  const isWithinQuota = createSignerQuota(MAX_VERIFIED_PER_SIGNER.records)
  const days: SignedDay[] = []
  for (const item of splitJsonArray(list, MAX_LIST_ITEMS)) {
    await yieldIfDue()
    const json = decodeJsonObject(item, PIECE_LIMITS)
    if (!acceptedDays.has(parseDayNumber(json))) continue

    const signed = keepSignaturesOfSigners(json, settings, isWithinQuota)
    if (signed.signatures.length > 0) days.push(verifySignedDay(signed, context))
  }
  return days
}

/** Nobody has signed `historyDays`, so only the newest days that can be the record's ancestors are kept. */
function verifySignedDay(json: JsonObject, { curve, settings }: DaysMessageContext): SignedDay {
  assertFewCloses(json)
  const day = parseSignedDay(curve, json, settings.network)
  return { ...day, historyDays: getPossibleAncestorDays(day).slice(-getMaxAncestors(settings, day.record.day)) }
}

/** A record is hashed before its signatures can be verified, and one signature is enough for this node to pass it on to all its peers. */
function assertFewCloses(signedDay: JsonObject): void {
  const hasTooMany = v.is(ClosesSchema, signedDay) && signedDay.record.closes.length > MAX_CLOSES
  if (hasTooMany) throw new InvalidDataError('a record has too many pairs')
}

/** Returns a filter that passes the first items of each signer. A signer can make any number, and anybody can repeat them. */
function createSignerQuota(limit: number): (item: JsonObject) => boolean {
  const counts = new Map<unknown, number>()
  return ({ signer }) => {
    const count = (counts.get(signer) ?? 0) + 1
    counts.set(signer, count)
    return count <= limit
  }
}

/** Drops the signatures of non-signers, and keeps at most one signature for each signer of that day. Nothing is verified yet. */
function keepSignaturesOfSigners(
  json: JsonObject,
  settings: SettingsByRound,
  isWithinQuota: (signature: JsonObject) => boolean = () => true,
): JsonObject & { readonly signatures: readonly JsonObject[] } {
  const { isSigner } = getDaySigners(parseDayNumber(json), settings)
  const bySigner = new Map<unknown, JsonObject>()
  for (const signature of parseObjectArray(json['signatures'], MAX_LIST_ITEMS)) {
    if (isSigner(signature['signer'] as Address)) bySigner.set(signature['signer'], signature)
  }
  return { ...json, signatures: [...bySigner.values()].filter(isWithinQuota) }
}

function parseDayNumber(signedDay: JsonObject): DayNumber {
  if (!v.is(DayHeaderSchema, signedDay)) throw new InvalidDataError('the record of a day is malformed')
  return signedDay.record.day
}
