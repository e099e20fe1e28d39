// Keeps the signers from splitting their signatures between two records of one day, which could leave it unsigned.
//
// Each signer *announces* the record that it computes from its table, and announces another if late rows change the
// table. A record is *permitted* once it has as many announcements as it needs signatures. Several records can be
// permitted, but a signer may sign only one per day. Before signing, the signers therefore tell each other which
// permitted records they are considering, by *endorsing* them.

import { getOrInsert } from '../../lib/memoize.ts'
import type { Address } from '../../protocol/address.ts'
import type { DayNumber, DayRecordId, DaySigners, UnsignedDay } from '../../protocol/days/day-record.ts'
import { getFewestWithHonestSigner } from '../../protocol/trust/thresholds.ts'
import type { Candidate, CandidatePool } from './candidate-pool.ts'

/** The length of one step. All honest signers choose the same record if their messages arrive within half of this time. */
export const STEP_MS = 10_000
/** How long after its choice a signer waits for the contents of the chosen record, before it settles for another record. */
export const CONTENTS_WAIT_MS = 120_000

interface RecordChoiceOptions {
  readonly localSigner: Address
  readonly getSigners: (day: DayNumber) => DaySigners
}

/**
 * Chooses which record of a day the local signer signs, so that all honest signers sign the same one.
 *
 * Choosing at a fixed deadline wouldn't work. A dishonest signer could send the last missing announcement of a second
 * record just before the deadline, and to only some of the signers. So each record that one honest signer considers
 * must reach all others in time. This is the relay rule of Dolev and Strong, "Authenticated algorithms for Byzantine
 * agreement":
 *
 * 1. A signer *endorses* the first permitted record that it sees, and starts counting steps.
 * 2. In step k, it also endorses each permitted record that k other signers have endorsed. With its own endorsement, the record then
 *    has enough for the other signers' step k + 1.
 * 3. The last step requires so many endorsements that one of them is honest. So all honest signers end up having endorsed the same
 *    records, and they sign the one with the lowest id.
 *
 * Slow messages can cost a day its record, but can never give it two, because a signer still signs only once.
 */
export class RecordChoice {
  readonly #candidates: CandidatePool
  readonly #options: RecordChoiceOptions
  /** When this node first saw a permitted record of each day. */
  readonly #startedAtMs = new Map<DayNumber, number>()

  constructor(candidates: CandidatePool, options: RecordChoiceOptions) {
    this.#candidates = candidates
    this.#options = options
  }

  /** Returns the permitted records of a day, sorted by id. */
  getPermitted(day: DayNumber): readonly Candidate[] {
    const { requiredSignatures } = this.#options.getSigners(day)
    return this.#candidates
      .getEntries(day)
      .map(([, candidate]) => candidate)
      .filter(({ announcements }) => announcements.size >= requiredSignatures)
      .toSorted((a, b) => (a.id < b.id ? -1 : 1))
  }

  /** Returns the records that the local signer has to endorse now. The first call that finds a permitted record starts the steps. */
  selectRecordsToEndorse(day: DayNumber, nowMs: number): readonly DayRecordId[] {
    const permitted = this.getPermitted(day)
    // A node that joins late can see several records at once. It starts with the one that the others are most likely to choose.
    const [mostEndorsed] = permitted.toSorted((a, b) => b.endorsements.size - a.endorsements.size)
    if (mostEndorsed === undefined) return []

    const startedAtMs = getOrInsert(this.#startedAtMs, day, () => nowMs)
    const unendorsed = permitted.filter((candidate) => !this.#isEndorsedLocally(candidate))
    const isFirstEndorsement = unendorsed.length === permitted.length
    const step = Math.floor((nowMs - startedAtMs) / STEP_MS) + 1
    const isOpen = nowMs < this.#getChoiceTimeMs(day)

    const isInTime = (candidate: Candidate): boolean =>
      (isFirstEndorsement && candidate === mostEndorsed) || (isOpen && candidate.endorsements.size >= step)
    return unendorsed.filter(isInTime).map(({ id }) => id)
  }

  /**
   * Returns the record to sign, or undefined if the local signer has to wait.
   *
   * @param maySign - rules out the records that the local signer must not sign, whatever the others do
   */
  choose(day: DayNumber, nowMs: number, maySign: (record: UnsignedDay) => boolean): UnsignedDay | undefined {
    const { requiredSignatures } = this.#options.getSigners(day)
    const permitted = this.getPermitted(day).filter(
      ({ unsignedDay }) => unsignedDay === undefined || maySign(unsignedDay),
    )

    // Once half of the required signers have signed one record, the rest are too few to complete another.
    const onlyViable = permitted.find(({ signatures }) => signatures.size >= requiredSignatures / 2)
    if (onlyViable !== undefined) return onlyViable.unsignedDay

    const choiceTimeMs = this.#getChoiceTimeMs(day)
    if (nowMs < choiceTimeMs) return undefined

    // If this node has not computed the chosen record, its contents arrive with the first signature. They never do if all nodes that
    // computed it have restarted, but then nobody has signed it either.
    const chosen = permitted.find((candidate) => this.#isEndorsedLocally(candidate))?.unsignedDay
    if (chosen !== undefined || nowMs < choiceTimeMs + CONTENTS_WAIT_MS) return chosen
    return permitted.find(({ unsignedDay }) => unsignedDay !== undefined)?.unsignedDay
  }

  /** Returns when the steps of a day next come to an end, or Infinity if none are running. */
  getNextChoiceTimeMs(nowMs: number): number {
    const times = Array.from(this.#startedAtMs.keys(), (day) => this.#getChoiceTimeMs(day))
    return Math.min(...times.filter((timeMs) => timeMs > nowMs))
  }

  deleteDay(day: DayNumber): void {
    this.#startedAtMs.delete(day)
  }

  /** Returns when the last step ends, or Infinity if the steps have not started. */
  #getChoiceTimeMs(day: DayNumber): number {
    const stepCount = getFewestWithHonestSigner(this.#options.getSigners(day).requiredSignatures)
    return (this.#startedAtMs.get(day) ?? Number.POSITIVE_INFINITY) + stepCount * STEP_MS
  }

  #isEndorsedLocally({ endorsements }: Candidate): boolean {
    return endorsements.has(this.#options.localSigner)
  }
}
