import type { Connection } from '@libp2p/interface'
import { throttleWarnings } from '../../lib/throttle-warnings.ts'
import type { HostComponents } from '../host-types.ts'

/** Two nodes that dial each other at the same time have two connections, and briefly four while direct ones replace relayed ones. */
export const MAX_CONNECTIONS_PER_PEER = 4
/** This leaves room for 75 known peers that all have as many connections as they may. */
export const MAX_CONNECTIONS = 500
const MAX_UNKNOWN_CONNECTIONS = 200
/**
 * The oldest unknown peers keep their connections, so that a flood of new ones can't push out an observer. The other slots go to the
 * newest peers, so that idle connections can't keep out a new signer. Admission leaves it at least 5 seconds for its first status.
 */
const LASTING_UNKNOWN_PEERS = 150

/**
 * Closes surplus connections, so that a node never reaches {@link MAX_CONNECTIONS}. At that point, libp2p would refuse new connections
 * and close existing ones, whether or not they belong to a signer.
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
  const excess = firstOfUnknownPeers.length + furtherOfUnknownPeers.length - MAX_UNKNOWN_CONNECTIONS
  const firstToClose = [...furtherOfUnknownPeers, ...firstOfUnknownPeers.slice(LASTING_UNKNOWN_PEERS)]
  return [...surplus, ...firstToClose.slice(0, Math.max(0, excess))]
}
