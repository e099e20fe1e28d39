import { globalAgent } from 'node:https'
import type { IncomingMessage } from 'node:http'
import type { AbortOptions, CounterGroup, Listener, MultiaddrConnection, Transport, Upgrader } from '@libp2p/interface'
import { type WebSocketsComponents, webSockets } from '@libp2p/websockets'
import type { Multiaddr } from '@multiformats/multiaddr'
import { multiaddrToUri } from '@multiformats/multiaddr-to-uri'
import { WebSocket } from 'ws'
import { createWebSocketError } from './dial-errors.ts'
import { getInternal, replaceInternal } from './internals.ts'

/** This and the next two interfaces add private properties, which libp2p's type declarations don't expose. */
interface WebSocketTransport extends Transport {
  readonly metrics?: { readonly dialerEvents: CounterGroup }
  _connect(address: Multiaddr, options: AbortOptions): Promise<WebSocket>
}

interface WebSocketListener extends Listener {
  readonly wsServer: { readonly options: { maxPayload: number } }
  onWsServerConnection(websocket: WebSocket, request: IncomingMessage): void
}

interface WebSocketConnection extends MultiaddrConnection {
  readonly websocket: WebSocket
  sendPause(): void
  sendResume(): void
  sendReset(): void
}

/** Honest peers send far less at a time. With the default limit, anybody could make the node buffer 100 MiB before the handshake. */
const MAX_WEBSOCKET_MESSAGE_BYTES = 1024 * 1024

/** Creates a node's WebSocket transport, with limits on what a peer can make it buffer, whichever side has dialed. */
export function createWebSocketTransport(components: WebSocketsComponents): Transport {
  const transport = webSockets()(components) as WebSocketTransport

  const metrics = components.metrics && getInternal(transport, 'metrics')
  replaceInternal(transport, '_connect', (address, options) => connect(address, options, metrics?.dialerEvents))
  const dial = transport.dial.bind(transport)
  transport.dial = (address, options) => dial(address, { ...options, upgrader: withBackpressure(options.upgrader) })

  const createListener = transport.createListener.bind(transport)
  transport.createListener = (options) => {
    const listener = createListener({ ...options, upgrader: withBackpressure(options.upgrader) }) as WebSocketListener
    replaceInternal(getInternal(listener, 'wsServer').options, 'maxPayload', MAX_WEBSOCKET_MESSAGE_BYTES)
    const onConnection = getInternal(listener, 'onWsServerConnection').bind(listener)
    replaceInternal(listener, 'onWsServerConnection', (websocket, request) => {
      surviveInvalidFrames(websocket)
      onConnection(websocket, request)
    })
    return listener
  }
  return transport
}

/**
 * Opens a WebSocket with the `ws` package. libp2p would use the standard WebSocket, which accepts huge and compressed messages, can't be
 * paused, and stays open for as long as the server likes.
 */
async function connect(address: Multiaddr, { signal }: AbortOptions, events?: CounterGroup): Promise<WebSocket> {
  signal?.throwIfAborted()
  const url = multiaddrToUri(address)
  const websocket = new WebSocket(url, {
    maxPayload: MAX_WEBSOCKET_MESSAGE_BYTES,
    perMessageDeflate: false,
    // With NODE_USE_ENV_PROXY, the global agent tunnels through HTTPS_PROXY.
    agent: url.startsWith('wss:') ? globalAgent : undefined,
  })
  websocket.binaryType = 'arraybuffer'
  surviveInvalidFrames(websocket)
  // Messages that arrive with the response would be lost, because libp2p adds its listener only after this function returns.
  websocket.once('open', () => {
    websocket.pause()
    setImmediate(() => websocket.resume())
  })

  // Terminating a socket that is still connecting makes it emit an error.
  const terminate = (): void => websocket.terminate()
  signal?.addEventListener('abort', terminate)
  try {
    await new Promise((resolve, reject) => websocket.once('open', resolve).once('error', reject))
  } catch (cause) {
    events?.increment(signal?.aborted === true ? { abort: true } : { error: true })
    signal?.throwIfAborted()
    throw createWebSocketError(cause)
  } finally {
    signal?.removeEventListener('abort', terminate)
  }
  events?.increment({ connect: true })
  return websocket
}

/**
 * After an invalid or oversized frame, `ws` closes the socket and emits an error. libp2p doesn't listen for that error, so it would
 * crash the process.
 */
function surviveInvalidFrames(websocket: WebSocket): void {
  websocket.on('error', () => undefined)
}

/** libp2p keeps reading a WebSocket after its connection has been paused, and even after it has been aborted. */
function withBackpressure(upgrader: Upgrader): Upgrader {
  // These are not `async`, because the listener would swallow a rejection about a missing property.
  const overrides: Partial<Upgrader> = {
    upgradeInbound: (connection, options) => upgrader.upgradeInbound(addBackpressure(connection), options),
    upgradeOutbound: (connection, options) =>
      upgrader.upgradeOutbound(addBackpressure(connection), options).catch((error: unknown) => {
        // Unlike its TCP transport, libp2p's WebSocket transport leaves the socket open after a failed handshake.
        connection.abort(new Error('the handshake failed', { cause: error }))
        throw error
      }),
  }
  return Object.assign(Object.create(upgrader) as Upgrader, overrides)
}

function addBackpressure(rawConnection: MultiaddrConnection): MultiaddrConnection {
  const connection = rawConnection as WebSocketConnection
  const websocket = getInternal(connection, 'websocket')
  replaceInternal(connection, 'sendPause', () => websocket.pause())
  replaceInternal(connection, 'sendResume', () => websocket.resume())
  replaceInternal(connection, 'sendReset', () => websocket.terminate())
  return connection
}
