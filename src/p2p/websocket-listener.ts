import type { EventEmitter } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Listener, MultiaddrConnection, Transport, Upgrader, UpgraderOptions } from '@libp2p/interface'
import { getThinWaistAddresses } from '@libp2p/utils'
import { type WebSocketsComponents, webSockets } from '@libp2p/websockets'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import type { GossipHost } from './host-types.ts'
import { getInternal, replaceInternal } from './internals.ts'

/** A handler for the `upgrade` event of an HTTP server. */
export type AcceptWebSocket = (request: IncomingMessage, socket: Duplex, head: Buffer) => void

/** Private components of libp2p, which its type declarations don't expose. */
interface Libp2pInternals {
  readonly upgrader: Upgrader
  readonly events: { safeDispatchEvent(name: 'transport:listening', event: { readonly detail: Listener }): void }
  readonly transportManager: {
    getTransports(): readonly Transport[]
    readonly listeners: Map<string, Listener[]>
  }
}

interface WebSocketListener extends Listener {
  server: { address(): { readonly address: string; readonly port: number } }
  readonly wsServer: { readonly options: { maxPayload: number } }
  readonly onUpgrade: AcceptWebSocket
  onWsServerConnection(websocket: EventEmitter, request: IncomingMessage): void
}

interface InboundWebSocketConnection extends MultiaddrConnection {
  /** A socket of the `ws` package. A standard WebSocket, which libp2p uses to dial, doesn't have these methods. */
  readonly websocket: { pause(): void; resume(): void; terminate(): void }
  sendPause(): void
  sendResume(): void
  sendReset(): void
}

/** Honest peers send at most 64 KiB at a time. With the default limit, anybody could make the node buffer 100 MiB before the handshake. */
const MAX_WEBSOCKET_MESSAGE_BYTES = 1024 * 1024
const WEBSOCKET_TRANSPORT = '@libp2p/websockets'

/** Creates the WebSocket transport, with limits on what a peer can make its listeners buffer. */
export function createWebSocketTransport(components: WebSocketsComponents): Transport {
  const transport = webSockets()(components)
  const createListener = transport.createListener.bind(transport)
  transport.createListener = (options) => {
    const listener = createListener({ ...options, upgrader: withBackpressure(options.upgrader) }) as WebSocketListener
    replaceInternal(getInternal(listener, 'wsServer').options, 'maxPayload', MAX_WEBSOCKET_MESSAGE_BYTES)
    surviveInvalidFrames(listener)
    return listener
  }
  return transport
}

/**
 * After an invalid or oversized frame, `ws` closes the socket and emits an error. libp2p doesn't listen for that error, so it would
 * crash the process.
 */
function surviveInvalidFrames(listener: WebSocketListener): void {
  const onConnection = getInternal(listener, 'onWsServerConnection').bind(listener)
  replaceInternal(listener, 'onWsServerConnection', (websocket, request) => {
    websocket.on('error', () => undefined)
    onConnection(websocket, request)
  })
}

/** libp2p keeps reading an inbound WebSocket after its connection has been paused, and even after it has been aborted. */
function withBackpressure(upgrader: Upgrader): Upgrader {
  // This is not `async`, because the listener would swallow a rejection about a missing property.
  function upgradeInbound(connection: InboundWebSocketConnection, options: UpgraderOptions): Promise<void> {
    const websocket = getInternal(connection, 'websocket')
    replaceInternal(connection, 'sendPause', () => websocket.pause())
    replaceInternal(connection, 'sendResume', () => websocket.resume())
    replaceInternal(connection, 'sendReset', () => websocket.terminate())
    return upgrader.upgradeInbound(connection, options)
  }
  return Object.assign(Object.create(upgrader) as Upgrader, { upgradeInbound })
}

/**
 * Lets peers connect to libp2p over WebSockets on the node's existing HTTP server, and announces that server's address. Browsers can
 * only use WebSockets, and sharing the server means that one reverse proxy covers both the API and the peers.
 *
 * @param url - the HTTP server's address, as `http://HOST:PORT`
 * @returns the handler to which the HTTP server must pass its WebSocket upgrades
 */
export function acceptWebSockets(host: GossipHost, url: string): AcceptWebSocket {
  const components = getInternal(host as GossipHost & { readonly components: Libp2pInternals }, 'components')
  // libp2p itself throws if a component is missing.
  const { upgrader, events, transportManager } = components
  const transport = transportManager
    .getTransports()
    .find((candidate) => candidate[Symbol.toStringTag] === WEBSOCKET_TRANSPORT)
  if (transport === undefined) throw new Error('this node has no WebSocket transport')

  const { hostname, port: portText } = new URL(url)
  // A URL encloses an IPv6 address in brackets.
  const address = hostname.replace(/^\[(?<ipv6>.*)\]$/, '$<ipv6>')
  const port = Number(portText)

  // libp2p's listener creates an HTTP server, which is never started here. Replace everything that depends on that server.
  const listener = transport.createListener({ upgrader }) as WebSocketListener
  replaceInternal(listener, 'server', { address: () => ({ address, port }) })
  replaceInternal(listener, 'getAddrs', () => getAnnouncedAddresses(address, port))
  replaceInternal(listener, 'close', async () => undefined)

  const listeners = getInternal(transportManager, 'listeners')
  listeners.set(WEBSOCKET_TRANSPORT, [...(listeners.get(WEBSOCKET_TRANSPORT) ?? []), listener])
  events.safeDispatchEvent('transport:listening', { detail: listener })
  return getInternal(listener, 'onUpgrade').bind(listener)
}

/** Returns the WebSocket multiaddrs of a server. A wildcard address expands to the addresses of all network interfaces. */
function getAnnouncedAddresses(host: string, port: number): Multiaddr[] {
  const ipVersion = isIP(host)
  const protocol = ipVersion === 0 ? 'dns4' : `ip${ipVersion}`
  const listenAddresses = [`/${protocol}/${host}/tcp/${port}`]
  // On `::`, Node.js also listens on all IPv4 interfaces.
  if (host === '::') listenAddresses.push(`/ip4/0.0.0.0/tcp/${port}`)

  return listenAddresses
    .flatMap((address) => getThinWaistAddresses(multiaddr(address)))
    .map((address) => address.encapsulate('/ws'))
}
