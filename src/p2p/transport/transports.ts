import type { TcpNetConnectOpts } from 'node:net'
import { circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import type { Libp2p, Transport } from '@libp2p/interface'
import { type TCPSocketOptions, tcp } from '@libp2p/tcp'
import type { Libp2pOptions } from 'libp2p'
import { getErrorCode } from '../../lib/errors.ts'
import { DNS_ADVICE, hostLookups } from '../../lib/host-lookups.ts'
import { getInternal, replaceInternal } from '../internals.ts'
import { DialError } from '../peers/dial-errors.ts'
import { MAX_RELAY_STREAMS } from '../relay/relay-server.ts'
import { type SharedHttpServer, type WebSocketComponents, WebSocketTransport } from './websocket-transport.ts'

/**
 * Creates a node's transports: TCP, WebSocket and circuit relay.
 *
 * @param onListenError - called with an actionable error for each address that the node can't listen on. libp2p itself merges these
 *   errors into one string, and reports none at all if only IPv6 fails
 */
export function createTransports(
  httpServer: SharedHttpServer,
  onListenError: (error: Error) => void,
): NonNullable<Libp2pOptions['transports']> {
  // libp2p passes these options on to `net.connect`, but its type lists only some of them. Remove the extra type when
  // `TCPSocketOptions` includes `lookup`.
  const dialOpts: TCPSocketOptions & Pick<TcpNetConnectOpts, 'lookup'> = { lookup: hostLookups.lookup }
  const webSockets = (components: WebSocketComponents): Transport => new WebSocketTransport(components, httpServer)
  return [
    reportListenErrors(explainSlowLookups(tcp({ dialOpts })), onListenError),
    reportListenErrors(explainSlowLookups(webSockets), onListenError),
    createRelayTransport(),
  ]
}

/**
 * Starts libp2p, and stops it again unless it listens on all of its addresses.
 *
 * @param listenErrors - the transports add to this list during the start. Their errors are more specific than libp2p's
 */
export async function startListening(host: Libp2p, listenErrors: readonly Error[]): Promise<void> {
  let startError: Error | undefined
  try {
    await host.start()
  } catch (cause) {
    startError = new Error(`failed to start the libp2p node: ${String(cause)}`, { cause })
  }

  const error = listenErrors[0] ?? startError
  if (error === undefined) return
  await host.stop()
  throw error
}

/** Wraps a transport factory so that a dial which times out because of DNS says so. */
function explainSlowLookups<Components>(
  create: (components: Components) => Transport,
): (components: Components) => Transport {
  return (components) => {
    const transport = create(components)
    const dial = transport.dial.bind(transport)
    transport.dial = async (address, options) => {
      const startedAtMs = performance.now()
      try {
        return await dial(address, options)
      } catch (cause) {
        const host = address.getComponents()[0]?.value ?? ''
        if (!options.signal.aborted || !hostLookups.hasDelayed(host, performance.now() - startedAtMs)) throw cause
        throw new DialError('unknown-name', `the DNS lookup of its host name timed out: ${DNS_ADVICE}`, { cause })
      }
    }
    return transport
  }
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
    // Remove this when the transport has an option to accept relayed connections without reserving.
    replaceInternal(getInternal(transport, 'reservationStore'), 'hasReservation', () => true)
    return transport
  }
}
