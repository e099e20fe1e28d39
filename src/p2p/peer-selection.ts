// Decides which peers a node dials. The functions are pure, so that the simulator uses the same rules as a real node.

import type { Random } from '../lib/clock.ts'
import { MAX_REPORTED_PEERS } from '../protocol/status.ts'

/** The fewest connections that a signing node aims for. Gossipsub's mesh uses 4 to 12 of them. */
export const MIN_TARGET_PEERS = 12

/**
 * The largest network in which every signer connects to every other. A connection saves messages only if the status of
 * one of its two ends lists it, and each status lists a limited number of peers.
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
 * The goal of a signing node. If all signers are connected to each other, every message reaches them directly and nobody
 * has to forward it, which saves most of the traffic.
 *
 * @param signerCount - the size of the signer set, which is Infinity in an open network
 * @param signerPeers - the peer ids of the signers that are online
 */
export function getSignerPeerGoal(signerCount: number, signerPeers: readonly string[]): PeerGoal {
  if (signerCount > MAX_FULL_MESH_SIZE) return { targetPeers: MIN_TARGET_PEERS, requiredPeers: [] }
  return { targetPeers: Math.max(MIN_TARGET_PEERS, signerCount - 1), requiredPeers: signerPeers }
}

/** A peer that is not connected, and may be dialed now. */
export interface DialCandidate {
  readonly peerId: string
  readonly consecutiveFailures: number
  readonly wasConnected: boolean
}

/**
 * Returns the candidates to dial, in order. Peers with the fewest failures come first, then required peers, then peers
 * that were connected before. Ties are broken at random, so that nodes don't all dial the same peer.
 *
 * @param needs - `missingPeers`: how many connections are needed to reach the target, after the dials in progress
 */
export function selectPeersToDial<Candidate extends DialCandidate>(
  candidates: readonly Candidate[],
  { missingPeers, requiredPeers }: { readonly missingPeers: number; readonly requiredPeers: readonly string[] },
  random: Random,
): Candidate[] {
  const required = new Set(requiredPeers)
  const computeRank = ({ peerId, consecutiveFailures, wasConnected }: DialCandidate): number =>
    4 * consecutiveFailures + (required.has(peerId) ? 0 : 2) + (wasConnected ? 0 : 1) + random()
  return candidates
    .map((candidate) => ({ candidate, rank: computeRank(candidate) }))
    .toSorted((a, b) => a.rank - b.rank)
    .map(({ candidate }) => candidate)
    .filter(({ peerId }, index) => index < missingPeers || required.has(peerId))
}
