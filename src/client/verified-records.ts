import { InvalidDataError, isInvalidData } from '../lib/errors.ts'
import type { Address } from '../protocol/address.ts'
import { parseDayRecord } from '../protocol/days/day-json.ts'
import {
  type ListedDayProof,
  type SignedRecord,
  parseSignedRecord,
  validateDaySigners,
  verifyRecordInclusion,
} from '../protocol/days/day-proof.ts'
import {
  type DayNumber,
  type DayRecord,
  type DayRecordId,
  type DayRules,
  type DayTiming,
  ANCESTOR_DELAY_DAYS,
  computeRecordId,
  getDaySigners,
  getDayStartMs,
} from '../protocol/days/day-record.ts'
import { MAX_MEMBERS } from '../protocol/members/version-json.ts'
import { verificationCurve } from '../protocol/recover-address.ts'
import type { NodeProblem } from './client.d.ts'
import type { DayFiles } from './day-files.ts'
import { limitSignatures } from './limit-signatures.ts'
import { PriceError } from './price-error.ts'
import type { Verified } from './verify-statement.ts'

/** A record that enough trusted signers have signed. Only {@link VerifiedRecords.addSigned} creates one. */
export type VerifiedRecord = SignedRecord & Verified

/**
 * Decides which records of signed days a client accepts, and remembers them. The methods that add a record throw a
 * `PriceError` if its day has another valid record.
 */
export class VerifiedRecords {
  readonly #rules: DayRules
  readonly #problems: readonly NodeProblem[]
  /** All verified records, including those of days whose prices haven't been read. */
  readonly #recordsByDay = new Map<number, DayRecord>()
  /** The records whose own signatures were verified, as opposed to those that a later record proves. */
  readonly #signedRecords = new Map<DayRecordId, VerifiedRecord>()
  /** An index's newest record is consulted once for each day, and a node can make it expensive to hash. */
  readonly #rejectedRecords = new Set<SignedRecord>()
  readonly #openedFiles = new Set<DayFiles>()

  /** @param problems - the caller's growing list of problems, which errors include */
  constructor(rules: DayRules, problems: readonly NodeProblem[]) {
    this.#rules = rules
    this.#problems = problems
  }

  get byDay(): ReadonlyMap<number, DayRecord> {
    return this.#recordsByDay
  }

  /** From now on, the record of each listed day is compared with this index, even if its node fails later. */
  addIndex(files: DayFiles): void {
    this.#openedFiles.add(files)
  }

  /** Verifies and stores a record. Returns undefined if too few trusted signers have signed it. */
  addSigned(signed: SignedRecord): VerifiedRecord | undefined {
    if (this.#rejectedRecords.has(signed)) return undefined
    const { network } = this.#rules
    const record = parseDayRecord(signed.record, network)
    const cached = this.#signedRecords.get(computeRecordId(record))
    if (cached !== undefined) return cached

    const hasEnoughSigners = (signers: Iterable<Address>): boolean =>
      validateDaySigners(record, signers, this.#rules) === undefined
    const { isSigner } = getDaySigners(record.day, this.#rules)
    // The list goes into proofs, whose verifier reads no further than this either.
    const listedSignatures = Array.isArray(signed.signatures) ? signed.signatures.slice(0, MAX_MEMBERS) : []
    const signatures = limitSignatures(listedSignatures, isSigner)
    const { signers } = parseSignedRecord(verificationCurve, { record, signatures }, network, hasEnoughSigners)
    if (!hasEnoughSigners(signers)) {
      this.#rejectedRecords.add(signed)
      return undefined
    }

    const recordId = this.#addRecord(record)
    const verified = { record, signatures: signed.signatures } as VerifiedRecord
    this.#signedRecords.set(recordId, verified)
    return verified
  }

  /**
   * Verifies and stores the record of a listed day.
   *
   * @throws {InvalidDataError} if `provingRecord` doesn't prove it, or a newer history contradicts it
   */
  addListed(listed: ListedDayProof, provingRecord: VerifiedRecord): DayRecord {
    const record = verifyRecordInclusion(provingRecord.record, listed)
    this.#compareWithIndexes(record, provingRecord.record.day)
    this.#addRecord(record)
    return record
  }

  /**
   * The signers of an old day keep their keys, so they can still sign a rival record for it. This looks for such a conflict in
   * the indexes of all nodes.
   *
   * @param signedDay - the day of the signed record that proves `record`
   * @throws {InvalidDataError} if a newer history should contain the record, but doesn't
   * @throws {PriceError} if an index has another signed record for the same day
   */
  #compareWithIndexes(record: DayRecord, signedDay: DayNumber): void {
    const firstDecidingDay = Math.max(signedDay + 1, record.day + ANCESTOR_DELAY_DAYS)
    for (const files of this.#openedFiles) {
      if (files.listsRecord(computeRecordId(record))) continue

      const { signed } = files.index
      const [newest] = signed
      const hasNewerHistory = newest !== undefined && newest.record.day >= firstDecidingDay && files.isIndexComplete
      if (hasNewerHistory && this.#tryAddSigned(newest) !== undefined) {
        throw new InvalidDataError('a later signed record does not contain its record')
      }

      const rival = signed.find((candidate) => candidate.record.day === record.day)
      // Only the verified copy may be compared, because the index's copy has the index's network name, which nobody signs.
      const verifiedRival = rival && this.#tryAddSigned(rival)
      if (verifiedRival !== undefined) this.#requireSameRecord(record, verifiedRival.record)
    }
  }

  /** Doesn't throw for a corrupt record, because that would be blamed on the node whose day is being verified. */
  #tryAddSigned(signed: SignedRecord): VerifiedRecord | undefined {
    try {
      return this.addSigned(signed)
    } catch (error) {
      if (isInvalidData(error)) return undefined
      throw error
    }
  }

  /**
   * Stores a verified record, and returns its id.
   *
   * @throws {PriceError} if the day already has a different record
   */
  #addRecord(record: DayRecord): DayRecordId {
    const knownRecord = this.#recordsByDay.get(record.day)
    if (knownRecord !== undefined) this.#requireSameRecord(record, knownRecord)
    this.#recordsByDay.set(record.day, record)
    return computeRecordId(record)
  }

  #requireSameRecord(record: DayRecord, otherRecord: DayRecord): void {
    if (computeRecordId(record) === computeRecordId(otherRecord)) return
    const message =
      `found two signed records for the day starting at ${formatDayStart(record.day, this.#rules)}: ` +
      'more than a third of the signers are dishonest, so no past price can be trusted'
    throw new PriceError('invalid', message, this.#problems)
  }
}

export function formatDayStart(day: number, timing: DayTiming): string {
  return new Date(getDayStartMs(day, timing)).toISOString()
}
