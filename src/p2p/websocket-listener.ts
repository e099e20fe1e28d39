import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Listener, Transport, Upgrader } from '@libp2p/interface'
import { getThinWaistAddresses } from '@libp2p/utils'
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
  readonly onUpgrade: AcceptWebSocket
}

const WEBSOCKET_TRANSPORT = '@libp2p/websockets'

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
