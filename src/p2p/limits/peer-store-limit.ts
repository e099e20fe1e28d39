import type { Libp2p, PeerId } from '@libp2p/interface'
import type { Libp2pOptions } from 'libp2p'
import type { Clock } from '../../lib/clock.ts'
import type { Logger } from '../../lib/logger.ts'
import { createFixedTimeSlice } from '../../lib/time-slices.ts'
import { MAX_STORED_ADDRESSES } from '../peers/addresses.ts'
import { MAX_KNOWN_PEERS } from '../peers/known-peers.ts'
import type { UnknownPeerBudget } from './unknown-peer-budget.ts'

/**
 * A peer can queue a thousand writes to the peer store by opening streams, and libp2p would run them without a break. Each write parses
 * and filters all addresses of that peer, so the filter is where the event loop gets its turn.
 */
export function getPeerStoreOptions(clock: Clock, budget: UnknownPeerBudget): NonNullable<Libp2pOptions['peerStore']> {
  const yieldIfDue = createFixedTimeSlice(clock)
  return {
    maxAddresses: MAX_STORED_ADDRESSES,
    async addressFilter(peerId) {
      await budget.chargeWhile(peerId.toString(), yieldIfDue)
      return true
    },
  }
}

/**
 * Limits how many disconnected peers stay in libp2p's peer store, by deleting those that were updated longest ago.
 *
 * libp2p deletes an expired entry only when it is read, which never happens for a peer that is gone. Each entry takes about 8 kB, and
 * every page load of the browser client creates a new peer id.
 */
export function limitPeerStore(host: Libp2p, logger: Logger): void {
  /** The disconnected peers in the store, least recently updated first. */
  const disconnected = new Map<string, PeerId>()

  function track(peerId: PeerId): void {
    disconnected.delete(peerId.toString())
    if (peerId.equals(host.peerId) || host.getConnections(peerId).length > 0) return
    disconnected.set(peerId.toString(), peerId)
    if (disconnected.size > MAX_KNOWN_PEERS) evictOldest()
  }

  function evictOldest(): void {
    const [oldest] = disconnected.values()
    if (oldest === undefined) return
    disconnected.delete(oldest.toString())
    host.peerStore.delete(oldest).catch((error: unknown) => {
      logger.debug('failed to delete a peer from the peer store', { peer: oldest.toString(), error })
    })
  }

  // Peers also enter the store without ever connecting, when the DHT reports them.
  host.addEventListener('peer:update', ({ detail }) => track(detail.peer.id))
  host.addEventListener('peer:connect', ({ detail }) => track(detail))
  host.addEventListener('peer:disconnect', ({ detail }) => track(detail))
}
