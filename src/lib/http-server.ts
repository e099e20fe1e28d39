import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'

export interface HttpServer {
  /** Without a path. */
  readonly url: string
  readonly port: number
  /** Resolves when the port is free again; open connections are closed. Idempotent. */
  close(): Promise<void>
}

/**
 * Listens at an address; port 0 is any free one.
 *
 * @param what - is served there, for messages
 * @throws when it cannot listen; the message says what to do
 */
export async function startListening(
  server: Server,
  what: string,
  { host, port }: { readonly host: string; readonly port: number },
): Promise<HttpServer> {
  server.listen(port, host)
  await once(server, 'listening').catch((cause: NodeJS.ErrnoException) => {
    const isInUse = cause.code === 'EADDRINUSE'
    const why = isInUse ? 'the port is in use: stop what uses it, or choose another' : cause.message
    throw new Error(`${what} cannot be served at ${host}:${port}: ${why}`, { cause })
  })
  const address = server.address() as AddressInfo
  const closed = new Promise<void>((resolve) => void server.once('close', resolve))
  return {
    url: `http://${host.includes(':') ? `[${host}]` : host}:${address.port}`,
    port: address.port,
    close() {
      server.close()
      server.closeAllConnections()
      return closed
    },
  }
}
