import { once } from 'node:events'
import { type IncomingMessage, type ServerResponse, createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'
import { defer } from '../defer.ts'

export interface PathProxyOptions {
  /** The URL of the node. */
  readonly url: string
  /** The path at which the node is served, for example `/eth/`. */
  readonly path: string
  /** The Host header of forwarded requests. */
  readonly host: string
  /**
   * Called with each request, to respond to it or to forward it now or later.
   *
   * @default forwards it
   */
  readonly handle?: (request: IncomingMessage, response: ServerResponse, forward: () => void) => void
}

/**
 * Starts a reverse proxy that serves a node under a path prefix, and nothing else.
 *
 * @returns the node's URL through the proxy
 */
export async function startPathProxy(t: TestContext, options: PathProxyOptions): Promise<string> {
  const { handle = (_request, _response, next) => next() } = options
  const server = createServer((incoming, response) =>
    handle(incoming, response, () => {
      // The client may have left in the meantime.
      if (!response.destroyed) forward(incoming, response, options)
    }),
  )
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  defer(t, async () => {
    server.closeAllConnections()
    await new Promise((resolve) => server.close(resolve))
  })
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}${options.path}`
}

function forward(incoming: IncomingMessage, response: ServerResponse, { url, path, host }: PathProxyOptions): void {
  const { url: target = '', method, headers, socket } = incoming
  if (!target.startsWith(path)) {
    response.writeHead(404).end()
    return
  }
  const outgoing = request(new URL(url), {
    path: target,
    method,
    headers: { ...headers, host, 'x-forwarded-for': socket.remoteAddress },
  })
  outgoing.on('response', (upstream) => {
    response.writeHead(upstream.statusCode ?? 502, upstream.headers)
    response.flushHeaders()
    upstream.pipe(response)
  })
  outgoing.on('error', () => response.destroy())
  response.on('close', () => outgoing.destroy())
  outgoing.end()
}
