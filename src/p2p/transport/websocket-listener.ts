import { once, setMaxListeners } from 'node:events'
import { type IncomingMessage, type Server, createServer } from 'node:http'
import { type AddressInfo, type Socket, isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import { type Listener, type ListenerEvents, type Logger, TypedEventEmitter, type Upgrader } from '@libp2p/interface'
import { getNetConfig, getThinWaistAddresses } from '@libp2p/utils'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { type WebSocket, WebSocketServer } from 'ws'
import { SlicedSocket } from './sliced-socket.ts'
import { WEBSOCKET_LIMITS, WebSocketConnection } from './websocket-connection.ts'
import type { ListenerMetrics } from './websocket-metrics.ts'

/** A handler for the `upgrade` event of an HTTP server. */
export type AcceptWebSocket = (request: IncomingMessage, socket: Duplex, head: Buffer) => void

export interface ListenerOptions {
  readonly upgrader: Upgrader
  readonly log: Logger
  readonly metrics: ListenerMetrics | undefined
  /** Returns whether an address belongs to an existing HTTP server, which then passes its WebSockets to `accept`. */
  readonly attachToSharedServer: (address: Multiaddr, accept: AcceptWebSocket) => boolean
}

/** A socket on the listener's own port has this long to request a WebSocket. Node.js checks that twice a minute. */
const REQUEST_TIMEOUT_MS = 10_000

/** Accepts peers over WebSockets, either on a port of its own or through an existing HTTP server. */
export class WebSocketListener extends TypedEventEmitter<ListenerEvents> implements Listener {
  readonly #options: ListenerOptions
  readonly #websockets = new WebSocketServer({ ...WEBSOCKET_LIMITS, noServer: true })
  readonly #closing = new AbortController()
  #ownServer: Server | undefined
  #boundTo: { readonly host: string; readonly port: number; readonly isDualStack: boolean } | undefined
  /** The listen address in the labels of metrics. */
  #label = ''

  constructor(options: ListenerOptions) {
    super()
    this.#options = options
    setMaxListeners(Infinity, this.#closing.signal)
  }

  async listen(address: Multiaddr): Promise<void> {
    const { host, port = 0 } = getNetConfig(address)
    this.#label = `${host}:${port}`
    if (this.#options.attachToSharedServer(address, this.#accept)) {
      // On `::`, Node.js also listens on all IPv4 interfaces by default.
      this.#boundTo = { host, port, isDualStack: host === '::' }
    } else {
      this.#boundTo = { host, port: await this.#startOwnServer(host, port), isDualStack: false }
    }
    this.safeDispatchEvent('listening')
  }

  /** A wildcard address expands to the current addresses of all network interfaces. */
  getAddrs(): Multiaddr[] {
    if (this.#boundTo === undefined) return []
    const { host, port, isDualStack } = this.#boundTo
    return (isDualStack ? [host, '0.0.0.0'] : [host])
      .flatMap((boundHost) => getThinWaistAddresses(toTcpAddress(boundHost, port)))
      .map((address) => address.encapsulate('/ws'))
  }

  updateAnnounceAddrs(): void {
    // The announced addresses need nothing from this transport, such as the hash of a certificate.
  }

  async close(): Promise<void> {
    this.#closing.abort()
    for (const websocket of this.#websockets.clients) websocket.terminate()
    if (this.#ownServer?.listening === true) {
      this.#ownServer.close().closeAllConnections()
      await once(this.#ownServer, 'close')
    }
    this.#boundTo = undefined
    this.safeDispatchEvent('close')
  }

  /** @returns the port, which the system has chosen if `port` is 0 */
  async #startOwnServer(host: string, port: number): Promise<number> {
    const server = createServer({ requestTimeout: REQUEST_TIMEOUT_MS }, (_request, response) => {
      response.writeHead(400, { connection: 'close' }).end('Only WebSocket connections are supported')
    })
    this.#ownServer = server
    server.on('upgrade', this.#accept)
    this.#options.metrics?.trackServer(this.#label, server)
    // A server also emits errors while it is listening, for example if the process has no file descriptors left.
    server.on('error', () => this.#options.metrics?.errors.increment({ [`${this.#label} listen_error`]: true }))

    await once(server.listen({ host, port, ipv6Only: isIP(host) === 6 }), 'listening')
    return (server.address() as AddressInfo).port
  }

  readonly #accept: AcceptWebSocket = (request, socket, head) => {
    const remoteAddr = findRemoteAddress(request.socket)
    if (this.#closing.signal.aborted || remoteAddr === undefined) {
      socket.destroy()
      return
    }
    const sliced = new SlicedSocket(socket, head)
    this.#websockets.handleUpgrade(request, sliced, Buffer.alloc(0), (websocket) =>
      this.#upgrade(websocket, sliced, remoteAddr),
    )
  }

  #upgrade(websocket: WebSocket, socket: Duplex, remoteAddr: Multiaddr): void {
    const { upgrader, log, metrics } = this.#options
    const connection = new WebSocketConnection(websocket, {
      remoteAddr,
      direction: 'inbound',
      log,
      ...(metrics && { metrics: metrics.events, metricPrefix: `${this.#label} ` }),
    })
    connection.watchSocket(socket)
    upgrader.upgradeInbound(connection, { signal: this.#closing.signal }).catch((error: unknown) => {
      metrics?.errors.increment({ [`${this.#label} inbound_upgrade`]: true })
      connection.abort(error as Error)
    })
  }
}

/** A socket that has already closed has no address. */
function findRemoteAddress({ remoteAddress, remotePort }: Socket): Multiaddr | undefined {
  if (remoteAddress === undefined || remotePort === undefined) return undefined
  // A link-local IPv6 address ends with the name of its interface.
  const [ip = ''] = remoteAddress.split('%')
  return toTcpAddress(ip, remotePort).encapsulate('/ws')
}

export function toTcpAddress(host: string, port: number): Multiaddr {
  const ipVersion = isIP(host)
  return multiaddr(`/${ipVersion === 0 ? 'dns4' : `ip${ipVersion}`}/${host}/tcp/${port}`)
}
