import { raceSignal } from '../../src/lib/async.ts'
import type { RequestHandler, RequestProtocol, RequestStreams } from '../../src/p2p/sync/request-streams.ts'
import { SyncError } from '../../src/p2p/sync/sync-error.ts'
import { SYNC_PROTOCOL } from '../../src/p2p/sync/sync-messages.ts'
import type { GossipPeer } from './gossip-peer.ts'

/** Keeps track of which peers serve sync requests. A node sends those to catch up on messages that it missed. */
export class RequestRouter {
  /** The number of requests that all peers have sent. */
  requestCount = 0
  readonly #handlers = new Map<GossipPeer, RequestHandler>()

  findHandler(peer: GossipPeer): RequestHandler | undefined {
    return this.#handlers.get(peer)
  }

  serve(peer: GossipPeer, handler: RequestHandler): void {
    this.#handlers.set(peer, handler)
  }

  leave(peer: GossipPeer): void {
    this.#handlers.delete(peer)
  }
}

export interface StreamsComponents {
  readonly localPeer: GossipPeer
  readonly router: RequestRouter
  readonly findPeer: (peerId: string) => GossipPeer | undefined
}

/**
 * Creates a node's streams for one protocol. Requests and responses travel over the same links as gossip, and suffer the same
 * faults. If either is lost, the request stays pending until its signal is aborted or the connection closes. Messages have the same size
 * limits as on real streams.
 */
export function createSimulatedStreams(
  { localPeer, router, findPeer }: StreamsComponents,
  { requestLimit, responseLimit }: RequestProtocol = SYNC_PROTOCOL,
): RequestStreams {
  function servesRequests(peerId: string): boolean {
    const remote = findPeer(peerId)
    return remote !== undefined && router.findHandler(remote) !== undefined
  }

  async function request(peerId: string, data: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    router.requestCount += 1
    if (!localPeer.isConnected(peerId)) throw new SyncError('not-connected')
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>()

    async function handleAtRemote(): Promise<void> {
      const remote = findPeer(peerId)
      const handler = remote && router.findHandler(remote)
      if (remote === undefined || handler === undefined) return

      // A real node resets the stream as soon as it reads the length of a request that is too long.
      const response = data.length > requestLimit ? undefined : await handler(data, localPeer.peerId)
      remote.sendDirect(localPeer.peerId, response?.length ?? 0, () => {
        if (response === undefined) reject(new SyncError('refused'))
        else if (response.length > responseLimit) reject(new SyncError('too-long'))
        else resolve(response)
      })
    }

    const removeListener = localPeer.onChange(() => {
      if (!localPeer.isConnected(peerId)) reject(new SyncError('broken'))
    })
    localPeer.sendDirect(peerId, data.length, () => void handleAtRemote())
    try {
      return await raceSignal(promise, signal)
    } finally {
      removeListener()
    }
  }

  return {
    peers: () => localPeer.connectedPeers().filter(servesRequests),
    onPeer: (listener) =>
      localPeer.onConnected((peerId) => {
        if (servesRequests(peerId)) listener(peerId)
      }),
    serve: (handler) => router.serve(localPeer, handler),
    request,
  }
}
