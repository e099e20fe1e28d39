import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { AcceptWebSocket } from '../../p2p/websocket-listener.ts'
import { type HostCheck, isLoopbackHost } from './access-control.ts'

/**
 * Limits open connections. Node's `maxConnections` would refuse new ones, so that idle connections could block
 * all others: here a new connection replaces the one that has been idle for longest, and is refused when none is idle.
 */
export function limitConnections(server: Server, limit: number): void {
  const open = new Set<Socket>()
  /** Longest idle first. */
  const idle = new Set<Socket>()
  const remove = (socket: Socket): void => {
    open.delete(socket)
    idle.delete(socket)
  }
  server.on('connection', (socket: Socket) => {
    open.add(socket)
    idle.add(socket)
    socket.once('close', () => remove(socket))
    if (open.size <= limit) return
    const [longestIdle = socket] = idle
    idle.delete(longestIdle)
    longestIdle.destroy()
  })
  // WebSockets have a limit of their own.
  server.on('upgrade', ({ socket }: IncomingMessage) => remove(socket))
  server.prependListener('request', ({ socket }: IncomingMessage, response: ServerResponse) => {
    idle.delete(socket)
    response.once('close', () => {
      if (!socket.destroyed) idle.add(socket)
    })
  })
}

/**
 * Passes on WebSockets, which the API itself does not use.
 *
 * @param receiver - who takes them now. Without one they are refused: Node.js before 24.9 ignores `shouldUpgradeCallback`
 * @returns closes them: the HTTP server waits for all connections that it has accepted
 */
export function forwardWebSockets(
  server: Server,
  receiver: () => AcceptWebSocket | undefined,
  acceptsHost: HostCheck,
): () => void {
  const open = new Set<Duplex>()
  server.on('upgrade', (request: IncomingMessage, socket: Duplex, head: Buffer) => {
    // The server does not listen for errors any more, and one without a listener ends the process.
    socket.on('error', () => socket.destroy())
    const accept = receiver()
    if (accept === undefined || !isUpgradeAllowed(request, acceptsHost)) {
      socket.end('HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: 0\r\n\r\n', () => socket.destroy())
      return
    }
    open.add(socket)
    socket.once('close', () => open.delete(socket))
    accept(request, socket, head)
  })
  return () => open.forEach((socket) => socket.destroy())
}

/**
 * Browsers let pages of any site open WebSockets. Under a local name of this machine, pages of other sites get none; a
 * name of a proxy is public.
 */
function isUpgradeAllowed({ headers: { host, origin } }: IncomingMessage, acceptsHost: HostCheck): boolean {
  if (!acceptsHost(host)) return false
  const name = URL.parse(`http://${host ?? ''}`)?.hostname.replace(/^\[(.*)\]$/, '$1') ?? ''
  return origin === undefined || !isLoopbackHost(name) || acceptsHost(URL.parse(origin)?.host ?? 'none')
}
