import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { globalAgent } from 'node:https'
import {
  type ComponentLogger,
  type Connection,
  type CounterGroup,
  type CreateListenerOptions,
  type DialTransportOptions,
  type Libp2p,
  type Listener,
  type Logger,
  type Metrics,
  type Transport,
  transportSymbol,
} from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { WebSockets, WebSocketsSecure } from '@multiformats/multiaddr-matcher'
import { multiaddrToUri } from '@multiformats/multiaddr-to-uri'
import { WebSocket } from 'ws'
import { hostLookups } from '../../lib/host-lookups.ts'
import { refuseProxyBypass } from '../../lib/http/node-proxy.ts'
import { createWebSocketError } from '../peers/dial-errors.ts'
import { WEBSOCKET_LIMITS, WebSocketConnection } from './websocket-connection.ts'
import { type AcceptWebSocket, WebSocketListener, toTcpAddress } from './websocket-listener.ts'
import { registerDialerEvents, registerListenerMetrics } from './websocket-metrics.ts'

export interface WebSocketComponents {
  readonly logger: ComponentLogger
  readonly metrics?: Metrics
}

/** Lets peers connect over WebSockets on the node's HTTP server. Browsers can only use WebSockets, and one reverse proxy covers both. */
export class SharedHttpServer {
  #address: Multiaddr | undefined
  #accept: AcceptWebSocket | undefined

  /**
   * Makes libp2p listen through the server, and announce its address.
   *
   * @param url - the HTTP server's address, as `http://HOST:PORT`
   * @returns the handler to which the HTTP server must pass its WebSocket upgrades
   */
  async listen(host: Libp2p, url: string): Promise<AcceptWebSocket> {
    const { hostname, port } = new URL(url)
    // A URL encloses an IPv6 address in brackets, and leaves out port 80.
    const address = toTcpAddress(hostname.replace(/^\[(?<ipv6>.*)\]$/, '$<ipv6>'), Number(port || 80))
    this.#address = address.encapsulate('/ws')
    await host.listen(this.#address)
    if (this.#accept === undefined) throw new Error('this node has no WebSocket transport')
    return this.#accept
  }

  /** Attaches a listener if it has the same address as the server, and returns whether it did. */
  attach(address: Multiaddr, accept: AcceptWebSocket): boolean {
    if (this.#address?.equals(address) !== true) return false
    this.#accept = accept
    return true
  }
}

/**
 * A node's WebSocket transport, built on the `ws` package. `@libp2p/websockets` accepts huge and compressed messages, and keeps reading
 * a connection that has been paused.
 *
 * That package also can't share the HTTP API's port, so we use it only in browsers.
 */
export class WebSocketTransport implements Transport {
  readonly [transportSymbol] = true
  /** libp2p uses this name in the labels of its metrics. */
  readonly [Symbol.toStringTag] = '@libp2p/websockets'
  readonly #log: Logger
  readonly #metrics: Metrics | undefined
  readonly #dialerEvents: CounterGroup | undefined
  readonly #httpServer: SharedHttpServer

  constructor({ logger, metrics }: WebSocketComponents, httpServer: SharedHttpServer) {
    this.#log = logger.forComponent('gossip-price:websocket')
    this.#metrics = metrics
    this.#dialerEvents = metrics && registerDialerEvents(metrics)
    this.#httpServer = httpServer
  }

  dialFilter(addresses: Multiaddr[]): Multiaddr[] {
    return addresses.filter((address) => WebSockets.exactMatch(address) || WebSocketsSecure.exactMatch(address))
  }

  /** TLS is left to a reverse proxy. */
  listenFilter(addresses: Multiaddr[]): Multiaddr[] {
    return addresses.filter((address) => WebSockets.exactMatch(address))
  }

  createListener({ upgrader }: CreateListenerOptions): Listener {
    return new WebSocketListener({
      upgrader,
      log: this.#log,
      metrics: this.#metrics && registerListenerMetrics(this.#metrics),
      attachToSharedServer: (address, accept) => this.#httpServer.attach(address, accept),
    })
  }

  async dial(remoteAddr: Multiaddr, options: DialTransportOptions): Promise<Connection> {
    options.signal.throwIfAborted()
    const url = multiaddrToUri(remoteAddr)
    const isSecure = url.startsWith('wss:')
    if (isSecure) refuseProxyBypass(new URL(url.replace('wss:', 'https:')))
    // With NODE_USE_ENV_PROXY, the global agent tunnels through HTTPS_PROXY.
    const agent = isSecure ? globalAgent : undefined
    const websocket = new WebSocket(url, { ...WEBSOCKET_LIMITS, agent, lookup: hostLookups.lookup })
    // The connection must listen before the socket opens, because messages can arrive together with the response.
    const connection = new WebSocketConnection(websocket, {
      remoteAddr,
      direction: 'outbound',
      log: this.#log,
      ...(this.#dialerEvents && { metrics: this.#dialerEvents }),
    })
    websocket.once('upgrade', ({ socket }: IncomingMessage) => connection.watchSocket(socket))
    try {
      await this.#waitUntilOpen(websocket, options.signal)
      return await options.upgrader.upgradeOutbound(connection, options)
    } catch (error) {
      connection.abort(error as Error)
      throw error
    }
  }

  async #waitUntilOpen(websocket: WebSocket, signal: AbortSignal): Promise<void> {
    try {
      await once(websocket, 'open', { signal })
      this.#dialerEvents?.increment({ connect: true })
    } catch (cause) {
      signal.throwIfAborted()
      this.#dialerEvents?.increment({ error: true })
      throw createWebSocketError(cause)
    }
  }
}
