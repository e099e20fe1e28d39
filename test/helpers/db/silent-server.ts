import { once } from 'node:events'
import { type AddressInfo, type Socket, connect, createServer } from 'node:net'
import type { TestContext } from 'node:test'
import { defer } from '../defer.ts'

/** A proxy in front of Postgres that can stop responding, like a host that failed without closing its connections. */
export interface SilentServer {
  /** The database URL through the proxy. */
  readonly url: string
  /** Closes all connections. New connections are accepted but get no response. */
  fallSilent(): void
  /** Keeps all connections open and forwards nothing, like a suspended server. */
  hang(): void
  /** Resolves when a client connects after that. */
  readonly tried: Promise<void>
}

/** @param url - a Postgres URL without TLS */
export async function startSilentServer(t: TestContext, url: string): Promise<SilentServer> {
  const target = new URL(url)
  const sockets = new Set<Socket>()
  const hanging = new AbortController()
  const tried = Promise.withResolvers<void>()
  let silent = false
  const keep = (socket: Socket): void => {
    sockets.add(socket)
    socket.on('error', () => undefined)
    socket.on('close', () => sockets.delete(socket))
  }
  const server = createServer((client) => {
    keep(client)
    if (silent) {
      tried.resolve()
      return
    }
    const upstream = connect(Number(target.port), target.hostname)
    keep(upstream)
    client.pipe(upstream).pipe(client)
    hanging.signal.addEventListener('abort', () => {
      client.unpipe(upstream)
      upstream.unpipe(client)
    })
    client.on('close', () => upstream.destroy())
    upstream.on('close', () => client.destroy())
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const endAll = (): void => sockets.forEach((socket) => socket.destroy())
  defer(t, async () => {
    endAll()
    server.close()
    await once(server, 'close')
  })
  const through = new URL(url)
  through.hostname = '127.0.0.1'
  through.port = String((server.address() as AddressInfo).port)
  return {
    url: through.href,
    tried: tried.promise,
    hang: () => hanging.abort(),
    fallSilent() {
      silent = true
      endAll()
    },
  }
}
