/** Converts signed days to and from the JSON that nodes exchange and store. All input to the parsers is untrusted. */
import * as v from 'valibot'
import { InvalidDataError } from '../../lib/errors.ts'
import { type JsonObject, isStringArray } from '../../lib/json.ts'
import { isErr } from '../../lib/result.ts'
import type { YieldIfDue } from '../../lib/time-slices.ts'
import type { Hex } from '../hex.ts'
import { HashSchema, PairSchema, RoundSchema, StatementIdSchema } from '../json-schemas.ts'
import { parseAndVerifySignatures } from '../members/version-json.ts'
import type { Curve } from '../signature.ts'
import { type StatementId, isNonNegativeInteger, listSignatures } from '../statement.ts'
import {
  type CompactSignedDay,
  type DayNumber,
  type DayRecord,
  type RoundContent,
  type SignedDay,
  computePricesRoot,
  computePricesRootInSlices,
  computeRecordId,
} from './day-record.ts'

/** The maximum number of a record's ancestors. That is 179 years, or 455 days in a simulated network with 10-second rounds. */
export const MAX_ANCESTORS = 65_536

/** A signed day together with the rounds from which its `prices` root was computed. */
export interface StoredDay extends SignedDay {
  readonly rounds: readonly RoundContent[]
}

const DayNumberSchema = v.custom<DayNumber>(isNonNegativeInteger)
export const DayNumbersSchema = v.pipe(v.array(DayNumberSchema), v.maxLength(MAX_ANCESTORS))

const DayRecordSchema = v.object({
  day: DayNumberSchema,
  prices: HashSchema,
  closes: v.array(StatementIdSchema),
  history: HashSchema,
})

const RoundContentSchema = v.object({
  pair: PairSchema,
  round: RoundSchema,
  // A day has many thousands of ids. Hashing a round rejects malformed ones, so they don't need to be checked twice.
  ids: v.custom<readonly StatementId[]>(isStringArray),
})

/** Without this option, valibot would collect an issue for each item of a long, malformed list from a peer. */
const STOP_AT_FIRST_ISSUE = { abortEarly: true }

export function toSignedDayJson({ record, historyDays, signatures }: SignedDay): JsonObject {
  return { record, historyDays, signatures: listSignatures(signatures) }
}

export function toStoredDayJson(day: StoredDay): JsonObject {
  return { ...toSignedDayJson(day), rounds: day.rounds }
}

/**
 * Parses a signed day and verifies each of its signatures. It does not check who the signers are, or how many.
 *
 * @throws {InvalidDataError} if the day is malformed or any signature is invalid
 */
export function parseSignedDay(curve: Curve, json: JsonObject, network: string): SignedDay {
  return { ...parseCompactSignedDay(curve, json, network), historyDays: parseDayNumbers(json['historyDays']) }
}

/**
 * Like {@link parseSignedDay}, but ignores `historyDays`.
 *
 * @throws {InvalidDataError} if the day is malformed or any signature is invalid
 */
export function parseCompactSignedDay(curve: Curve, json: JsonObject, network: string): CompactSignedDay {
  const record = parseDayRecord(json['record'], network)
  const id = computeRecordId(record)
  const signatures = parseAndVerifySignatures(curve, id, json['signatures'])
  if (isErr(signatures)) throw new InvalidDataError(signatures.error)
  return { id, record, historyDays: undefined, signatures }
}

/**
 * Like {@link parseSignedDay}, but also parses the day's rounds.
 *
 * @throws {InvalidDataError} if the day is malformed, any signature is invalid, or the rounds don't match the record
 */
export function parseStoredDay(curve: Curve, json: JsonObject, network: string): StoredDay {
  const signedDay = parseSignedDay(curve, json, network)
  const rounds = parseRoundContents(json['rounds'])
  assertPricesRoot(signedDay.record, computePricesRoot(rounds))
  return { ...signedDay, rounds }
}

/** Like {@link parseStoredDay}, but lets other tasks run while it hashes the rounds, which takes seconds for a large day. */
export async function parseStoredDayInSlices(
  curve: Curve,
  json: JsonObject,
  network: string,
  yieldIfDue: YieldIfDue,
): Promise<StoredDay> {
  const signedDay = parseSignedDay(curve, json, network)
  const rounds = parseRoundContents(json['rounds'])
  assertPricesRoot(signedDay.record, await computePricesRootInSlices(rounds, yieldIfDue))
  return { ...signedDay, rounds }
}

/** @throws {InvalidDataError} if the root that was computed from a day's rounds differs from the one in its record */
export function assertPricesRoot({ day, prices }: DayRecord, computedRoot: Hex): void {
  if (computedRoot !== prices) throw new InvalidDataError(`the rounds of day ${day} do not match its signed record`)
}

/**
 * Parses a day's record. Its `network` field is ignored in favor of the expected network, so the signatures of a record from
 * another network will fail to verify.
 *
 * @throws {InvalidDataError} if the record is malformed
 */
export function parseDayRecord(json: unknown, network: string): DayRecord {
  const result = v.safeParse(DayRecordSchema, json, STOP_AT_FIRST_ISSUE)
  if (!result.success) throw new InvalidDataError('the record of a day is malformed')
  const { day, prices, closes, history } = result.output
  return { network, day, prices, closes, history }
}

/** @throws {InvalidDataError} if the list is empty or malformed */
export function parseRoundContents(json: unknown): readonly RoundContent[] {
  if (!Array.isArray(json) || json.length === 0) throw new InvalidDataError('the rounds of a day are malformed')
  return json.map(parseRoundContent)
}

/** @throws {InvalidDataError} if the round is malformed */
export function parseRoundContent(json: unknown): RoundContent {
  const result = v.safeParse(RoundContentSchema, json)
  if (!result.success) throw new InvalidDataError('the rounds of a day are malformed')
  return result.output
}

/** @throws {InvalidDataError} if the list is too long or malformed */
export function parseDayNumbers(json: unknown): readonly DayNumber[] {
  const result = v.safeParse(DayNumbersSchema, json, STOP_AT_FIRST_ISSUE)
  if (!result.success) throw new InvalidDataError('a list of days is malformed')
  return result.output
}
