import type { Connection } from '@libp2p/interface'
import { MAX_UNKNOWN_PEERS } from '../core/gossip/peer-scores.ts'
import { throttleWarnings } from '../lib/throttle-warnings.ts'
import type { HostComponents } from './host-types.ts'

/** Two nodes that dial each other at the same time have two connections, and briefly four while direct ones replace relayed ones. */
export const MAX_CONNECTIONS_PER_PEER = 4
/** This leaves room for 75 known peers that all have as many connections as they may. */
export const MAX_CONNECTIONS = 500

/**
 * Closes surplus connections, so that a node never reaches {@link MAX_CONNECTIONS}. At that point, libp2p would refuse new connections
 * and close existing ones, whether or not they belong to a signer.
 *
 * Admission alone doesn't ensure that. It counts peers and not connections, and a signer that keeps changing its peer id can leave any
 * number of unknown peers behind.
 */
export function limitConnections(
  { host, clock, logger }: HostComponents<'clock' | 'logger'>,
  isUnknownPeer: (peerId: string) => boolean,
): void {
  const throttledLogger = throttleWarnings({ clock, logger })

  host.addEventListener('connection:open', () => {
    const open = host.getConnections().filter(({ status }) => status === 'open')
    for (const connection of findSurplusConnections(open, isUnknownPeer)) {
      throttledLogger.warn('closing a connection, because one peer or all unknown peers together have too many', {
        peer: connection.remotePeer.toString(),
      })
      connection.abort(new Error('too many connections'))
    }
  })
}

/** A known peer loses a connection only if it has too many itself. */
export function findSurplusConnections(
  connections: readonly Connection[],
  isUnknownPeer: (peerId: string) => boolean,
): Connection[] {
  const oldestFirst = connections.toSorted((a, b) => a.timeline.open - b.timeline.open)
  const surplus: Connection[] = []
  const firstOfUnknownPeers: Connection[] = []
  const furtherOfUnknownPeers: Connection[] = []

  for (const [peerId, ofPeer] of Map.groupBy(oldestFirst, ({ remotePeer }) => remotePeer.toString())) {
    // Keep the newest ones, because the others may be left over from before the peer restarted.
    surplus.push(...ofPeer.slice(0, -MAX_CONNECTIONS_PER_PEER))
    if (!isUnknownPeer(peerId)) continue
    const kept = ofPeer.slice(-MAX_CONNECTIONS_PER_PEER)
    firstOfUnknownPeers.push(...kept.slice(0, 1))
    furtherOfUnknownPeers.push(...kept.slice(1))
  }

  // No unknown peer keeps a second connection at the expense of another one's first.
  const unknownByPriority = [...firstOfUnknownPeers, ...furtherOfUnknownPeers]
  return [...surplus, ...unknownByPriority.slice(MAX_UNKNOWN_PEERS)]
}
