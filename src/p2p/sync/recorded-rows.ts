import type { Clock } from '../../lib/clock.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import { getDayOfRound } from '../../protocol/days/day-record.ts'
import { MAX_SIGNATURES, type SettingsByRound } from '../../protocol/network.ts'
import { type Attestation, type Round, type StatementId, getRoundAt } from '../../protocol/statement.ts'
import { getFewestWithHonestPeer } from '../../protocol/trust/thresholds.ts'

/** A longer history takes several sessions with each signer. */
const MAX_POSTPONED_ROWS_PER_SIGNER = 50_000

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
 * A record lists only ids, so a dishonest peer could remove or add signatures, and a stored row never changes. A copy is therefore
 * accepted only if it is at least as good as the copies of so many signers that one of them is honest.
 */
export class RecordedRows {
  readonly #components: RecordedRowsComponents
  /** For each signer, the ranks of the postponed copies that its node has sent. */
  readonly #ranksBySigner = new Map<string, RecentMap<StatementId, number>>()

  constructor(components: RecordedRowsComponents) {
    this.#components = components
  }

  /** A skipped row can only become acceptable when this number changes. */
  countRecords(): number {
    return this.#components.getRecords()?.count() ?? 0
  }

  /** Returns the function that judges the rows of one session. */
  createJudge(peerId: string): (row: Attestation) => Promise<RowVerdict> {
    const { settings, getRecords } = this.#components
    let copying: Promise<boolean> | undefined

    return async (row) => {
      const { round } = row.statement
      const records = getRecords()
      if (records === undefined) return 'skip'

      let signedIds = await records.readSignedIds(round)
      const hasDayEnded = getDayOfRound(round, settings) < getDayOfRound(this.#currentRound, settings)
      // The cursor passes skipped rows, so first ask for their record. Any peer may be a signer whose status hasn't arrived yet.
      if (signedIds === undefined && hasDayEnded) {
        copying ??= records.copyFrom(peerId)
        if (!(await copying)) return 'postpone'
        signedIds = await records.readSignedIds(round)
      }

      return signedIds?.has(row.id) === true ? this.#judgeCopy(row, peerId) : 'skip'
    }
  }

  #judgeCopy(row: Attestation, peerId: string): RowVerdict {
    const { settings, getSigners } = this.#components
    const rank = this.#rankCopy(row)
    for (const signer of getSigners(peerId)) {
      const ranks = getOrInsert(
        this.#ranksBySigner,
        signer,
        () => new RecentMap<StatementId, number>({ limit: MAX_POSTPONED_ROWS_PER_SIGNER }),
      )
      ranks.set(row.id, rank)
    }

    const allRanks = [...this.#ranksBySigner.values()]
    const matchedSigners = allRanks.filter((ranks) => rank >= (ranks.get(row.id) ?? Infinity)).length
    if (matchedSigners < getFewestWithHonestPeer(settings.signers.getSizeAt(this.#currentRound))) return 'postpone'

    for (const ranks of allRanks) ranks.delete(row.id)
    return 'accept'
  }

  /** The better copy has fewer signatures of unlisted keys, which anybody can add, and then more of listed keys. */
  #rankCopy({ signatures }: Attestation): number {
    const { entries } = this.#components.settings.signers
    const listedCount = [...signatures.keys()].filter((key) => entries.some(({ address }) => address === key)).length
    const unlistedCount = signatures.size - listedCount
    return listedCount - unlistedCount * MAX_SIGNATURES
  }

  get #currentRound(): Round {
    const { clock, settings } = this.#components
    return getRoundAt(clock.now().wallMs, settings.intervalMs)
  }
}
