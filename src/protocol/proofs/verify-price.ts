import { InvalidDataError } from '../../lib/errors.ts'
import { tryParseJson } from '../../lib/text.ts'
import type { Address } from '../address.ts'
import { parseDayRecord } from '../days/day-json.ts'
import { type PriceDayProof, parseSignedRecord, validateDaySigners, verifyPriceInclusion } from '../days/day-proof.ts'
import { type DayNumber, type DayRules, MAX_ROUND, computeRecordId, getDaySigners } from '../days/day-record.ts'
import type { ProvenPrice } from '../days/verify-day.ts'
import {
  type PriceProblem,
  type PriceRules,
  type UnvalidatedStatement,
  findPriceProblems,
  parseStatement,
} from '../price-rules.ts'
import { recoverAddress } from '../recover-address.ts'
import { collectValidSignatures } from '../members/version-json.ts'
import { createSignerSet } from '../signer-set.ts'
import type { UndatedRecord } from '../timestamps/verify-timestamps.ts'
import { type PriceStatement, type Round, inferIntervalSeconds } from '../statement.ts'
import { computeStatementId } from '../typed-data.ts'

/** A price with its proof, as pages and files have it: not verified. */
export interface UnverifiedPrice {
  readonly id: string
  readonly statement: UnvalidatedStatement
  readonly signatures: readonly { readonly signer: string; readonly signature: string }[]
  /** What the record of its day says of it, see `PriceDayProof`, or the text of this JSON; empty without one. */
  readonly signedDay?: unknown
}

/** What the record of its day shows of a price. */
export type PriceRole = 'price' | 'proposal'

export const ROLE_DESCRIPTIONS: Readonly<Record<PriceRole, string>> = {
  price: 'it was the price of its round',
  proposal: 'it was one of the proposals of its round, not its price',
}

/** A record that contains a price, with valid signatures of anybody. */
export interface RecordEvidence extends UndatedRecord {
  readonly role: PriceRole
  /** The day of the record that proves it, which is the same or a later one. */
  readonly signedDay: DayNumber
  readonly signers: ReadonlySet<Address>
}

/** A price with valid signatures of anybody. */
export interface SignedPrice extends ProvenPrice {
  /** Each once. */
  readonly signers: readonly Address[]
  /** Undefined if nobody has delivered the record of its day. */
  readonly record: RecordEvidence | undefined
}

/** What a reader knows of a network, by round. Signers without a last round are present. */
export type ReaderRules = (round: Round) => PriceRules

/** Whether a price counts for a reader, and why. */
export interface PriceVerdict {
  /** Why it does not count; undefined if it does. */
  readonly problem: { readonly code: PriceProblem['code']; readonly message: string } | undefined
  /** Those who have signed it and are signers of its round for the reader. */
  readonly signers: readonly Address[]
  /** Those who have signed the record that contains it, and are signers for the reader. */
  readonly recordSigners: readonly Address[]
  /** What the record of its day shows; undefined without one that counts. With it, the price counts whoever has signed it. */
  readonly role: PriceRole | undefined
  /** What a reader has to know of a price that counts. */
  readonly note: string | undefined
}

/**
 * Reads a price and who has signed it, and verifies all hashes: what is wrong was changed or damaged. It does not show whether
 * the signers can be trusted: see {@link evaluatePrice}.
 *
 * @throws {InvalidDataError}
 */
export function verifySignedPrice({ id, statement: members, signatures, signedDay }: UnverifiedPrice): SignedPrice {
  const statement = parseStatement(members)
  const digest = computeStatementId(statement)
  if (digest !== id) throw new InvalidDataError('its price, time or other data is not what was signed')
  const signers = [...collectValidSignatures({ recover: recoverAddress }, digest, signatures).keys()]
  const record = verifyRecordEvidence({ id: digest, statement }, signedDay)
  if (signers.length === 0 && record === undefined) throw new InvalidDataError('none of its signatures is valid')
  const [fault] = findPriceProblems(statement, undefined, {})
  if (fault !== undefined) throw new InvalidDataError(fault.message)
  return { id: digest, statement, signers, record }
}

/** @throws {InvalidDataError} when it was changed or damaged */
function verifyRecordEvidence(price: ProvenPrice, signedDay: unknown): RecordEvidence | undefined {
  if (signedDay === undefined || signedDay === null || signedDay === '') return undefined
  const proof = typeof signedDay === 'string' ? tryParseJson(signedDay) : signedDay
  if (proof === undefined) throw new InvalidDataError('the record of its day is malformed')
  const { record, signed: json, stamp } = (proof ?? {}) as PriceDayProof
  const { record: signed, signers } = parseSignedRecord({ recover: recoverAddress }, json, price.statement.network)
  const role = verifyPriceInclusion(signed, price, proof)
  const id = computeRecordId(parseDayRecord(record, signed.network))
  return { role, day: record.day, id, stamp, signedDay: signed.day, signers }
}

/**
 * Whether a price counts for a reader: by its own signatures, or by the record of its day. The record has to be of present
 * signers, since former ones can sign a price, and a day, of their time today.
 */
export function evaluatePrice({ statement, signers: all, record }: SignedPrice, rulesAt: ReaderRules): PriceVerdict {
  const { round } = statement
  const rules = rulesAt(round)
  const signers = all.filter((signer) => rules.signers?.allows(signer, round) ?? true)
  const days = createDayRules(statement, rulesAt)
  const recordSigners =
    record === undefined ? [] : [...record.signers].filter(getDaySigners(record.signedDay, days).isSigner)
  const verdict = { problem: undefined, signers, recordSigners, role: undefined, note: undefined }
  const [invalid] = findPriceProblems(statement, undefined, rules)
  if (invalid !== undefined) return { ...verdict, problem: invalid }

  const recordFault = record && validateDaySigners({ day: record.signedDay }, recordSigners, days)?.error
  if (record !== undefined && recordFault === undefined) return { ...verdict, role: record.role }

  const [fault] = findPriceProblems(statement, signers, rules)
  const also = recordFault === undefined ? '' : `, and ${recordFault}`
  if (fault !== undefined) return { ...verdict, problem: { ...fault, message: `${fault.message}${also}` } }
  const { signers: presentSet } = rulesAt(MAX_ROUND)
  const present = signers.filter((signer) => presentSet?.allows(signer, MAX_ROUND) ?? true)
  if (present.length < (rules.minimumSigners ?? 1)) return { ...verdict, note: `${FORMER_SIGNERS_NOTE}${also}` }
  return { ...verdict, note: recordFault && `the record of its day does not count: ${recordFault}` }
}

export const FORMER_SIGNERS_NOTE = 'signers who have left since could have signed it today'

/** The days of the network of a price, as a reader knows it. */
export function createDayRules(
  { network, round, observedAt }: Pick<PriceStatement, 'network' | 'round' | 'observedAt'>,
  rulesAt: ReaderRules,
): DayRules {
  const [seconds] = inferIntervalSeconds(round, observedAt)
  return {
    network,
    intervalMs: rulesAt(round).intervalMs ?? 1_000 * seconds,
    at(any) {
      const { signers = OPEN_SIGNER_SET, minimumSigners = 1 } = rulesAt(any)
      return { signers, minimumSigners }
    },
  }
}

const OPEN_SIGNER_SET = /* @__PURE__ */ createSignerSet([])
