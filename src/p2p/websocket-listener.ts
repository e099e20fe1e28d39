import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Listener, Transport, Upgrader } from '@libp2p/interface'
import { getThinWaistAddresses } from '@libp2p/utils'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import type { GossipHost } from './host-types.ts'

/** A handler for the `upgrade` event of an HTTP server. */
export type AcceptWebSocket = (request: IncomingMessage, socket: Duplex, head: Buffer) => void

/** Private components of libp2p, which its type declarations don't expose. */
interface Libp2pInternals {
  readonly upgrader: Upgrader
  readonly events: { safeDispatchEvent(name: 'transport:listening', event: { readonly detail: Listener }): void }
  readonly transportManager: {
    getTransports(): readonly Transport[]
    readonly listeners: ReadonlyMap<string, Listener[]>
  }
}

interface WebSocketListener extends Listener {
  server: { address(): { readonly address: string; readonly port: number } }
  readonly wsServer: { readonly options: { maxPayload: number } }
  readonly onUpgrade: AcceptWebSocket
}

/** Honest peers send at most 64 KiB at a time. With the default limit, anybody could make the node buffer 100 MiB before the handshake. */
const MAX_WEBSOCKET_MESSAGE_BYTES = 1024 * 1024
const WEBSOCKET_TRANSPORT = '@libp2p/websockets'

/**
 * Lets peers connect to libp2p over WebSockets on the node's existing HTTP server, and announces that server's address. Browsers can
 * only use WebSockets, and sharing the server means that one reverse proxy covers both the API and the peers.
 *
 * @param url - the HTTP server's address, as `http://HOST:PORT`
 * @returns the handler to which the HTTP server must pass its WebSocket upgrades
 */
export function acceptWebSockets(host: GossipHost, url: string): AcceptWebSocket {
  const { components } = host as unknown as { readonly components: Libp2pInternals }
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
  listener.server = { address: () => ({ address, port }) }
  listener.getAddrs = () => getAnnouncedAddresses(address, port)
  listener.close = async () => undefined
  listener.wsServer.options.maxPayload = MAX_WEBSOCKET_MESSAGE_BYTES

  transportManager.listeners.get(WEBSOCKET_TRANSPORT)?.push(listener)
  events.safeDispatchEvent('transport:listening', { detail: listener })
  return (request, socket, head) => listener.onUpgrade(request, socket, head)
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
