import { once } from 'node:events'
import { type AddressInfo, type Socket, connect, createServer } from 'node:net'
import type { TestContext } from 'node:test'
import { defer } from '../defer.ts'

export interface SwitchableProxy {
  /** The database URL through the proxy. */
  readonly url: string
  /** Sends new connections to another database. Open connections stay where they are, as after a DNS change. */
  switchTo(url: string): void
}

/**
 * Starts a TCP proxy in front of Postgres. It also replaces the database name in the startup message, so that two test databases can
 * stand in for two servers. Their names must have the same length.
 */
export async function startSwitchableProxy(t: TestContext, initialUrl: string): Promise<SwitchableProxy> {
  const initial = new URL(initialUrl)
  let target = initial
  const clients = new Set<Socket>()

  const server = createServer({ noDelay: true }, (client) => {
    const { hostname: host, port, pathname } = target
    const upstream = connect({ host, port: Number(port), noDelay: true })
    clients.add(client)
    client.once('data', (startupMessage: Buffer) => {
      const rewritten = startupMessage.toString('latin1').replace(initial.pathname.slice(1), pathname.slice(1))
      upstream.write(rewritten, 'latin1')
      client.pipe(upstream).pipe(client)
    })
    client.on('error', () => undefined).on('close', () => upstream.destroy())
    upstream.on('error', () => undefined).on('close', () => client.destroy())
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  defer(t, () => {
    server.close()
    for (const client of clients) client.destroy()
  })

  const url = new URL(initialUrl)
  url.hostname = '127.0.0.1'
  url.port = String((server.address() as AddressInfo).port)
  url.searchParams.set('sslmode', 'disable')
  return {
    url: url.href,
    switchTo(nextUrl) {
      target = new URL(nextUrl)
    },
  }
}
