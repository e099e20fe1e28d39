import { Socket } from 'node:net'
import { circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import type { Transport } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { webSockets } from '@libp2p/websockets'
import type { Libp2pOptions } from 'libp2p'
import { getErrorCode } from '../lib/errors.ts'
import { MAX_RELAY_STREAMS } from './relay-server.ts'

/**
 * Creates a node's transports: TCP, WebSocket and circuit relay.
 *
 * @param onListenError - called with an actionable error for each address that the node can't listen on. libp2p itself merges these
 *   errors into one string, and reports none at all if only IPv6 fails
 */
export function createTransports(onListenError: (error: Error) => void): NonNullable<Libp2pOptions['transports']> {
  return [
    reportListenErrors(createTcpTransport, onListenError),
    reportListenErrors(webSockets(), onListenError),
    createRelayTransport(),
  ]
}

/** Wraps a transport factory so that its listeners pass their errors to `onListenError`. */
function reportListenErrors<Components>(
  create: (components: Components) => Transport,
  onListenError: (error: Error) => void,
): (components: Components) => Transport {
  return (components) => {
    const transport = create(components)
    const createListener = transport.createListener.bind(transport)
    transport.createListener = (options) => {
      const listener = createListener(options)
      const listen = listener.listen.bind(listener)
      listener.listen = async (address) => {
        try {
          await listen(address)
        } catch (error) {
          onListenError(new Error(describeListenError(address.toString(), error), { cause: error }))
          throw error
        }
      }
      return listener
    }
    return transport
  }
}

/** Private properties of libp2p's TCP and WebSocket connections, which their type declarations don't expose. */
interface RawConnection {
  readonly socket?: Socket
  /** The methods exist on the inbound sockets of the `ws` package, but not on a standard WebSocket. */
  readonly websocket?: { pause?(): void; resume?(): void; terminate?(): void }
  sendData(data: unknown): unknown
  sendPause(): void
  sendResume(): void
  sendReset(): void
}

type Upgrade = (connection: RawConnection, ...options: readonly unknown[]) => Promise<unknown>

interface UpgraderComponents {
  readonly upgrader: { upgradeInbound: Upgrade; upgradeOutbound: Upgrade }
}

/** Creates the TCP transport, and hooks into libp2p's upgrader to adjust every new connection, whatever its transport. */
function createTcpTransport(components: Parameters<ReturnType<typeof tcp>>[0]): Transport {
  const { upgrader } = components as unknown as UpgraderComponents
  for (const method of ['upgradeInbound', 'upgradeOutbound'] as const) {
    const upgrade = upgrader[method].bind(upgrader)
    upgrader[method] = (connection, ...options) => {
      batchWrites(connection)
      addWebSocketBackpressure(connection)
      return upgrade(connection, ...options)
    }
  }
  return tcp()(components)
}

/** Sends all writes of one event loop turn together. Otherwise libp2p sends each frame's length and content in separate packets. */
function batchWrites(connection: RawConnection): void {
  const { socket } = connection
  // WebSockets and relayed connections don't have a TCP socket here.
  if (!(socket instanceof Socket)) return

  const sendData = connection.sendData.bind(connection)
  connection.sendData = (data) => {
    if (socket.writableCorked === 0) {
      socket.cork()
      setImmediate(() => socket.uncork())
    }
    return sendData(data)
  }
}

/** libp2p keeps reading an inbound WebSocket after its connection has been paused, and even after it has been aborted. */
function addWebSocketBackpressure(connection: RawConnection): void {
  const { websocket } = connection
  if (websocket?.terminate === undefined) return
  connection.sendPause = () => websocket.pause?.()
  connection.sendResume = () => websocket.resume?.()
  connection.sendReset = () => websocket.terminate?.()
}

function describeListenError(address: string, error: unknown): string {
  const advice = 'set GP_CONNECTIONADDR to another address'
  switch (getErrorCode(error)) {
    case 'EADDRINUSE':
      return `${address} is in use: stop the process that listens there, or ${advice}`
    case 'EADDRNOTAVAIL':
    case 'EAFNOSUPPORT':
    case 'ENOTFOUND':
      return `${address} is not an address of this machine: ${advice}`
    case 'EACCES':
    case 'EPERM':
      return `permission denied to listen on ${address}: ${advice}, with a port of 1024 or higher`
    default:
      return `cannot listen on ${address} (${String(error)}): ${advice}`
  }
}

/**
 * Creates the circuit relay transport, and keeps it from making reservations. A gossip-price relay connects any of its peers, so no
 * reservation is needed. By default, libp2p would reserve a slot at every relay through which this node is dialed, announce
 * addresses there, and renew both forever.
 */
export function createRelayTransport(): ReturnType<typeof circuitRelayTransport> {
  const create = circuitRelayTransport({
    maxInboundStopStreams: MAX_RELAY_STREAMS,
    maxOutboundStopStreams: MAX_RELAY_STREAMS,
  })
  return (components) => {
    const transport = create(components) as Transport & { reservationStore: { hasReservation(): boolean } }
    // libp2p makes a reservation when it is dialed through a relay at which it has none. Pretending to have one skips that step.
    transport.reservationStore.hasReservation = () => true
    return transport
  }
}
