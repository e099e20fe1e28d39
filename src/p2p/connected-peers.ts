import type { IdentifyPushComponents } from '@libp2p/identify'
import type { Connection, IdentifyResult, PeerId } from '@libp2p/interface'
import { getDialableAddresses } from './addresses.ts'

/** Whether a peer is connected directly, or through a relay. */
export type PeerConnection = 'direct' | 'relayed'

export interface ConnectedPeer {
  readonly peerId: string
  /** Name and version of its software, in printable ASCII; undefined until the peer has been identified. */
  readonly agent: string | undefined
  /** Multiaddrs at which it can be dialled, as far as is known. */
  readonly addresses: readonly string[]
  /** Milliseconds since the Unix epoch. */
  readonly connectedAtMs: number
  readonly direction: 'inbound' | 'outbound'
  readonly connection: PeerConnection
}

/** The peers to which this node is connected. */
export type PeerList = Pick<ConnectedPeers, 'peerId' | 'addresses' | 'peers' | 'connections' | 'watch'>

type Components = Pick<IdentifyPushComponents, 'peerId' | 'addressManager' | 'connectionManager' | 'events'>

/** As long as the agent in a status may be. */
const AGENT_LENGTH = 64

/**
 * The connected peers and what the identify protocol tells about them; libp2p's own peer store drops that after some
 * hours. It is a libp2p service, so that it listens before the node starts.
 */
export class ConnectedPeers {
  readonly peerId: string
  readonly #components: Components
  readonly #identified = new Map<string, IdentifyResult>()

  constructor(components: Components) {
    this.#components = components
    this.peerId = components.peerId.toString()
    const { events } = components
    events.addEventListener('peer:identify', ({ detail }: CustomEvent<IdentifyResult>) => {
      // The peer may have disconnected while its message was read.
      if (detail.connection.status === 'open') this.#identified.set(detail.peerId.toString(), detail)
    })
    events.addEventListener('peer:disconnect', ({ detail }: CustomEvent<PeerId>) => {
      this.#identified.delete(detail.toString())
    })
  }

  /** Multiaddrs at which this node listens, with its peer id. */
  addresses(): readonly string[] {
    return this.#components.addressManager.getAddresses().map(String)
  }

  /** In order of peer ids. */
  peers(): readonly ConnectedPeer[] {
    const byPeer = Map.groupBy(this.#connections(), ({ remotePeer }) => remotePeer.toString())
    const peers = [...byPeer].map(([peerId, connections]): ConnectedPeer => {
      const byAge = connections.toSorted((a, b) => a.timeline.open - b.timeline.open)
      const [oldest] = byAge as [Connection]
      // While a relayed connection is replaced there are two: the direct one is used.
      const { direction, direct, remoteAddr } = byAge.find((connection) => connection.direct) ?? oldest
      const { agentVersion, listenAddrs = [] } = this.#identified.get(peerId) ?? {}
      return {
        peerId,
        // Any text can be sent, and this one reaches terminals and web pages.
        agent: agentVersion?.slice(0, AGENT_LENGTH).replaceAll(/[^ -~]/g, '?'),
        addresses: getDialableAddresses({ direction, remote: String(remoteAddr), announced: listenAddrs.map(String) }),
        connectedAtMs: oldest.timeline.open,
        direction,
        connection: direct ? 'direct' : 'relayed',
      }
    })
    return peers.toSorted((a, b) => (a.peerId < b.peerId ? -1 : 1))
  }

  /** How each peer is connected, by peer id. */
  connections(): ReadonlyMap<string, PeerConnection> {
    const found = new Map<string, PeerConnection>()
    for (const { direct, remotePeer } of this.#connections()) {
      const peerId = remotePeer.toString()
      if (found.get(peerId) !== 'direct') found.set(peerId, direct ? 'direct' : 'relayed')
    }
    return found
  }

  /** Calls `listener` when a peer connects or disconnects, until the returned function is called. */
  watch(listener: (peerId: string, up: boolean) => void): () => void {
    const { events } = this.#components
    const watching = new AbortController()
    const { signal } = watching
    events.addEventListener('peer:connect', ({ detail }) => listener(detail.toString(), true), { signal })
    events.addEventListener('peer:disconnect', ({ detail }) => listener(detail.toString(), false), { signal })
    return () => watching.abort()
  }

  /** What a peer said about itself; undefined when it has not yet, or is not connected. */
  getIdentifyResult(peerId: string): IdentifyResult | undefined {
    return this.#identified.get(peerId)
  }

  /** The same for a peer that has just connected; undefined when `signal` aborts first. */
  async waitUntilIdentified(peerId: string, signal: AbortSignal): Promise<IdentifyResult | undefined> {
    if (!this.#identified.has(peerId) && !signal.aborted) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const onIdentify = ({ detail }: CustomEvent<IdentifyResult>): void => {
        if (detail.peerId.toString() === peerId) resolve()
      }
      this.#components.events.addEventListener('peer:identify', onIdentify)
      signal.addEventListener('abort', () => resolve(), { once: true })
      await promise
      this.#components.events.removeEventListener('peer:identify', onIdentify)
    }
    return this.#identified.get(peerId)
  }

  /** Closes all connections to a peer, in the background. */
  disconnect(peerId: string): void {
    const peer = this.#connections().find(({ remotePeer }) => remotePeer.toString() === peerId)
    // It never rejects: what does not close in time is aborted.
    if (peer !== undefined) void this.#components.connectionManager.closeConnections(peer.remotePeer)
  }

  #connections(): Connection[] {
    return this.#components.connectionManager.getConnections()
  }
}
