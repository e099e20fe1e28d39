import type { Components } from '../../lib/components.ts'
import type { Address } from '../../protocol/address.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import { getRoundAt } from '../../protocol/statement.ts'
import { getMajority } from '../../protocol/trust/thresholds.ts'
import { type ClockMonitor, MIN_COMPARED_SIGNERS } from './clock-monitor.ts'
import { MAX_CO_SIGN_AHEAD_MS } from './timing.ts'

/** A node that meets its peers for the first time needs their statuses, which they send within 9 s of connecting. */
export const FIRST_CLOCK_CHECK_TIMEOUT_MS = 10_000
const POLL_MS = 20

export interface FirstClockCheckComponents extends Pick<Components, 'clock' | 'logger'> {
  readonly settings: SettingsByRound
  readonly localSigner: Address
  readonly clockMonitor: Pick<ClockMonitor, 'recordResponse' | 'getProblem'>
  /** Returns the connected peers that respond to sync requests. */
  readonly listPeers: () => readonly string[]
  /** Returns the last peer id that a signer has claimed. */
  readonly findPeer: (signer: Address) => string | undefined
  /** Asks a peer for its wall clock. Resolves with undefined if the peer doesn't report it. */
  readonly readClock: (peerId: string) => Promise<number | undefined>
}

/**
 * Gives the clock monitor the other signers' times before a node's first proposal. With a clock that is ahead, the node would
 * propose the current price for a future round, and a dishonest signer could keep that proposal as evidence for a false price.
 *
 * The check waits only while most peers, and at least two, have either not responded or reported an earlier time. No single peer
 * can therefore delay the proposal. Whether the clock is wrong is left to the monitor, which counts only signers.
 *
 * @throws the signal's reason when it aborts
 */
export async function checkClockAtStartup(components: FirstClockCheckComponents, signal: AbortSignal): Promise<void> {
  const { clock, logger, settings, localSigner, clockMonitor, listPeers, findPeer, readClock } = components
  if (settings.signers.open) return

  const startedAt = clock.now()
  const round = getRoundAt(startedAt.wallMs, settings.intervalMs)
  const otherSigners = settings.signers.getSignersAt(round).filter((signer) => signer !== localSigner)
  if (otherSigners.length < MIN_COMPARED_SIGNERS) return

  const askedPeers = new Set<string>()
  const peersWithoutObjection = new Set<string>()

  /** As long as some signer's peer id is unknown, any peer may be that signer's. */
  function listPossibleSignerPeers(): readonly string[] {
    const signerPeers = new Set(otherSigners.map(findPeer))
    return signerPeers.has(undefined) ? listPeers() : listPeers().filter((peerId) => signerPeers.has(peerId))
  }

  async function ask(peerId: string): Promise<void> {
    const requestedAt = clock.now()
    const reportedMs = await readClock(peerId)
    const isLocalClockAhead = reportedMs !== undefined && requestedAt.wallMs - reportedMs > MAX_CO_SIGN_AHEAD_MS
    if (!isLocalClockAhead) peersWithoutObjection.add(peerId)
    if (reportedMs === undefined) return

    // If the peer's signer is still unknown, the monitor asks again when its status arrives.
    for (const signer of otherSigners) {
      if (findPeer(signer) === peerId) clockMonitor.recordResponse(signer, { reportedMs, requestedAt })
    }
  }

  while (clock.now().monoMs - startedAt.monoMs < FIRST_CLOCK_CHECK_TIMEOUT_MS) {
    const peers = listPossibleSignerPeers()
    const doubtfulPeers = peers.filter((peerId) => !peersWithoutObjection.has(peerId))
    const mayBeAhead = doubtfulPeers.length >= Math.max(MIN_COMPARED_SIGNERS, getMajority(peers.length))
    if (!mayBeAhead || clockMonitor.getProblem() !== undefined) return

    for (const peerId of peers) {
      if (askedPeers.has(peerId)) continue
      askedPeers.add(peerId)
      ask(peerId).catch((error: unknown) => logger.bug("failed to read a peer's clock; please report this", { error }))
    }
    await clock.sleep(POLL_MS, signal)
  }
}
