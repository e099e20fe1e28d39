import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { AcceptWebSocket } from '../../p2p/transport/websocket-listener.ts'
import { type HostCheck, isLoopbackHost } from './access-control.ts'

/**
 * Limits the number of open connections. At the limit, a new connection replaces the one that has been idle the longest, and is
 * only refused if none is idle. Node's `maxConnections` would always refuse it, so idle connections could lock everyone out.
 */
export function limitConnections(server: Server, getLimit: () => number): void {
  const openSockets = new Set<Socket>()
  // A set keeps its insertion order, so the first socket is the one that has been idle the longest.
  const idleSockets = new Set<Socket>()

  function forget(socket: Socket): void {
    openSockets.delete(socket)
    idleSockets.delete(socket)
  }

  server.on('connection', (socket: Socket) => {
    openSockets.add(socket)
    idleSockets.add(socket)
    socket.once('close', () => forget(socket))
    if (openSockets.size <= getLimit()) return

    const [longestIdle = socket] = idleSockets
    idleSockets.delete(longestIdle)
    longestIdle.destroy()
  })

  // WebSockets have their own limit.
  server.on('upgrade', ({ socket }: IncomingMessage) => forget(socket))

  server.prependListener('request', ({ socket }: IncomingMessage, response: ServerResponse) => {
    idleSockets.delete(socket)
    response.once('close', () => {
      if (!socket.destroyed) idleSockets.add(socket)
    })
  })
}

/**
 * Forwards WebSocket connections to libp2p, so that peers can connect through the HTTP port. The API itself doesn't use them.
 *
 * @param getHandler - returns libp2p's handler, or undefined if there is none yet.
 * @returns a function that closes all forwarded connections. The HTTP server can't shut down until they are closed.
 */
export function forwardWebSockets(
  server: Server,
  getHandler: () => AcceptWebSocket | undefined,
  acceptsHost: HostCheck,
): () => void {
  const openSockets = new Set<Duplex>()
  server.on('upgrade', (request: IncomingMessage, socket: Duplex, head: Buffer) => {
    // The server has removed its own error listener by now, and an error without a listener would crash the process.
    socket.on('error', () => socket.destroy())

    const accept = getHandler()
    if (accept === undefined || !isUpgradeAllowed(request, acceptsHost)) {
      socket.end('HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: 0\r\n\r\n', () => socket.destroy())
      return
    }

    openSockets.add(socket)
    socket.once('close', () => openSockets.delete(socket))
    accept(request, socket, head)
  })
  return () => openSockets.forEach((socket) => socket.destroy())
}

/**
 * Browsers let any website open a WebSocket to any host. So if a request is addressed to a loopback name, its origin must be an
 * accepted host too. A request to any other name, such as that of a reverse proxy, may come from any origin.
 */
function isUpgradeAllowed({ headers: { host, origin } }: IncomingMessage, acceptsHost: HostCheck): boolean {
  if (!acceptsHost(host)) return false
  // Only browsers send an origin.
  if (origin === undefined) return true

  const hostname = URL.parse(`http://${host ?? ''}`)?.hostname ?? ''
  const hostnameWithoutBrackets = hostname.replace(/^\[(?<ipv6>.*)\]$/, '$<ipv6>')
  if (!isLoopbackHost(hostnameWithoutBrackets)) return true

  // `acceptsHost` allows a missing host. To reject an origin that can't be parsed, such as `null`, we pass a placeholder instead.
  const originHost = URL.parse(origin)?.host ?? 'none'
  return acceptsHost(originHost)
}
