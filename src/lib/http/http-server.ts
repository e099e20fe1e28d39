import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'

export interface HttpServer {
  /** The server's origin, without a path. */
  readonly url: string
  readonly port: number
  /** Closes the server and all open connections, and resolves when the port is free again. Idempotent. */
  close(): Promise<void>
}

/**
 * Makes an HTTP server listen on an address. Port 0 picks any free port.
 *
 * @param description - what the server provides, for error messages
 * @throws if the server can't listen, with a message that explains what to do
 */
export async function startListening(
  server: Server,
  description: string,
  { host, port }: { readonly host: string; readonly port: number },
): Promise<HttpServer> {
  server.listen(port, host)
  await once(server, 'listening').catch((cause: NodeJS.ErrnoException) => {
    const isInUse = cause.code === 'EADDRINUSE'
    const reason = isInUse ? 'the port is in use: stop the process that uses it, or choose another port' : cause.message
    throw new Error(`${description} cannot be served at ${host}:${port}: ${reason}`, { cause })
  })

  const address = server.address() as AddressInfo
  const isIpv6 = host.includes(':')
  const urlHost = isIpv6 ? `[${host}]` : host
  const closed = new Promise<void>((resolve) => {
    server.once('close', resolve)
  })
  return {
    url: `http://${urlHost}:${address.port}`,
    port: address.port,
    close() {
      server.close()
      server.closeAllConnections()
      return closed
    },
  }
}
