import type { Address } from '../protocol/address.ts'
import { type DayNumber, HISTORY_DELAY, type SignedDay } from '../protocol/days/day-record.ts'
import type { Announcement } from './day-agreement.ts'

/** Records that one signer can confirm while no later one contains them. Honest ones confirm at most {@link HISTORY_DELAY}. */
const CONFIRMATIONS_LIMIT = 2 * HISTORY_DELAY

export interface SignersOfToday {
  /** Whether enough of them are signers today: former ones can still sign the days of their time. */
  readonly areOfPresent: (signers: Iterable<Address>) => boolean
  readonly isPresent: (signer: Address) => boolean
}

/**
 * What signers of today say of complete records whose signers have left. It tells records that honest signers have known in time
 * from those that former signers may have signed today. Only records that are in no `history` yet need this.
 */
export class Confirmations {
  readonly #today: SignersOfToday
  readonly #bySigner = new Map<Address, readonly Announcement[]>()

  constructor(today: SignersOfToday) {
    this.#today = today
  }

  /** @returns whether it is new */
  take(confirmation: Announcement): boolean {
    const { day, signer } = confirmation
    const known = this.#bySigner.get(signer) ?? []
    const isKnown = known.length >= CONFIRMATIONS_LIMIT || known.some((each) => each.day === day)
    if (isKnown || !this.#today.isPresent(signer)) return false
    this.#bySigner.set(signer, [...known, confirmation])
    return true
  }

  all(): readonly Announcement[] {
    return [...this.#bySigner.values()].flat()
  }

  /** Whether enough signers of today have signed or confirmed a record. */
  areEnoughFor(day: SignedDay): boolean {
    return this.#today.areOfPresent(this.#signersOf(day))
  }

  /** Whether a signer has to confirm a record, so that nodes that lack it can take it. */
  isMissing(day: SignedDay, signer: Address): boolean {
    return this.#today.isPresent(signer) && !this.areEnoughFor(day) && !this.#signersOf(day).includes(signer)
  }

  /** Forgets those of days that need none any more. */
  forget(isDecided: (day: DayNumber) => boolean): void {
    for (const [signer, confirmations] of this.#bySigner) {
      const undecided = confirmations.filter(({ day }) => !isDecided(day))
      this.#bySigner.set(signer, undecided)
    }
  }

  #signersOf({ id, signatures }: SignedDay): readonly Address[] {
    const confirmed = this.all().filter((each) => each.id === id)
    return [...new Set([...signatures.keys(), ...confirmed.map(({ signer }) => signer)])]
  }
}
