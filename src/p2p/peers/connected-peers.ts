import type { IdentifyPushComponents } from '@libp2p/identify'
import type { Connection, IdentifyResult, PeerId, Startable } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { MAX_STORED_ADDRESSES, getDialableAddresses } from './addresses.ts'

/** Whether a peer is connected directly or through a relay. */
export type PeerConnection = 'direct' | 'relayed'

export interface ConnectedPeer {
  readonly peerId: string
  /** The name and version of the peer's software, in printable ASCII. Undefined until the peer has been identified. */
  readonly agent: string | undefined
  /** The known multiaddrs at which the peer can be dialed. */
  readonly addresses: readonly string[]
  /** The Unix time at which the oldest open connection was established. */
  readonly connectedAtMs: number
  readonly direction: 'inbound' | 'outbound'
  readonly connection: PeerConnection
}

/** A read-only view of {@link ConnectedPeers}. */
export type PeerList = Pick<ConnectedPeers, 'peerId' | 'addresses' | 'peers' | 'connections' | 'watch'>

type Components = Pick<IdentifyPushComponents, 'peerId' | 'addressManager' | 'connectionManager' | 'events'>

/** Status messages have the same limit for their `agent` field. */
const MAX_AGENT_LENGTH = 64
/** libp2p allows a connection the same time when it stops. */
const CLOSE_TIMEOUT_MS = 500

/**
 * Tracks the connected peers and their results from the identify protocol. libp2p's peer store can't replace it, because it hides
 * an address an hour after learning it, even while the peer is connected.
 *
 * We don't raise that limit, because the store never replaces an address with one that the DHT reports. Without expiry,
 * the old or false addresses of a peer would block its current one forever.
 *
 * This class is registered as a libp2p service, so that it subscribes to libp2p's events before the first peer connects.
 */
export class ConnectedPeers implements Startable {
  /** The peer id of this node. */
  readonly peerId: string
  readonly #components: Components
  readonly #identified = new Map<string, IdentifyResult>()

  constructor(components: Components) {
    this.#components = components
    this.peerId = components.peerId.toString()
    const { events } = components
    events.addEventListener('peer:identify', ({ detail }: CustomEvent<IdentifyResult>) => {
      // The peer may have disconnected while its identify message was being read.
      if (detail.connection.status === 'open') this.#identified.set(detail.peerId.toString(), detail)
    })
    events.addEventListener('peer:disconnect', ({ detail }: CustomEvent<PeerId>) => {
      this.#identified.delete(detail.toString())
    })
  }

  /** Returns the multiaddrs on which this node listens, including its peer id. */
  addresses(): readonly string[] {
    return this.#components.addressManager.getAddresses().map(String)
  }

  /** Returns the connected peers, sorted by peer id. */
  peers(): readonly ConnectedPeer[] {
    const connectionsByPeer = Map.groupBy(this.#getConnections(), ({ remotePeer }) => remotePeer.toString())
    const peers = Array.from(connectionsByPeer, ([peerId, connections]) => this.#describePeer(peerId, connections))
    return peers.toSorted((a, b) => (a.peerId < b.peerId ? -1 : 1))
  }

  /** Returns how each peer is connected, by peer id. */
  connections(): ReadonlyMap<string, PeerConnection> {
    const kinds = new Map<string, PeerConnection>()
    for (const { direct, remotePeer } of this.#getConnections()) {
      const peerId = remotePeer.toString()
      if (direct) kinds.set(peerId, 'direct')
      else if (!kinds.has(peerId)) kinds.set(peerId, 'relayed')
    }
    return kinds
  }

  /** Calls `listener` whenever a peer connects or disconnects, until the returned function is called. */
  watch(listener: (peerId: string, isConnected: boolean) => void): () => void {
    const { events } = this.#components
    const controller = new AbortController()
    const { signal } = controller
    events.addEventListener('peer:connect', ({ detail }) => listener(detail.toString(), true), { signal })
    events.addEventListener('peer:disconnect', ({ detail }) => listener(detail.toString(), false), { signal })
    return () => controller.abort()
  }

  /** Returns what a peer has reported about itself, or undefined if it isn't connected or hasn't been identified yet. */
  getIdentifyResult(peerId: string): IdentifyResult | undefined {
    return this.#identified.get(peerId)
  }

  /** Returns the addresses that a peer has announced, or undefined if it isn't connected or hasn't been identified yet. */
  getAnnouncedAddresses(peerId: string): Multiaddr[] | undefined {
    return this.#identified.get(peerId)?.listenAddrs.slice(0, MAX_STORED_ADDRESSES)
  }

  /** Like {@link getIdentifyResult}, but waits for a peer that has just connected. Returns undefined if `signal` aborts first. */
  async waitUntilIdentified(peerId: string, signal: AbortSignal): Promise<IdentifyResult | undefined> {
    if (this.#identified.has(peerId) || signal.aborted) return this.#identified.get(peerId)

    const { events } = this.#components
    const { promise, resolve } = Promise.withResolvers<void>()
    const onIdentify = ({ detail }: CustomEvent<IdentifyResult>): void => {
      if (detail.peerId.toString() === peerId) resolve()
    }
    events.addEventListener('peer:identify', onIdentify)
    signal.addEventListener('abort', () => resolve(), { once: true })
    await promise
    events.removeEventListener('peer:identify', onIdentify)
    return this.#identified.get(peerId)
  }

  /** Closes all connections to a peer in the background. It doesn't wait for the peer, which may have been banned. */
  disconnect(peerId: string): void {
    const connections = this.#getConnections().filter(({ remotePeer }) => remotePeer.toString() === peerId)
    for (const connection of connections) void closeOrAbort(connection, AbortSignal.abort())
  }

  start(): void {
    // libp2p calls `beforeStop` only on services that have `start` and `stop`.
  }

  stop(): void {
    // See `start`.
  }

  /** Lets the peers read their last bytes. When libp2p stops, its listeners destroy their sockets while the connections are closing. */
  async beforeStop(): Promise<void> {
    // A relayed connection needs the connection to its relay.
    const relayed = this.#getConnections().filter(({ direct }) => !direct)
    await Promise.all(relayed.map((connection) => closeOrAbort(connection)))
    await Promise.all(this.#getConnections().map((connection) => closeOrAbort(connection)))
  }

  #describePeer(peerId: string, connections: readonly Connection[]): ConnectedPeer {
    const oldestFirst = connections.toSorted((a, b) => a.timeline.open - b.timeline.open)
    const oldest = oldestFirst[0] as Connection
    // A peer briefly has two connections while a direct one replaces a relayed one. Report the direct one.
    const { direction, direct, remoteAddr } = oldestFirst.find((connection) => connection.direct) ?? oldest
    const { agentVersion, listenAddrs = [] } = this.#identified.get(peerId) ?? {}
    return {
      peerId,
      // The peer can send any text, and it is shown in terminals and on web pages, so replace everything but printable ASCII.
      agent: agentVersion?.slice(0, MAX_AGENT_LENGTH).replaceAll(/[^ -~]/g, '?'),
      addresses: getDialableAddresses({ direction, remote: String(remoteAddr), announced: listenAddrs.map(String) }),
      connectedAtMs: oldest.timeline.open,
      direction,
      connection: direct ? 'direct' : 'relayed',
    }
  }

  #getConnections(): Connection[] {
    return this.#components.connectionManager.getConnections()
  }
}

/** Closes a connection, and aborts it if it hasn't closed when the signal aborts. It never rejects. */
async function closeOrAbort(connection: Connection, signal = AbortSignal.timeout(CLOSE_TIMEOUT_MS)): Promise<void> {
  await connection.close({ signal }).catch((error: Error) => connection.abort(error))
}
