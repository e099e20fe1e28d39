import type { Clock } from '../../lib/clock.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { Address } from '../../protocol/address.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import { type Round, getRoundAt } from '../../protocol/statement.ts'
import { countOthersInQuorum } from '../../protocol/trust/round-rules.ts'

/** Only the statuses that were sent during a round count for it, so few rounds can be waiting for one. */
const MAX_OPEN_ROUNDS = 16
/** Confirmed rounds are remembered so that their rows can still be written after an outage of the database. */
const MAX_CONFIRMED_ROUNDS = 20_000

interface OpenRound {
  /** When the round got its first row. Until then, a signer may have been waiting for a change that it had signed. */
  readonly sinceMs: number
  readonly signers: Set<Address>
}

interface ConfirmationComponents {
  readonly clock: Clock
  readonly settings: SettingsByRound
  readonly localSigner: Address
}

/**
 * Finds the rounds in which the statuses of a quorum had this node's settings. Statuses travel by gossip, so this works without a
 * connection to their signers. A confirmed round says nothing about earlier ones, because a change can be undone.
 */
export class StatusConfirmations {
  readonly #components: ConfirmationComponents
  readonly #openRounds = new RecentMap<Round, OpenRound>({ limit: MAX_OPEN_ROUNDS })
  readonly #confirmedRounds = new RecentMap<Round, true>({ limit: MAX_CONFIRMED_ROUNDS })

  constructor(components: ConfirmationComponents) {
    this.#components = components
  }

  isConfirmed(round: Round): boolean {
    return this.#confirmedRounds.has(round)
  }

  /** Call this when a round has a row. Only the first call counts. */
  open(round: Round): void {
    const { clock, settings } = this.#components
    const sinceMs = clock.now().wallMs
    const hasEnded = round < getRoundAt(sinceMs, settings.intervalMs)
    if (!hasEnded && !this.#openRounds.has(round)) this.#openRounds.set(round, { sinceMs, signers: new Set() })
  }

  /**
   * Records a status that has this node's settings.
   *
   * @returns whether that has confirmed its round
   */
  add(signer: Address, sentAtMs: number): boolean {
    const { settings, localSigner } = this.#components
    const round = getRoundAt(sentAtMs, settings.intervalMs)
    const open = this.#openRounds.get(round)
    if (open === undefined || sentAtMs < open.sinceMs || this.isConfirmed(round)) return false
    if (signer === localSigner || !settings.signers.allows(signer, round)) return false

    open.signers.add(signer)
    if (open.signers.size < countOthersInQuorum(settings, localSigner, sentAtMs)) return false
    this.#confirmedRounds.set(round, true)
    return true
  }
}
