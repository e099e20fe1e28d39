import { Socket } from 'node:net'
import { circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import type { Transport } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { webSockets } from '@libp2p/websockets'
import type { Libp2pOptions } from 'libp2p'
import { getErrorCode } from '../lib/errors.ts'
import { MAX_RELAY_STREAMS } from './relay-server.ts'

/**
 * TCP and WebSocket, and connections through relays.
 *
 * @param onListenError - called with an error that tells what to do, for each address that fails. libp2p itself joins
 *   the errors of all addresses to one text, and reports none when IPv6 fails and IPv4 does not
 */
export function createTransports(onListenError: (error: Error) => void): NonNullable<Libp2pOptions['transports']> {
  return [
    reportListenErrors(tcpWithJoinedWrites, onListenError),
    reportListenErrors(webSockets(), onListenError),
    createRelayTransport(),
  ]
}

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

/** Members of libp2p's TCP connections that their type hides. */
interface TcpConnection {
  readonly socket?: Socket
  sendData(data: unknown): unknown
}

type Upgrade = (connection: TcpConnection, ...options: readonly unknown[]) => Promise<unknown>

/** Sends what is written in one turn of the event loop together. libp2p writes length and content of each frame by itself. */
function tcpWithJoinedWrites(components: Parameters<ReturnType<typeof tcp>>[0]): Transport {
  const { upgrader } = components as unknown as Record<
    'upgrader',
    Record<'upgradeInbound' | 'upgradeOutbound', Upgrade>
  >
  for (const name of ['upgradeInbound', 'upgradeOutbound'] as const) {
    const upgrade = upgrader[name].bind(upgrader)
    upgrader[name] = (connection, ...options) => {
      const { socket } = connection
      // WebSockets and relayed connections have none.
      if (socket instanceof Socket) {
        const sendData = connection.sendData.bind(connection)
        connection.sendData = (data) => {
          if (socket.writableCorked === 0) {
            socket.cork()
            setImmediate(() => socket.uncork())
          }
          return sendData(data)
        }
      }
      return upgrade(connection, ...options)
    }
  }
  return tcp()(components)
}

function describeListenError(address: string, error: unknown): string {
  const another = 'set GP_CONNECTIONADDR to another address'
  switch (getErrorCode(error)) {
    case 'EADDRINUSE':
      return `${address} is in use: stop the process that listens there, or ${another}`
    case 'EADDRNOTAVAIL':
    case 'EAFNOSUPPORT':
    case 'ENOTFOUND':
      return `${address} is no address of this machine: ${another}`
    case 'EACCES':
    case 'EPERM':
      return `this user may not listen on ${address}: ${another}, with a port from 1024 up`
    default:
      return `${address} cannot be listened on (${String(error)}): ${another}`
  }
}

/**
 * Relays of this software connect all peers that are connected to them, so this node needs no reservation. libp2p would
 * reserve a slot at every relay through which it is dialled, announce addresses there, and renew both for ever.
 */
export function createRelayTransport(): ReturnType<typeof circuitRelayTransport> {
  const create = circuitRelayTransport({
    maxInboundStopStreams: MAX_RELAY_STREAMS,
    maxOutboundStopStreams: MAX_RELAY_STREAMS,
  })
  return (components) => {
    const transport = create(components) as Transport & { reservationStore: { hasReservation(): boolean } }
    transport.reservationStore.hasReservation = () => true
    return transport
  }
}
