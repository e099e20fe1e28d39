import { InvalidDataError } from '../../lib/errors.ts'
import { type Err } from '../../lib/result.ts'
import type { Address } from '../address.ts'
import { parseDayRecord } from './day-json.ts'
import {
  type DayNumber,
  type DayRecord,
  type DayRules,
  hasEnoughCurrentSigners,
  hashRecordLeaf,
  hashRoundLeaf,
  getMedianId,
  computeRecordId,
  getDaySigners,
} from './day-record.ts'
import { type Hex, fromHex, isHash, toHex } from '../hex.ts'
import { computeRootFromPath } from './merkle-tree.ts'
import type { Curve } from '../signature.ts'
import { type ListedSignature, type PriceStatement, type StatementId, isStatementId } from '../statement.ts'
import { collectValidSignatures } from '../members/version-json.ts'

/** A complete record with the signatures that make it so. */
export interface SignedRecord {
  readonly record: DayRecord
  readonly signatures: readonly ListedSignature[]
}

/** The record of a day, and why it counts: present signers have signed it, or a later one that contains it. */
export interface DayProof {
  readonly record: DayRecord
  /** The hashes that lead from it to the `history` of `signed`; empty if that is the same record. */
  readonly historyPath: readonly Hex[]
  readonly signed: SignedRecord
}

/** A {@link DayProof} in a list of days, which has each signed record once. */
export interface ListedDayProof extends Omit<DayProof, 'signed'> {
  /** The place of `signed` among them. */
  readonly signedBy: number
}

/** What the record of its day says of a price. */
export interface PriceDayProof extends DayProof {
  /** The undisputed statements of its round, in order of price and id. */
  readonly ids: readonly StatementId[]
  /** The hashes that lead from its round to the `prices` of the record. */
  readonly path: readonly Hex[]
  readonly stamp?: TimestampProof
}

/** The timestamp of a signed record. */
export interface DayTimestamp {
  /** What was stamped: a `SignedRecord` as JSON. */
  readonly text: string
  /** The answer of the authority, in base64. */
  readonly token: string
}

/** The stamp of the earliest stamped record that is that of a day, or contains it. */
export interface TimestampProof extends DayTimestamp {
  /** The hashes that lead from the record of the day to the `history` of the stamped one; empty if that is the same. */
  readonly historyPath: readonly Hex[]
}

/** A {@link TimestampProof} in a file with several days, which has each stamp once. */
export interface ListedTimestamp extends DayTimestamp {
  readonly days: readonly { readonly day: DayNumber; readonly historyPath: readonly Hex[] }[]
}

/** A signed record, with valid signatures of anybody. */
export interface RecordWithSigners {
  readonly record: DayRecord
  readonly signers: ReadonlySet<Address>
}

/**
 * Reads a record and who has signed it. Whether it counts for a reader depends on them: see {@link validateDaySigners}.
 *
 * @param json - a {@link SignedRecord}: nothing of it is trusted
 * @param areEnough - ends it when these have signed, since each signature takes milliseconds. @default all signatures are read
 * @throws {InvalidDataError} when it was changed or damaged
 */
export function parseSignedRecord(
  curve: Curve,
  json: unknown,
  network: string,
  areEnough?: (signers: Iterable<Address>) => boolean,
): RecordWithSigners {
  const { record: text, signatures: listed } = (json ?? {}) as SignedRecord
  const record = parseDayRecord(text, network)
  const signers = new Set(collectValidSignatures(curve, computeRecordId(record), listed, areEnough).keys())
  if (signers.size === 0) throw new InvalidDataError('nobody has signed the record of a day')
  return { record, signers }
}

/**
 * Verifies that a record is, or is contained in, one that was verified. Then all who signed it may have left since.
 *
 * @param json - a {@link DayProof}, without `signed`: nothing of it is trusted
 * @throws {InvalidDataError} when it is not
 */
export function verifyRecordInclusion(signed: DayRecord, json: unknown): DayRecord {
  const { record: text, historyPath } = (json ?? {}) as DayProof
  const record = parseDayRecord(text, signed.network)
  const id = computeRecordId(record)
  if (id !== computeRecordId(signed) && computeRootFromHexPath(hashRecordLeaf(id), historyPath) !== signed.history) {
    throw new InvalidDataError('the signed record does not contain that of its day')
  }
  return record
}

/** Such a record counts once a later one contains it. */
export const ONLY_FORMER_SIGNERS = 'only former signers have signed the record of a day'

/** Why the signatures of these signers do not make a record count. */
export function validateDaySigners(
  { day }: Pick<DayRecord, 'day'>,
  signers: Iterable<Address>,
  rules: DayRules,
): Err | undefined {
  const { isSigner: has, requiredSignatures: needed } = getDaySigners(day, rules)
  const counted = Array.from(signers).filter(has)
  if (counted.length < needed)
    return { error: `${counted.length} of the signers have signed the record of a day, not ${needed}` }
  return hasEnoughCurrentSigners(counted, rules) ? undefined : { error: ONLY_FORMER_SIGNERS }
}

/**
 * Verifies what the record of a day says of a price.
 *
 * @param signed - the record that proves it, which was verified
 * @param json - a {@link PriceDayProof}: nothing of it is trusted
 * @returns `price`: it is the price of its round; `proposal`: the price is another one of its statements
 * @throws {InvalidDataError} when the record does not contain the price
 */
export function verifyPriceInclusion(
  signed: DayRecord,
  { id, statement }: { readonly id: StatementId; readonly statement: Pick<PriceStatement, 'pair' | 'round'> },
  json: unknown,
): 'price' | 'proposal' {
  const { ids, path } = (json ?? {}) as PriceDayProof
  const record = verifyRecordInclusion(signed, json)
  const { pair, round } = statement
  const isListed = Array.isArray(ids) && ids.every(isStatementId) && ids.includes(id)
  if (!isListed || computeRootFromHexPath(hashRoundLeaf({ pair, round, ids }), path) !== record.prices) {
    throw new InvalidDataError('the record of its day does not contain it')
  }
  return getMedianId(ids) === id ? 'price' : 'proposal'
}

/** The root to which a path leads that is not trusted. @throws {InvalidDataError} when it is malformed */
export function computeRootFromHexPath(hash: Uint8Array, path: unknown): Hex {
  if (!Array.isArray(path) || !path.every(isHash))
    throw new InvalidDataError('a path to the record of its day is malformed')
  return toHex(computeRootFromPath(hash, path.map(fromHex)))
}
