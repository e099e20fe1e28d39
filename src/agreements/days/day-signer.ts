import type { TypedDataSigner } from '../../core/keys/typed-data-signer.ts'
import type { Clock } from '../../lib/clock.ts'
import {
  type DayNumber,
  type DayTiming,
  type UnsignedDay,
  getAnnouncementDataToSign,
  getConfirmationDataToSign,
  getDayDataToSign,
  getEndorsementDataToSign,
  getFirstRoundOfDay,
} from '../../protocol/days/day-record.ts'
import type { DayAgreement, DayAgreementOptions, DayTask } from './day-agreement.ts'

/** The records that the node's key has signed, stored on the node's disk so that it never signs a day twice. */
export interface DaySigningHistory {
  load(): DayAgreementOptions['signed']
  /**
   * Returns once the record is on disk.
   *
   * @throws if the key has signed a different record of that day, or the write fails
   */
  save(day: UnsignedDay): void
}

interface DaySignerComponents {
  readonly agreement: DayAgreement
  readonly clock: Clock
  readonly key: TypedDataSigner
  readonly settings: DayTiming
  readonly signingHistory: DaySigningHistory
  /** Returns the Unix time since which everything that the key has signed is on record, or Infinity if the key must not sign. */
  readonly getSigningHistoryStartMs: () => number
  /** Called after each new signature. */
  readonly scheduleBroadcast: () => void
}

/** Makes the signatures that the agreement calls for with the local key, and hands them to the agreement. */
export class DaySigner {
  readonly #components: DaySignerComponents
  readonly #agreement: DayAgreement

  constructor(components: DaySignerComponents) {
    this.#components = components
    this.#agreement = components.agreement
  }

  /** Whether the key may sign anything at all. */
  get isActive(): boolean {
    return this.#components.getSigningHistoryStartMs() < Infinity
  }

  /**
   * The key must never sign a day twice, and a day can be signed only after it ends. So it is safe to sign a day if the signing history
   * began before that day ended, because that history then contains any signature that the key has made for the day.
   */
  canSign(day: DayNumber): boolean {
    const { settings, getSigningHistoryStartMs } = this.#components
    return getFirstRoundOfDay(day + 1, settings) * settings.intervalMs >= getSigningHistoryStartMs()
  }

  /** Announces or signs a record. */
  async performTask({ kind, day: unsignedDay }: DayTask): Promise<void> {
    const { settings, key, signingHistory, scheduleBroadcast } = this.#components
    const { id, record } = unsignedDay
    if (kind === 'announce') {
      const signature = await key.sign(getAnnouncementDataToSign(settings.network, record.day, id))
      this.#agreement.addAnnouncement({ day: record.day, id, signer: key.address, signature })
    } else {
      // The decision is already on disk if this only recreates a signature that was lost in a crash.
      if (!this.#agreement.records.hasSigned(record.day)) signingHistory.save(unsignedDay)
      this.#agreement.records.recordSigned(unsignedDay)
      const signature = await key.sign(getDayDataToSign(record))
      this.#agreement.addSignatures({ ...unsignedDay, signatures: new Map([[key.address, signature]]) })
    }
    scheduleBroadcast()
  }

  async endorseRecords(today: DayNumber): Promise<void> {
    const { clock, settings, key, scheduleBroadcast } = this.#components
    for (const { day, id } of this.#agreement.getRecordsToEndorse(today, clock.now().monoMs)) {
      const signature = await key.sign(getEndorsementDataToSign(settings.network, day, id))
      this.#agreement.addEndorsement({ day, id, signer: key.address, signature })
      scheduleBroadcast()
    }
  }

  async confirmRecords(): Promise<void> {
    const { settings, key, scheduleBroadcast } = this.#components
    for (const { id, record } of this.#agreement.records.getDaysToConfirm()) {
      const signature = await key.sign(getConfirmationDataToSign(settings.network, record.day, id))
      this.#agreement.records.addConfirmation({ day: record.day, id, signer: key.address, signature })
      scheduleBroadcast()
    }
  }
}
