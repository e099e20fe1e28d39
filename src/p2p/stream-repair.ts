import type { PeerId } from '@libp2p/interface'
import type { HostComponents } from './host.ts'

const GOSSIP_PROTOCOLS = '/meshsub/'

/** Heartbeats, of 2 s, without a stream to a peer after which it is identified again. */
const IDENTIFY_AFTER: ReadonlySet<number> = new Set([2, 4, 7])
/** The same, until it is disconnected. */
const DISCONNECT_AFTER = 10
/** The same for a peer that gossipsub has dropped. */
const DISCONNECT_DROPPED_AFTER = 2

/**
 * Ensures that every connected peer receives this node's topics, for as long as the node runs. Without a stream to a peer,
 * gossipsub sends it nothing, and logs nothing.
 *
 * - Gossipsub opens a stream when a peer has been identified. That can fail; and of two nodes that dial each other at the
 *   same time, the connection with the stream may be the one that closes. Then the peer is identified again.
 * - Gossipsub drops a peer whose stream fails, by an oversized message for example, while its connection stays open. Only
 *   a new connection helps here, which the peer manager makes.
 */
export function repairTopicStreams({ host, logger }: HostComponents<'logger'>): void {
  const { pubsub, identify, connectedPeers } = host.services
  let heartbeatsWithout: ReadonlyMap<string, number> = new Map()

  const identifyAgain = (peerId: PeerId): void => {
    const connection = host.getConnections(peerId).find(({ status }) => status === 'open')
    if (connection === undefined) return
    identify.identify(connection).catch((error: unknown) => {
      logger.debug('a peer that receives nothing could not be identified', { peer: String(peerId), error })
    })
  }

  // A direct connection replaces a relayed one all the time: no message should be lost by that.
  host.addEventListener('connection:close', ({ detail }) => identifyAgain(detail.remotePeer))

  pubsub.addEventListener('gossipsub:heartbeat', () => {
    const gossipPeers = new Set(pubsub.getPeers().map(String))
    const without = new Map<string, number>()
    for (const { remotePeer } of host.getConnections()) {
      const peer = String(remotePeer)
      const { protocols } = connectedPeers.getIdentifyResult(peer) ?? {}
      const hasTopics = protocols?.some((protocol) => protocol.startsWith(GOSSIP_PROTOCOLS))
      const isReached = gossipPeers.has(peer) && pubsub.streamsOutbound.has(peer)
      if (hasTopics === false || isReached || without.has(peer)) continue
      const heartbeats = (heartbeatsWithout.get(peer) ?? 0) + 1
      without.set(peer, heartbeats)
      const isDropped = hasTopics === true && !gossipPeers.has(peer)
      if (heartbeats === (isDropped ? DISCONNECT_DROPPED_AFTER : DISCONNECT_AFTER)) {
        logger.debug('the topics do not reach a peer; it is disconnected', { peer })
        connectedPeers.disconnect(peer)
      } else if (IDENTIFY_AFTER.has(heartbeats)) identifyAgain(remotePeer)
    }
    heartbeatsWithout = without
  })
}
