// A signer has one proposal per pair and round, which can be co-signed for only a minute. So it *holds* its proposal while no quorum
// would sign it. To the other signers, that looks like a price source that recovers late, so it needs no rule on their side.

import type { Clock } from '../../lib/clock.ts'
import type { Address } from '../../protocol/address.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import type { PriceStatement, Round } from '../../protocol/statement.ts'
import { countToleratedLiars } from '../../protocol/trust/thresholds.ts'
import type { ClockMonitor } from './clock-monitor.ts'
import { FIRST_CLOCK_CHECK_TIMEOUT_MS } from './first-clock-check.ts'
import { MAX_CO_SIGN_AGE_MS } from './timing.ts'

/** Whoever controls the connections can choose when a hold for peers ends. This limits that choice in long rounds. */
const MAX_PEER_HOLD_MS = 540_000

export type HoldReason = 'peers' | 'clock'

/** These phrases follow "the proposal is held", in the log and in `why`. */
export const HOLD_PURPOSES: Readonly<Record<HoldReason, string>> = {
  peers: 'to wait for a quorum of signers to connect',
  clock: "to wait for other signers to confirm this node's clock",
}

interface ProposalHoldComponents {
  readonly clock: Clock
  readonly settings: SettingsByRound
  readonly localSigner: Address
  readonly clockMonitor: Pick<ClockMonitor, 'getProblem' | 'getOffset' | 'getQuorumNowMs'>
  /** Counts the peers that receive this node's price messages. */
  readonly countPeers: () => number
  /** Lists the authors of the statuses that are still arriving on time. */
  readonly listOnlineKeys: () => readonly Address[]
  readonly listProposals: (round: Round) => readonly PriceStatement[]
  /** See `Signer.needsFirstSync`. */
  readonly needsFirstSync: () => boolean
}

interface RoundState {
  readonly round: Round
  /** On the monotonic clock. */
  readonly firstPriceAtMs: number
  isClockInDoubt: boolean
}

/** Decides whether this node's proposals must be held. */
export class ProposalHold {
  readonly #components: ProposalHoldComponents
  #state: RoundState | undefined
  /** When a proposal was last held for the signer's first sync, on the monotonic clock. */
  #unsyncedAtMs = Number.NEGATIVE_INFINITY

  constructor(components: ProposalHoldComponents) {
    this.#components = components
  }

  /**
   * Call this when a price of the current round arrives, and then repeatedly for as long as it is held.
   *
   * @returns undefined if the price may be proposed now
   */
  check(round: Round): HoldReason | undefined {
    if (!this.#isHoldAllowed(round)) return undefined
    if (this.#state?.round !== round) {
      this.#state = { round, firstPriceAtMs: this.#components.clock.now().monoMs, isClockInDoubt: false }
    }
    const state = this.#state

    // After the machine has slept, its clock seems to be ahead until the next statuses arrive.
    if (this.#components.clockMonitor.getProblem() !== undefined) state.isClockInDoubt = true
    else if (this.#isClockConfirmed()) state.isClockInDoubt = false
    if (state.isClockInDoubt) return 'clock'

    return this.#mustWaitForPeers(state) ? 'peers' : undefined
  }

  #isHoldAllowed(round: Round): boolean {
    const { settings, localSigner } = this.#components
    const { signers, intervalMs } = settings
    const { minimumSigners } = settings.at(round)
    const spareSigners = signers.getSizeAt(round) - minimumSigners
    // Signers that return together could be a second quorum, alone or with dishonest ones, and add a row to a final round.
    // An open network is exempt, because its rounds are final only once nothing more can be signed.
    const allowsTwoQuorums = !signers.open && spareSigners + countToleratedLiars({ minimumSigners }) >= minimumSigners
    return intervalMs > MAX_CO_SIGN_AGE_MS && !allowsTwoQuorums && signers.allows(localSigner, round)
  }

  /** Losing the signers that disagree corrects no clock, so this also uses the quorum's time, which includes expired samples. */
  #isClockConfirmed(): boolean {
    const { clock, clockMonitor } = this.#components
    const { wallMs } = clock.now()
    return clockMonitor.getOffset() !== undefined && wallMs <= (clockMonitor.getQuorumNowMs() ?? 0)
  }

  #mustWaitForPeers({ round, firstPriceAtMs }: RoundState): boolean {
    const { clock, settings, listProposals } = this.#components
    const { wallMs, monoMs } = clock.now()
    const isLastMinute = wallMs >= (round + 1) * settings.intervalMs - MAX_CO_SIGN_AGE_MS
    if (isLastMinute || monoMs - firstPriceAtMs >= MAX_PEER_HOLD_MS) return false

    if (this.#isMeetingFirstPeers()) return true
    if (this.#mayReachQuorum(round)) return false

    // Follow any recent proposal. A dishonest signer could otherwise release the others one by one, and pick among their prices.
    return !listProposals(round).some(({ observedAt }) => observedAt >= wallMs - MAX_CO_SIGN_AGE_MS)
  }

  #isMeetingFirstPeers(): boolean {
    const { clock, needsFirstSync } = this.#components
    const { monoMs } = clock.now()
    // Peers connect a moment before they sync, and the signer would drop a proposal in between.
    if (needsFirstSync()) {
      this.#unsyncedAtMs = monoMs
      return true
    }
    // The clock check at startup had no peer to ask, so allow time for the first statuses.
    return monoMs - this.#unsyncedAtMs < FIRST_CLOCK_CHECK_TIMEOUT_MS && !this.#isClockConfirmed()
  }

  #mayReachQuorum(round: Round): boolean {
    const { settings, localSigner, countPeers, listOnlineKeys } = this.#components
    const requiredOthers = settings.at(round).minimumSigners - 1
    const peerCount = countPeers()
    // Missing statuses alone must not cause a hold: a new node has none yet, and a dishonest peer can suppress them.
    if (peerCount >= requiredOthers) return true

    // Fewer peers are enough if they forward the messages of further signers.
    const otherSigners = listOnlineKeys().filter((key) => key !== localSigner && settings.signers.allows(key, round))
    return peerCount > 0 && otherSigners.length >= requiredOthers
  }
}
