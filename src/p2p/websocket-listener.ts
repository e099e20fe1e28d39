import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Listener, Transport, Upgrader } from '@libp2p/interface'
import { getThinWaistAddresses } from '@libp2p/utils'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import type { GossipHost } from './host.ts'

export type AcceptWebSocket = (request: IncomingMessage, socket: Duplex, head: Buffer) => void

/** Members of libp2p that its types hide. */
interface Components {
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

/** Peers send at most 64 KiB at once. The default is 100 MiB, which are held before the peer is known. */
const MESSAGE_BYTES_LIMIT = 2 ** 20
const WEB_SOCKETS = '@libp2p/websockets'

/**
 * Announces the address of an HTTP server that this node has for other purposes, too. Browsers can connect to nothing else,
 * and one reverse proxy serves all.
 *
 * @param url - `http://HOST:PORT`
 * @returns takes the WebSockets that peers open there
 */
export function acceptWebSockets(host: GossipHost, url: string): AcceptWebSocket {
  const { upgrader, events, transportManager } = (host as unknown as { readonly components: Components }).components
  const transport = transportManager.getTransports().find((each) => each[Symbol.toStringTag] === WEB_SOCKETS)
  if (transport === undefined) throw new Error('this node has no WebSocket transport')
  const listener = transport.createListener({ upgrader }) as WebSocketListener
  const { hostname, port } = new URL(url)
  const address = hostname.replace(/^\[(.*)\]$/, '$1')
  // It asks for the address of its own server, which never listens.
  listener.server = { address: () => ({ address, port: Number(port) }) }
  listener.wsServer.options.maxPayload = MESSAGE_BYTES_LIMIT
  listener.getAddrs = () => announcedAddresses(address, Number(port))
  listener.close = async () => undefined
  transportManager.listeners.get(WEB_SOCKETS)?.push(listener)
  events.safeDispatchEvent('transport:listening', { detail: listener })
  return (request, socket, head) => listener.onUpgrade(request, socket, head)
}

/** Of all network interfaces, when the server listens on all; with `::`, Node.js listens on those of IPv4, too. */
function announcedAddresses(name: string, port: number): Multiaddr[] {
  const kind = { 0: 'dns4', 4: 'ip4', 6: 'ip6' }[isIP(name)]
  const listening = [`/${kind}/${name}/tcp/${port}`, ...(name === '::' ? [`/ip4/0.0.0.0/tcp/${port}`] : [])]
  return listening.flatMap((address) =>
    getThinWaistAddresses(multiaddr(address)).map((each) => each.encapsulate('/ws')),
  )
}
