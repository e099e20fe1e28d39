// Decides which peers a node dials. The functions are pure, so that the simulator uses the same rules as a real node.

import type { Random } from '../../lib/clock.ts'
import { MAX_REPORTED_PEERS } from '../../protocol/status.ts'
import type { KnownPeer } from './known-peers.ts'

/** Until it knows all other signers, a signing node aims for at least this many connections. Gossipsub's mesh uses 4 to 12 of them. */
export const MIN_TARGET_PEERS = 12

/**
 * The largest network in which every signer connects to every other. A direct connection saves traffic only if other nodes know of
 * it and stop forwarding. They learn of it from the status message of either signer, which lists a limited number of peers.
 */
export const MAX_FULL_MESH_SIZE: number = 2 * MAX_REPORTED_PEERS + 1

/** The connections that a node wants, not counting those to bootstrap nodes and browsers. */
export interface PeerGoal {
  /** The node dials any peer while it has fewer connections than this. */
  readonly targetPeers: number
  /** The node dials these peers even if it has enough connections. */
  readonly requiredPeers: readonly string[]
}

/**
 * Returns the goal of a signing node. If all signers are connected to each other, every message reaches them directly and nobody
 * has to forward it, which saves most of the traffic.
 *
 * @param signerCount - the size of the signer set, which is Infinity in an open network
 * @param signerPeers - the known peer ids of the other signers, including those that are offline
 */
export function getSignerPeerGoal(signerCount: number, signerPeers: readonly string[]): PeerGoal {
  if (signerCount > MAX_FULL_MESH_SIZE) return { targetPeers: MIN_TARGET_PEERS, requiredPeers: [] }
  // Once all signers are known, a search can't find anybody whom this node needs. Other nodes open their connections themselves.
  const knowsAllSigners = signerPeers.length > 0 && signerPeers.length >= signerCount - 1
  if (knowsAllSigners) return { targetPeers: signerPeers.length, requiredPeers: signerPeers }
  return { targetPeers: Math.max(MIN_TARGET_PEERS, signerCount - 1), requiredPeers: signerPeers }
}

/** The properties of a known peer that the selection depends on. */
interface DialCandidate extends Pick<KnownPeer, 'peerId' | 'wasConnected'> {
  readonly dials: Pick<KnownPeer['dials'], 'consecutiveFailures'>
}

interface DialNeeds {
  /** How many more connections are needed to reach the target, assuming that the dials in progress succeed. */
  readonly missingPeers: number
  /** The required peers that are not connected. */
  readonly requiredPeers: readonly string[]
}

/**
 * Selects which peers to dial, in order. Peers with the fewest failures come first, then required peers, then peers that were
 * connected before. Ties are broken at random, so that nodes don't all dial the same peer.
 *
 * @param candidates - the peers that are not connected and may be dialed now
 */
export function selectPeersToDial<Candidate extends DialCandidate>(
  candidates: readonly Candidate[],
  { missingPeers, requiredPeers }: DialNeeds,
  random: Random,
): Candidate[] {
  const required = new Set(requiredPeers)
  // A lower rank is better. Each weight exceeds the sum of all later terms, so a criterion only matters if the earlier ones are tied.
  const computeRank = ({ peerId, dials, wasConnected }: DialCandidate): number =>
    4 * dials.consecutiveFailures + (required.has(peerId) ? 0 : 2) + (wasConnected ? 0 : 1) + random()

  const ranked = candidates.map((candidate) => ({ candidate, rank: computeRank(candidate) }))
  const bestFirst = ranked.toSorted((a, b) => a.rank - b.rank).map(({ candidate }) => candidate)
  return bestFirst.filter(({ peerId }, index) => index < missingPeers || required.has(peerId))
}
