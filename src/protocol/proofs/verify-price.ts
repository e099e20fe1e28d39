import { InvalidDataError } from '../../lib/errors.ts'
import { parseJson } from '../../lib/text.ts'
import type { Address } from '../address.ts'
import { readRecord } from '../days/day-json.ts'
import { type PriceDayProof, readSignedRecord, validateDaySigners, verifyPriceDay } from '../days/day-proof.ts'
import { type DayNumber, type DayRules, LAST_ROUND, recordId, signersOf } from '../days/day-record.ts'
import type { ProvenPrice } from '../days/verify-day.ts'
import { type PriceFault, type PriceRules, type StatementMembers, priceFaults, readStatement } from '../price-rules.ts'
import { recoverAddress } from '../recover-address.ts'
import { validSignatures } from '../members/version-json.ts'
import { createSignerSet } from '../signer-set.ts'
import type { RecordToDate } from '../stamps/verify-stamps.ts'
import { type PriceStatement, type Round, possibleSeconds } from '../statement.ts'
import { statementId } from '../typed-data.ts'

/** A price with its proof, as pages and files have it: not verified. */
export interface SignedPriceText {
  readonly id: string
  readonly statement: StatementMembers
  readonly signatures: readonly { readonly signer: string; readonly signature: string }[]
  /** What the record of its day says of it, see `PriceDayProof`, or the text of this JSON; empty without one. */
  readonly signedDay?: unknown
}

/** What the record of its day shows of a price. */
export type PriceRole = 'price' | 'proposal'

export const ROLE_TEXTS: Readonly<Record<PriceRole, string>> = {
  price: 'it was the price of its round',
  proposal: 'it was one of the proposals of its round, not its price',
}

/** A record that contains a price, with valid signatures of anybody. */
export interface RecordOfPrice extends RecordToDate {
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
  readonly record: RecordOfPrice | undefined
}

/** What a reader knows of a network, by round. Signers without a last round are present. */
export type ReaderRules = (round: Round) => PriceRules

/** Whether a price counts for a reader, and why. */
export interface PriceVerdict {
  /** Why it does not count; undefined if it does. */
  readonly fault: { readonly code: PriceFault['code']; readonly message: string } | undefined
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
 * the signers can be trusted: see {@link judgePrice}.
 *
 * @throws {InvalidDataError}
 */
export function readSignedPrice({ id, statement: members, signatures, signedDay }: SignedPriceText): SignedPrice {
  const statement = readStatement(members)
  const digest = statementId(statement)
  if (digest !== id) throw new InvalidDataError('its price, time or other data is not what was signed')
  const signers = [...validSignatures({ recover: recoverAddress }, digest, signatures).keys()]
  const record = readRecordOfPrice({ id: digest, statement }, signedDay)
  if (signers.length === 0 && record === undefined) throw new InvalidDataError('none of its signatures is valid')
  const [fault] = priceFaults(statement, undefined, {})
  if (fault !== undefined) throw new InvalidDataError(fault.message)
  return { id: digest, statement, signers, record }
}

/** @throws {InvalidDataError} when it was changed or damaged */
function readRecordOfPrice(price: ProvenPrice, signedDay: unknown): RecordOfPrice | undefined {
  if (signedDay === undefined || signedDay === null || signedDay === '') return undefined
  const proof = typeof signedDay === 'string' ? parseJson(signedDay) : signedDay
  if (proof === undefined) throw new InvalidDataError('the record of its day is malformed')
  const { record, signed: json, stamp } = (proof ?? {}) as PriceDayProof
  const { record: signed, signers } = readSignedRecord({ recover: recoverAddress }, json, price.statement.network)
  const role = verifyPriceDay(signed, price, proof)
  const id = recordId(readRecord(record, signed.network))
  return { role, day: record.day, id, stamp, signedDay: signed.day, signers }
}

/**
 * Whether a price counts for a reader: by its own signatures, or by the record of its day. The record has to be of present
 * signers, since former ones can sign a price, and a day, of their time today.
 */
export function judgePrice({ statement, signers: all, record }: SignedPrice, rulesAt: ReaderRules): PriceVerdict {
  const { round } = statement
  const rules = rulesAt(round)
  const signers = all.filter((signer) => rules.signers?.allows(signer, round) ?? true)
  const days = dayRules(statement, rulesAt)
  const recordSigners = record === undefined ? [] : [...record.signers].filter(signersOf(record.signedDay, days).has)
  const verdict = { fault: undefined, signers, recordSigners, role: undefined, note: undefined }
  const [invalid] = priceFaults(statement, undefined, rules)
  if (invalid !== undefined) return { ...verdict, fault: invalid }

  const recordFault = record && validateDaySigners({ day: record.signedDay }, recordSigners, days)?.error
  if (record !== undefined && recordFault === undefined) return { ...verdict, role: record.role }

  const [fault] = priceFaults(statement, signers, rules)
  const also = recordFault === undefined ? '' : `, and ${recordFault}`
  if (fault !== undefined) return { ...verdict, fault: { ...fault, message: `${fault.message}${also}` } }
  const { signers: presentSet } = rulesAt(LAST_ROUND)
  const present = signers.filter((signer) => presentSet?.allows(signer, LAST_ROUND) ?? true)
  if (present.length < (rules.minimumSigners ?? 1)) return { ...verdict, note: `${FORMER}${also}` }
  return { ...verdict, note: recordFault && `the record of its day does not count: ${recordFault}` }
}

export const FORMER = 'signers who have left since could have signed it today'

/** The days of the network of a price, as a reader knows it. */
export function dayRules(
  { network, round, observedAt }: Pick<PriceStatement, 'network' | 'round' | 'observedAt'>,
  rulesAt: ReaderRules,
): DayRules {
  const [seconds] = possibleSeconds(round, observedAt)
  return {
    network,
    intervalMs: rulesAt(round).intervalMs ?? 1_000 * seconds,
    at(any) {
      const { signers = ANYBODY, minimumSigners = 1 } = rulesAt(any)
      return { signers, minimumSigners }
    },
  }
}

const ANYBODY = /* @__PURE__ */ createSignerSet([])
