import { InvalidDataError } from '../../lib/errors.ts'
import { unwrap } from '../../lib/result.ts'
import { type Json, isTextList } from '../../lib/json.ts'
import {
  type DayNumber,
  type DayRecord,
  type RoundContent,
  type SignedDay,
  pricesRoot,
  recordId,
} from './day-record.ts'
import { isHash } from '../hex.ts'
import type { Curve } from '../signature.ts'
import { isCount, isPair, isStatementId, listSignatures } from '../statement.ts'
import { readSignatures } from '../members/version-json.ts'

/** Earlier days in a record: more than a year in networks with simulated prices every ten seconds. */
export const DAYS_LIMIT = 65_536

/** A complete record, with what its root is of. */
export interface StoredDay extends SignedDay {
  readonly rounds: readonly RoundContent[]
}

export function signedDayJson({ record, historyDays, signatures }: SignedDay): Json {
  return { record, historyDays, signatures: listSignatures(signatures) }
}

export function storedDayJson(day: StoredDay): Json {
  return { ...signedDayJson(day), rounds: day.rounds }
}

/** @throws when it is malformed, or a signature is invalid */
export function readSignedDay(curve: Curve, json: Json, network: string): SignedDay {
  const record = readRecord(json['record'], network)
  const id = recordId(record)
  const signatures = unwrap(readSignatures(curve, id, json['signatures']))
  return { id, record, historyDays: readDayNumbers(json['historyDays']), signatures }
}

/** @throws {InvalidDataError} when it is malformed */
export function readRecord(json: unknown, network: string): DayRecord {
  const { day, prices, closes, history } = (json ?? {}) as DayRecord
  if (isCount(day) && isHash(prices) && isHash(history) && Array.isArray(closes) && closes.every(isStatementId)) {
    return { network, day, prices, closes, history }
  }
  throw new InvalidDataError('the record of a day is malformed')
}

/** @throws also when its rounds are not those that were signed */
export function readStoredDay(curve: Curve, json: Json, network: string): StoredDay {
  const signed = readSignedDay(curve, json, network)
  const rounds = readRounds(json['rounds'])
  const { day, prices } = signed.record
  if (pricesRoot(rounds) !== prices) throw new Error(`the rounds of day ${day} are not those that were signed`)
  return { ...signed, rounds }
}

/** The ids can be any text: hashing the rounds refuses those that are no hashes. @throws when they are malformed */
export function readRounds(json: unknown): readonly RoundContent[] {
  const rounds = json as readonly RoundContent[]
  const isList =
    Array.isArray(rounds) &&
    rounds.length > 0 &&
    rounds.every(({ pair, round, ids }) => isPair(pair) && isCount(round) && isTextList(ids))
  if (!isList) throw new Error('the rounds of a day are malformed')
  return rounds.map(({ pair, round, ids }) => ({ pair, round, ids }))
}

/** @throws when it is malformed */
export function readDayNumbers(list: unknown): readonly DayNumber[] {
  if (Array.isArray(list) && list.length <= DAYS_LIMIT && list.every(isCount)) return list as DayNumber[]
  throw new Error('a list of days is malformed')
}
