import { InvalidDataError } from '../../lib/errors.ts'
import { unwrap } from '../../lib/result.ts'
import { type JsonObject, isStringArray } from '../../lib/json.ts'
import {
  type DayNumber,
  type DayRecord,
  type RoundContent,
  type SignedDay,
  computePricesRoot,
  computeRecordId,
} from './day-record.ts'
import { isHash } from '../hex.ts'
import type { Curve } from '../signature.ts'
import { isNonNegativeInteger, isPair, isStatementId, listSignatures } from '../statement.ts'
import { parseAndVerifySignatures } from '../members/version-json.ts'

/** Earlier days in a record: more than a year in networks with simulated prices every ten seconds. */
export const MAX_HISTORY_DAYS = 65_536

/** A complete record, with what its root is of. */
export interface StoredDay extends SignedDay {
  readonly rounds: readonly RoundContent[]
}

export function toSignedDayJson({ record, historyDays, signatures }: SignedDay): JsonObject {
  return { record, historyDays, signatures: listSignatures(signatures) }
}

export function toStoredDayJson(day: StoredDay): JsonObject {
  return { ...toSignedDayJson(day), rounds: day.rounds }
}

/** @throws when it is malformed, or a signature is invalid */
export function parseSignedDay(curve: Curve, json: JsonObject, network: string): SignedDay {
  const record = parseDayRecord(json['record'], network)
  const id = computeRecordId(record)
  const signatures = unwrap(parseAndVerifySignatures(curve, id, json['signatures']))
  return { id, record, historyDays: parseDayNumbers(json['historyDays']), signatures }
}

/** @throws {InvalidDataError} when it is malformed */
export function parseDayRecord(json: unknown, network: string): DayRecord {
  const { day, prices, closes, history } = (json ?? {}) as DayRecord
  if (
    isNonNegativeInteger(day) &&
    isHash(prices) &&
    isHash(history) &&
    Array.isArray(closes) &&
    closes.every(isStatementId)
  ) {
    return { network, day, prices, closes, history }
  }
  throw new InvalidDataError('the record of a day is malformed')
}

/** @throws also when its rounds are not those that were signed */
export function parseStoredDay(curve: Curve, json: JsonObject, network: string): StoredDay {
  const signed = parseSignedDay(curve, json, network)
  const rounds = parseRoundContents(json['rounds'])
  const { day, prices } = signed.record
  if (computePricesRoot(rounds) !== prices) throw new Error(`the rounds of day ${day} are not those that were signed`)
  return { ...signed, rounds }
}

/** The ids can be any text: hashing the rounds refuses those that are no hashes. @throws when they are malformed */
export function parseRoundContents(json: unknown): readonly RoundContent[] {
  const rounds = json as readonly RoundContent[]
  const isList =
    Array.isArray(rounds) &&
    rounds.length > 0 &&
    rounds.every(({ pair, round, ids }) => isPair(pair) && isNonNegativeInteger(round) && isStringArray(ids))
  if (!isList) throw new Error('the rounds of a day are malformed')
  return rounds.map(({ pair, round, ids }) => ({ pair, round, ids }))
}

/** @throws when it is malformed */
export function parseDayNumbers(list: unknown): readonly DayNumber[] {
  if (Array.isArray(list) && list.length <= MAX_HISTORY_DAYS && list.every(isNonNegativeInteger))
    return list as DayNumber[]
  throw new Error('a list of days is malformed')
}
