import type { Clock } from '../../lib/clock.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import { getDayOfRound } from '../../protocol/days/day-record.ts'
import { type UtcDay, getUtcDay } from '../../protocol/history.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import { type Attestation, type Round, getRoundAt } from '../../protocol/statement.ts'

/** The records of days that a node has verified. */
export interface DayRecords {
  /** Returns the ids in the record of a round's day, or undefined if the node has no such record. */
  readonly readSignedIds: (round: Round) => Promise<ReadonlySet<string> | undefined>
  /** Copies the missing records from a peer, and returns whether that has succeeded. It never rejects. */
  readonly copyFrom: (peerId: string) => Promise<boolean>
  readonly count: () => number
}

interface RecordedRowsComponents {
  readonly clock: Clock
  readonly settings: SettingsByRound
  /** Returns undefined in an open network. */
  readonly getRecords: () => DayRecords | undefined
  readonly getSigners: (peerId: string) => readonly string[]
}

/** `postpone` means that a later session has to decide. */
export type RowVerdict = 'accept' | 'postpone' | 'skip'

/**
 * Decides about a peer's rows that have no quorum under this node's settings. Such a row is valid if the record of its day lists it.
 *
 * A record lists only ids, so a dishonest peer could remove signatures from any row, and the stored copy would never get them back. The
 * rows of a day are therefore accepted only once so many signers have had no better copies that one of those signers is honest.
 */
export class RecordedRows {
  readonly #components: RecordedRowsComponents
  /** The signers whose nodes have sent all of their rows of a day, of which some were postponed. */
  readonly #triedSigners = new Map<UtcDay, Set<string>>()

  constructor(components: RecordedRowsComponents) {
    this.#components = components
  }

  /** A skipped row can only become acceptable when this number changes. */
  countRecords(): number {
    return this.#components.getRecords()?.count() ?? 0
  }

  /** Returns the function that judges the rows of one session. */
  createJudge(peerId: string): (row: Attestation) => Promise<RowVerdict> {
    const { settings, getRecords, getSigners } = this.#components
    let copying: Promise<boolean> | undefined

    return async ({ id, statement: { round, observedAt } }) => {
      const records = getRecords()
      if (records === undefined) return 'skip'

      let signedIds = await records.readSignedIds(round)
      const hasDayEnded = getDayOfRound(round, settings) < getDayOfRound(this.#currentRound, settings)
      // A session with a signer moves the cursor, so it must not skip rows just because their record hasn't arrived yet.
      if (signedIds === undefined && hasDayEnded && getSigners(peerId).length > 0) {
        copying ??= records.copyFrom(peerId)
        if (!(await copying)) return 'postpone'
        signedIds = await records.readSignedIds(round)
      }

      if (signedIds?.has(id) !== true) return 'skip'
      return this.#includesHonestSigner(getUtcDay(observedAt), peerId) ? 'accept' : 'postpone'
    }
  }

  /** Call this when a peer has sent all of its rows of a day, and some of them were postponed. */
  recordAttempt(day: UtcDay, peerId: string): void {
    for (const signer of this.#components.getSigners(peerId)) {
      getOrInsert(this.#triedSigners, day, () => new Set<string>()).add(signer)
    }
  }

  #includesHonestSigner(day: UtcDay, peerId: string): boolean {
    const { settings, getSigners } = this.#components
    const signers = new Set([...(this.#triedSigners.get(day) ?? []), ...getSigners(peerId)])
    // Fewer than a third of the signers are assumed to be dishonest.
    return signers.size >= Math.max(1, settings.signers.getSizeAt(this.#currentRound) / 3)
  }

  get #currentRound(): Round {
    const { clock, settings } = this.#components
    return getRoundAt(clock.now().wallMs, settings.intervalMs)
  }
}
