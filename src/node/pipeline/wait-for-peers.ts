import type { Clock } from '../../lib/clock.ts'
import { MAX_FULL_MESH_SIZE } from '../../p2p/peers/peer-selection.ts'
import { countReachableOthers } from '../../protocol/trust/thresholds.ts'

/** The node gives up when no new peer has connected for a while. That time grows with the number of peers that it wants. */
const MIN_STALL_TIMEOUT_MS = 10_000
const STALL_TIMEOUT_PER_PEER_MS = 2_000
/** Even a steady trickle of peers delays the first proposal by no more than this. */
const MAX_WAIT_MS = 90_000
const POLL_MS = 50

export interface WaitForPeersOptions {
  readonly clock: Clock
  /** Counts the peers that receive this node's price messages. */
  readonly countPeers: () => number
  readonly minimumSigners: number
  /** The size of the signer set, which is Infinity in an open network. */
  readonly signerCount: number
  readonly signal: AbortSignal
}

/**
 * Waits after startup until a node has enough peers to propose: enough for a quorum, and two thirds of the other signers.
 *
 * When a large network starts all at once, its first rounds would otherwise run over a sparse mesh, where every message
 * is forwarded many times. That load would in turn slow down the new connections that the mesh needs.
 *
 * @throws the signal's reason when it aborts
 */
export async function waitForPeers(options: WaitForPeersOptions): Promise<void> {
  const { clock, countPeers, signal } = options
  const wantedPeers = getWantedPeerCount(options)
  const stallTimeoutMs = Math.max(MIN_STALL_TIMEOUT_MS, wantedPeers * STALL_TIMEOUT_PER_PEER_MS)

  const startedAtMs = clock.now().monoMs
  let lastProgressMs = startedAtMs
  // Only a new maximum counts as progress, so a peer that keeps reconnecting can't prolong the wait.
  let maxPeerCount = 0
  for (let peerCount = countPeers(); peerCount < wantedPeers; peerCount = countPeers()) {
    const nowMs = clock.now().monoMs
    if (peerCount > maxPeerCount) {
      maxPeerCount = peerCount
      lastProgressMs = nowMs
    }

    const hasStalled = nowMs - lastProgressMs >= stallTimeoutMs
    if (hasStalled || nowMs - startedAtMs >= MAX_WAIT_MS) return
    await clock.sleep(POLL_MS, signal)
  }
}

function getWantedPeerCount({ minimumSigners, signerCount }: WaitForPeersOptions): number {
  const peersForQuorum = minimumSigners - 1
  // In a larger network, nodes don't try to connect to every signer.
  if (signerCount > MAX_FULL_MESH_SIZE) return peersForQuorum

  return Math.max(peersForQuorum, countReachableOthers(signerCount))
}
