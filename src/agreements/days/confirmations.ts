import type { Address } from '../../protocol/address.ts'
import {
  type DayNumber,
  type DayRecordId,
  ANCESTOR_DELAY_DAYS,
  type CompactSignedDay,
} from '../../protocol/days/day-record.ts'
import type { VerifiedSignature } from '../../protocol/statement.ts'

/** Limits the memory that a dishonest signer can use. An honest signer needs at most {@link ANCESTOR_DELAY_DAYS}. */
const MAX_CONFIRMATIONS_PER_SIGNER = 2 * ANCESTOR_DELAY_DAYS

/** A current signer's signed claim that a day record is genuine, because the signer has known it since the day was signed. */
export interface Confirmation extends VerifiedSignature {
  readonly day: DayNumber
  readonly id: DayRecordId
}

/** Distinguishes today's signers from former signers, whose keys are still valid for past days. */
export interface CurrentSigners {
  /** Whether these signers include enough of today's signers to vouch for a record. */
  readonly areEnoughCurrentSigners: (signers: Iterable<Address>) => boolean
  readonly isCurrentSigner: (signer: Address) => boolean
}

/**
 * Collects confirmations of *day records*, the signed summaries of a day's prices, whose signers have since left the network.
 *
 * Former signers keep their keys, so they could sign a forged record of a past day at any time. Confirmations from current
 * signers distinguish a genuine record from such a forgery. A record needs confirmations only until its day is *decided*. Every
 * record contains a hash of older records, and a day is decided once that hash in a later record covers it.
 */
export class Confirmations {
  readonly #currentSigners: CurrentSigners
  readonly #bySigner = new Map<Address, readonly Confirmation[]>()

  constructor(currentSigners: CurrentSigners) {
    this.#currentSigners = currentSigners
  }

  /** @returns whether the confirmation was added */
  add(confirmation: Confirmation): boolean {
    const { day, signer } = confirmation
    const known = this.#bySigner.get(signer) ?? []
    if (known.length >= MAX_CONFIRMATIONS_PER_SIGNER) return false
    if (known.some((other) => other.day === day)) return false
    if (!this.#currentSigners.isCurrentSigner(signer)) return false

    this.#bySigner.set(signer, [...known, confirmation])
    return true
  }

  getAll(): readonly Confirmation[] {
    return [...this.#bySigner.values()].flat()
  }

  /** Whether enough current signers have signed or confirmed a record. */
  isConfirmed(signedDay: CompactSignedDay): boolean {
    return this.#currentSigners.areEnoughCurrentSigners(this.#getSupporters(signedDay))
  }

  /** Whether a signer still has to confirm a record, so that nodes that don't have the record yet will accept it. */
  isNeededFrom(signedDay: CompactSignedDay, signer: Address): boolean {
    if (!this.#currentSigners.isCurrentSigner(signer)) return false
    return !this.isConfirmed(signedDay) && !this.#getSupporters(signedDay).includes(signer)
  }

  /** Removes the confirmations of decided days, which no longer need any. */
  prune(isDecided: (day: DayNumber) => boolean): void {
    for (const [signer, confirmations] of this.#bySigner) {
      const undecided = confirmations.filter(({ day }) => !isDecided(day))
      this.#bySigner.set(signer, undecided)
    }
  }

  /** Returns the signers that have signed or confirmed a record. */
  #getSupporters({ id, signatures }: CompactSignedDay): readonly Address[] {
    const confirmations = this.getAll().filter((confirmation) => confirmation.id === id)
    return [...new Set([...signatures.keys(), ...confirmations.map(({ signer }) => signer)])]
  }
}
