import type { Address } from '../protocol/address.ts'
import { type DayNumber, HISTORY_DELAY_DAYS, type SignedDay } from '../protocol/days/day-record.ts'
import type { Announcement } from './day-agreement.ts'

/** Records that one signer can confirm while no later one contains them. Honest ones confirm at most {@link HISTORY_DELAY_DAYS}. */
const MAX_CONFIRMATIONS_PER_SIGNER = 2 * HISTORY_DELAY_DAYS

export interface CurrentSigners {
  /** Whether enough of them are signers today: former ones can still sign the days of their time. */
  readonly areEnoughCurrentSigners: (signers: Iterable<Address>) => boolean
  readonly isCurrentSigner: (signer: Address) => boolean
}

/**
 * What signers of today say of complete records whose signers have left. It tells records that honest signers have known in time
 * from those that former signers may have signed today. Only records that are in no `history` yet need this.
 */
export class Confirmations {
  readonly #today: CurrentSigners
  readonly #bySigner = new Map<Address, readonly Announcement[]>()

  constructor(today: CurrentSigners) {
    this.#today = today
  }

  /** @returns whether it is new */
  add(confirmation: Announcement): boolean {
    const { day, signer } = confirmation
    const known = this.#bySigner.get(signer) ?? []
    const isKnown = known.length >= MAX_CONFIRMATIONS_PER_SIGNER || known.some((each) => each.day === day)
    if (isKnown || !this.#today.isCurrentSigner(signer)) return false
    this.#bySigner.set(signer, [...known, confirmation])
    return true
  }

  getAll(): readonly Announcement[] {
    return [...this.#bySigner.values()].flat()
  }

  /** Whether enough signers of today have signed or confirmed a record. */
  isConfirmed(day: SignedDay): boolean {
    return this.#today.areEnoughCurrentSigners(this.#signersOf(day))
  }

  /** Whether a signer has to confirm a record, so that nodes that lack it can take it. */
  isNeededFrom(day: SignedDay, signer: Address): boolean {
    return this.#today.isCurrentSigner(signer) && !this.isConfirmed(day) && !this.#signersOf(day).includes(signer)
  }

  /** Forgets those of days that need none any more. */
  prune(isDecided: (day: DayNumber) => boolean): void {
    for (const [signer, confirmations] of this.#bySigner) {
      const undecided = confirmations.filter(({ day }) => !isDecided(day))
      this.#bySigner.set(signer, undecided)
    }
  }

  #signersOf({ id, signatures }: SignedDay): readonly Address[] {
    const confirmed = this.getAll().filter((each) => each.id === id)
    return [...new Set([...signatures.keys(), ...confirmed.map(({ signer }) => signer)])]
  }
}
