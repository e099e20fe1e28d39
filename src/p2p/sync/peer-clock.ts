import { SyncError } from './sync-error.ts'
import type { SyncPeer } from './sync-peer.ts'

/**
 * Asks a peer what time it is. Unlike a status, the response doesn't travel by gossip, so no other peer can delay it.
 *
 * @returns the peer's wall clock, or undefined if the peer doesn't respond or doesn't report its time
 */
export async function readPeerClock(peer: SyncPeer): Promise<number | undefined> {
  try {
    const { time } = await peer.request({ kind: 'summary', range: undefined, mark: undefined })
    return time
  } catch (error) {
    // A failed request has already been counted in the metrics.
    if (error instanceof SyncError || peer.signal.aborted) return undefined
    throw error
  }
}
