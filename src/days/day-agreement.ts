import { getOrInsert } from '../lib/memoize.ts'
import type { Address } from '../protocol/address.ts'
import {
  type DayNumber,
  type DayRecord,
  type DayRecordId,
  type DaySigners,
  HISTORY_DELAY_DAYS,
  type SignedDay,
  type UnsignedDay,
  computeRecordId,
  computeRecordsRoot,
} from '../protocol/days/day-record.ts'
import type { Signature, VerifiedSignature } from '../protocol/statement.ts'
import { Confirmations, type CurrentSigners } from './confirmations.ts'

/** A signer signs a day for so many days after its end. */
const OPEN_DAYS = HISTORY_DELAY_DAYS - 1
/** Records that are completed again at a time, the newest first: a message has the signatures of all. */
export const MAX_LOST_DAYS = 32
/** Different records that one signer can announce, and sign, for a day. More can only come from a dishonest one. */
const MAX_ANNOUNCEMENTS_PER_DAY = 32
const MAX_SIGNATURES_PER_DAY = 4

/** What one signer says that it has computed for a day. */
export interface Announcement extends VerifiedSignature {
  readonly day: DayNumber
  readonly id: DayRecordId
}

/** What a signer has to sign now. With `sign`, the decision has to be on the disk before the signature is used. */
type DayTask = { readonly kind: 'announce' | 'sign'; readonly day: UnsignedDay }

export interface DayAgreementOptions extends CurrentSigners {
  readonly localSigner: Address
  readonly getSigners: (day: DayNumber) => DaySigners
  /** The record that this key has signed of each day. */
  readonly signed: ReadonlyMap<DayNumber, UnsignedDay>
}

interface Attempt {
  /** Undefined while only its id is known. */
  day: UnsignedDay | undefined
  readonly announced: Map<Address, Signature>
  readonly signatures: Map<Address, Signature>
}

/** Records of earlier days, without their rounds and signatures. */
export type EarlierRecords = ReadonlyMap<DayNumber, DayRecord>

/** Callers pass records together with their rounds. Those can be megabytes a day, and records are kept forever. */
function withoutRounds({ id, record, historyDays }: UnsignedDay): UnsignedDay {
  return { id, record, historyDays }
}

/**
 * How signers agree on the record of each day. It has no I/O and no clock.
 *
 * Tables can differ when a day ends, and each signer signs one record of a day, ever. So signers first announce which record
 * they compute, as often as it changes. A record that as many have announced as it needs signatures is permitted: those who
 * announced it sign it, if they have signed nothing for the day, and the others follow once more than a third have signed.
 * Two records of a day are never complete while at most a third of the signers is dishonest. While honest tables differ,
 * even one dishonest signer can get two records permitted and split the signatures. That day then has no record, which
 * stops no other day.
 */
export class DayAgreement {
  readonly #options: DayAgreementOptions
  readonly #complete = new Map<DayNumber, SignedDay>()
  #newest: SignedDay | undefined
  /** Those in the `history` of the newest record: no others of their time count. */
  #decided: EarlierRecords = new Map()
  /** Newer records whose `history` is not all known here, and earlier ones that they need. */
  readonly #waiting = new Map<DayNumber, SignedDay>()
  readonly #attempts = new Map<DayNumber, Map<DayRecordId, Attempt>>()
  readonly #confirmations: Confirmations
  /** Days of which peers have sent a record that only former signers have signed, as far as this node knows. */
  readonly #refused = new Set<DayNumber>()
  readonly #signed: Map<DayNumber, UnsignedDay>

  constructor(options: DayAgreementOptions) {
    this.#options = options
    this.#signed = new Map(options.signed)
    this.#confirmations = new Confirmations(options)
  }

  /** The complete record of a day, if it counts. */
  get(day: DayNumber): SignedDay | undefined {
    const known = this.#complete.get(day)
    return known !== undefined && this.#mayCount(known) ? known : undefined
  }

  /** The days that have a complete record which counts. */
  getCompleteDays(): readonly DayNumber[] {
    return [...this.#complete.keys()].filter((day) => this.get(day) !== undefined)
  }

  /** The newest complete record. */
  get newest(): SignedDay | undefined {
    return this.#newest
  }

  /** The record that the newest one contains of a day. */
  getDecidedId(day: DayNumber): DayRecordId | undefined {
    const record = this.#decided.get(day)
    return record && computeRecordId(record)
  }

  /**
   * Whether the record of a day can be stored, from where it cannot be removed. While the first one that could contain it is
   * being signed, it may have reached this node alone: then it has to be in that one, unless there is none for a week.
   */
  isFinal(day: DayNumber, today: DayNumber): boolean {
    return this.#decided.has(day) || day >= today - HISTORY_DELAY_DAYS || day < today - 2 * HISTORY_DELAY_DAYS
  }

  /**
   * Takes the records of the own table which count.
   *
   * @returns false while this node lacks some of the `history` of the newest one, which peers can send
   */
  restore(table: readonly SignedDay[]): boolean {
    const records = new Map(table.map(({ record }) => [record.day, record]))
    for (const day of table.toSorted((one, other) => other.record.day - one.record.day)) {
      if (this.get(day.record.day) !== undefined || !this.#mayCount(day)) continue
      // The newest one proves it. Computing the history of each takes seconds after a year.
      if (this.#isDecided(day.record.day)) {
        this.#complete.set(day.record.day, day)
        continue
      }
      const history = this.#historyOf(day, records)
      if (history !== undefined) this.#accept(day, history)
      else if (this.#isNewest(day)) {
        for (const each of table) this.#waiting.set(each.record.day, each)
        return false
      }
    }
    return true
  }

  /**
   * The records in the `history` of a day: those in that of the newest one, and what was completed since then. Whatever has no
   * record by then never gets one, since former signers could sign one years later.
   *
   * @returns undefined while this node lacks some of the past
   */
  getHistory(day: DayNumber): readonly DayRecord[] | undefined {
    const lacksSome = [...this.#refused].some((refused) => refused <= day - HISTORY_DELAY_DAYS)
    return lacksSome ? undefined : this.#historyWith(this.#undecided(), day)
  }

  /** The same without those that too few present signers have: they must not stop the signing for good. */
  getConfirmedHistory(day: DayNumber): readonly DayRecord[] | undefined {
    const confirmed = this.#undecided().filter((each) => this.#confirmations.isConfirmed(each))
    return this.#historyWith(confirmed, day)
  }

  #historyWith(undecided: readonly SignedDay[], day: DayNumber): readonly DayRecord[] | undefined {
    if (this.#waiting.size > 0) return undefined
    return [...this.#decided.values(), ...undecided.map(({ record }) => record)]
      .filter((each) => each.day <= day - HISTORY_DELAY_DAYS)
      .toSorted((one, other) => one.day - other.day)
  }

  /** What proves the `history` of these records to a peer that has others: it knows what is in theirs. */
  getHistoryForPeer(days: readonly DayNumber[], has: readonly DayNumber[]): readonly DayRecord[] {
    const historyDays = (day: DayNumber): readonly DayNumber[] => this.get(day)?.historyDays ?? []
    const known = new Set(historyDays(Math.max(...has.filter((day) => this.get(day) !== undefined)) as DayNumber))
    const unknown = new Set(days.flatMap(historyDays).filter((day) => !known.has(day)))
    return [...unknown].flatMap((day) => this.#recordOf(day) ?? [])
  }

  /** Days of which this node needs the record to go on. */
  getUnknownDays(): readonly DayNumber[] {
    const days = new Set([...this.#waiting.values()].flatMap(({ historyDays }) => historyDays))
    return [...days].filter((day) => this.#recordOf(day) === undefined)
  }

  /** The days before `today` that may still get a record, the oldest first. */
  getOpenDays(today: DayNumber): readonly DayNumber[] {
    return this.#undecidedDays(today, OPEN_DAYS)
  }

  /** The days before `today` whose signatures this node takes from peers: databases can also lose complete records. */
  getWantedDays(today: DayNumber): readonly DayNumber[] {
    return [...this.#undecidedDays(today, 2 * HISTORY_DELAY_DAYS), ...this.#lostDays()]
  }

  /** Days whose record the newest one contains, while this node lacks its signatures. Their signers make them again. */
  #lostDays(): readonly DayNumber[] {
    const lost = [...this.#decided.keys()].filter((day) => !this.#complete.has(day))
    return lost.toSorted((a, b) => b - a).slice(0, MAX_LOST_DAYS)
  }

  #undecidedDays(today: DayNumber, count: number): readonly DayNumber[] {
    const days = Array.from({ length: count }, (_, index) => (today - count + index) as DayNumber)
    return days.filter((day) => !this.#complete.has(day) && !this.#isDecided(day))
  }

  /**
   * Complete records that this signer has to confirm, since most of their signers have left: nodes that lack them would not take
   * them any more, and compute another `history`.
   */
  getDaysToConfirm(): readonly UnsignedDay[] {
    return this.#undecided().filter((day) => this.#confirmations.isNeededFrom(day, this.#options.localSigner))
  }

  /** @returns whether it is new */
  addConfirmation(confirmation: Announcement): boolean {
    return !this.#isDecided(confirmation.day) && this.#confirmations.add(confirmation)
  }

  /** Days in the `history` of another one whose record too few present signers have, as far as this node knows. */
  getUnconfirmedDays(day: DayNumber): readonly DayNumber[] {
    const unconfirmed = this.#undecided().filter((each) => !this.#confirmations.isConfirmed(each))
    return [...new Set([...unconfirmed.map(({ record }) => record.day), ...this.#refused])]
      .filter((each) => each <= day - HISTORY_DELAY_DAYS)
      .toSorted((a, b) => a - b)
  }

  /** Announcements, confirmations and incomplete records, for peers. */
  getPending(today: DayNumber): {
    readonly announcements: readonly Announcement[]
    readonly confirmations: readonly Announcement[]
    readonly days: readonly SignedDay[]
  } {
    const open = this.getWantedDays(today).flatMap((day) =>
      [...(this.#attempts.get(day) ?? [])].map(([id, attempt]) => ({ day, id, attempt })),
    )
    return {
      announcements: open.flatMap(({ day, id, attempt }) =>
        Array.from(attempt.announced, ([signer, signature]) => ({ day, id, signer, signature })),
      ),
      confirmations: this.#confirmations.getAll(),
      days: open.flatMap(({ attempt: { day, signatures } }) =>
        day === undefined || signatures.size === 0 ? [] : [{ ...day, signatures }],
      ),
    }
  }

  /** Those of these signers who have neither announced nor signed a record of a day, and those who have another one than most. */
  getMissingSigners(
    day: DayNumber,
    signers: readonly Address[],
  ): { readonly silent: readonly Address[]; readonly differing: readonly Address[] } {
    const named = Array.from(this.#attempts.get(day)?.values() ?? [], ({ announced, signatures }) =>
      signers.filter((signer) => announced.has(signer) || signatures.has(signer)),
    )
    const [most = []] = named.toSorted((one, other) => other.length - one.length)
    const all = new Set(named.flat())
    return {
      silent: signers.filter((signer) => !all.has(signer)),
      differing: [...all].filter((signer) => !most.includes(signer)),
    }
  }

  /** Whether the signatures for a day are split between several permitted records. */
  isSplit(day: DayNumber): boolean {
    return this.#permitted(day).filter(({ signatures }) => signatures.size > 0).length > 1
  }

  /** What to sign, now that this node computes these records from its table. Only of days whose signing history is complete. */
  getNextTask(computed: readonly UnsignedDay[]): DayTask | undefined {
    const { localSigner: own, getSigners: signersOf } = this.#options
    for (const number of this.#lostDays()) {
      const signed = this.#signed.get(number)
      const isLost = signed !== undefined && !this.#attempts.get(number)?.get(signed.id)?.signatures.has(own)
      if (isLost && this.getDecidedId(number) === signed.id) return { kind: 'sign', day: signed }
    }
    for (const day of computed) {
      const number = day.record.day
      const { isSigner: has } = signersOf(number)
      if (!has(own) || this.#complete.has(number) || this.#isDecided(number)) continue
      const signed = this.#signed.get(number)
      if (signed !== undefined) {
        // After a crash, the signature may be lost.
        const { signatures } = this.#attempt(number, signed.id)
        const isLost = !signatures.has(own) && this.#countOf('signatures', own, number) < MAX_SIGNATURES_PER_DAY
        // The table can have lost earlier records, too: peers send them again.
        if (isLost && this.#historyOf(signed) !== undefined) return { kind: 'sign', day: signed }
        continue
      }
      const computedNow = this.#attempt(number, day.id)
      computedNow.day = withoutRounds(day)
      // Dishonest signers can change the tables again and again, by disputes: then the day may stay without a record.
      if (!computedNow.announced.has(own) && this.#countOf('announced', own, number) < MAX_ANNOUNCEMENTS_PER_DAY) {
        return { kind: 'announce', day }
      }
      const chosen = this.#chooseRecord(number)
      if (chosen !== undefined) return { kind: 'sign', day: chosen }
    }
    return undefined
  }

  /** The permitted record that this signer should sign, if there is one. */
  #chooseRecord(day: DayNumber): UnsignedDay | undefined {
    const { localSigner: own, getSigners: signersOf } = this.#options
    const { requiredSignatures: needed } = signersOf(day)
    const permitted = this.#permitted(day)
    // Once more than a third have signed a record, the rest are too few to complete another. Signing it even if the local
    // table differs saves the day from a signer who announced it and then withholds its signature.
    const onlyCandidate = permitted.find(({ signatures }) => signatures.size >= needed / 2)
    return (onlyCandidate ?? permitted.find(({ announced }) => announced.has(own)))?.day
  }

  /** Sorted by id, so that signers who know the same permitted records choose the same one. */
  #permitted(day: DayNumber): readonly Attempt[] {
    const { requiredSignatures: needed } = this.#options.getSigners(day)
    return [...(this.#attempts.get(day) ?? [])]
      .toSorted(([one], [other]) => (one < other ? -1 : 1))
      .map(([, attempt]) => attempt)
      .filter((attempt) => attempt.day !== undefined && attempt.announced.size >= needed)
  }

  hasSigned(day: DayNumber): boolean {
    return this.#signed.has(day)
  }

  /** Notes what this node signs. It has to be on the disk before. */
  recordSigned(day: UnsignedDay): void {
    this.#signed.set(day.record.day, withoutRounds(day))
  }

  /** @returns whether it is new */
  addAnnouncement({ day, id, signer, signature }: Announcement): boolean {
    if (this.#complete.has(day) || this.#isDecided(day) || !this.#options.getSigners(day).isSigner(signer)) return false
    if (this.#countOf('announced', signer, day) >= MAX_ANNOUNCEMENTS_PER_DAY) return false
    const { announced } = this.#attempt(day, id)
    if (announced.has(signer)) return false
    announced.set(signer, signature)
    return true
  }

  /**
   * Takes a record with some signatures, or with enough.
   *
   * @param sent - records that came with it, for its `history`
   * @returns whether anything is new
   */
  addSignatures({ signatures, ...received }: SignedDay, sent: EarlierRecords = new Map()): boolean {
    const day = withoutRounds(received)
    const number = day.record.day
    const known = this.get(number)
    if (known === undefined ? !this.#mayCount(day) : known.id !== day.id) return false
    const { isSigner: has, requiredSignatures: needed } = this.#options.getSigners(number)
    const all = known?.signatures ?? this.#attempts.get(number)?.get(day.id)?.signatures ?? new Map()
    const valid = Array.from(signatures).filter(([signer]) => has(signer) && !all.has(signer))
    if (valid.length === 0) return false
    const merged = { ...(known ?? day), signatures: new Map([...all, ...valid]) }
    const signers = merged.signatures
    const isOfItsTime = known !== undefined || this.#decided.has(number) || this.#confirmations.isConfirmed(merged)
    const isComplete = signers.size >= needed && isOfItsTime
    if (signers.size >= needed && !isOfItsTime) this.#refused.add(number)
    const history = this.#historyOf(merged, sent)
    if (isComplete && history !== undefined) {
      this.#accept(merged, history)
      return true
    }
    if (signers.size >= needed && ((isComplete && this.#isNewest(day)) || this.getUnknownDays().includes(number))) {
      // Release 0.3 doesn't send the earlier records, so this node has to request them.
      const isNew = !this.#waiting.has(number)
      this.#waiting.set(number, merged)
      return isNew
    }
    // What former signers have signed alone can only become complete while others still sign.
    if (history === undefined || (signers.size >= needed && !this.#attempts.has(number))) return false
    const added = valid.filter(([signer]) => this.#countOf('signatures', signer, number) < MAX_SIGNATURES_PER_DAY)
    if (added.length === 0) return false
    const attempt = this.#attempt(number, day.id)
    attempt.day ??= day
    for (const [signer, signature] of added) attempt.signatures.set(signer, signature)
    return true
  }

  #accept(day: SignedDay, history: readonly DayRecord[]): void {
    const number = day.record.day
    const accepted = { ...day, historyDays: history.map((record) => record.day) }
    this.#complete.set(number, accepted)
    this.#attempts.delete(number)
    this.#refused.delete(number)
    if (number < (this.#newest?.record.day ?? 0)) return
    this.#newest = accepted
    this.#decided = new Map(history.map((record) => [record.day, record]))
    if ([...this.#waiting.keys()].every((waiting) => waiting <= number)) this.#waiting.clear()
    for (const refused of this.#refused) if (this.#isDecided(refused)) this.#refused.delete(refused)
    this.#confirmations.prune((each) => this.#isDecided(each))
  }

  /** Complete records that are in no `history` yet. */
  #undecided(): readonly SignedDay[] {
    return [...this.#complete.values()].filter(({ record }) => !this.#isDecided(record.day))
  }

  /**
   * The records in the `history` of one. Nobody signs the list of their days, but the root proves it.
   *
   * @returns undefined while this node does not know all of them
   */
  #historyOf({ record, historyDays }: UnsignedDay, sent?: EarlierRecords): readonly DayRecord[] | undefined {
    const days = [...new Set(historyDays)].toSorted((a, b) => a - b)
    const records = days.flatMap((day) => sent?.get(day) ?? this.#recordOf(day) ?? [])
    return computeRecordsRoot(records.map(computeRecordId)) === record.history ? records : undefined
  }

  /** A record of a day, which need not be the one that counts. */
  #recordOf(day: DayNumber): DayRecord | undefined {
    const known = this.#complete.get(day) ?? this.#signed.get(day) ?? this.#waiting.get(day)
    return this.#decided.get(day) ?? known?.record
  }

  #isNewest({ record }: UnsignedDay): boolean {
    return record.day > (this.#newest?.record.day ?? -Infinity)
  }

  /** Whether the newest record says for good which record a day has, or that it has none. */
  #isDecided(day: DayNumber): boolean {
    return day <= (this.#newest?.record.day ?? -Infinity) - HISTORY_DELAY_DAYS
  }

  /** Whether the newest record contains a record, or still could: what is completed later does not count. */
  #mayCount({ id, record }: UnsignedDay): boolean {
    return !this.#isDecided(record.day) || this.getDecidedId(record.day) === id
  }

  /** How many records of a day a signer has announced or signed. */
  #countOf(kind: 'announced' | 'signatures', signer: Address, day: DayNumber): number {
    return [...(this.#attempts.get(day)?.values() ?? [])].filter((attempt) => attempt[kind].has(signer)).length
  }

  #attempt(day: DayNumber, id: DayRecordId): Attempt {
    const attempts = getOrInsert(this.#attempts, day, () => new Map())
    return getOrInsert(attempts, id, () => ({ day: undefined, announced: new Map(), signatures: new Map() }))
  }
}
