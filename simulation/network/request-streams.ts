import { raceSignal } from '../../src/lib/async.ts'
import type { RequestHandler, RequestStreams } from '../../src/p2p/sync/request-streams.ts'
import { SyncError } from '../../src/p2p/sync/sync-error.ts'
import type { GossipPeer } from './gossip-peer.ts'

/** Routes sync requests to the handlers of the nodes. */
export class RequestRouter {
  readonly #handlers = new Map<GossipPeer, RequestHandler>()
  /** Number of requests, and bytes of requests and responses. */
  readonly traffic = { requests: 0, bytes: 0 }

  findHandler(member: GossipPeer): RequestHandler | undefined {
    return this.#handlers.get(member)
  }

  serve(member: GossipPeer, handler: RequestHandler): void {
    this.#handlers.set(member, handler)
  }

  leave(member: GossipPeer): void {
    this.#handlers.delete(member)
  }
}

/** The sync streams of a node. */
export function createSimulatedStreams({ member, router, find }: StreamsComponents): RequestStreams {
  const serves = (peerId: string): boolean => {
    const peer = find(peerId)
    return peer !== undefined && router.findHandler(peer) !== undefined
  }
  return {
    peers: () => member.connectedPeers().filter(serves),
    onPeer: (listener) =>
      member.onConnected((peerId) => {
        if (serves(peerId)) listener(peerId)
      }),
    serve: (handler) => router.serve(member, handler),
    async request(peerId, request, signal) {
      router.traffic.requests += 1
      if (!member.isConnected(peerId)) throw new SyncError('not-connected')
      const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>()
      const reply = async (): Promise<void> => {
        const peer = find(peerId)
        const handler = peer && router.findHandler(peer)
        if (peer === undefined || handler === undefined) return
        const response = await handler(request, member.peerId)
        const bytes = response?.length ?? 0
        router.traffic.bytes += bytes
        const arrive = (): void => (response === undefined ? reject(new SyncError('refused')) : resolve(response))
        peer.sendDirect(member.peerId, { bytes, arrive })
      }
      const unwatch = member.onChange(() => {
        if (!member.isConnected(peerId)) reject(new SyncError('broken'))
      })
      router.traffic.bytes += request.length
      member.sendDirect(peerId, { bytes: request.length, arrive: () => void reply() })
      try {
        return await raceSignal(promise, signal)
      } finally {
        unwatch()
      }
    },
  }
}

export interface StreamsComponents {
  readonly member: GossipPeer
  readonly router: RequestRouter
  readonly find: (peerId: string) => GossipPeer | undefined
}
