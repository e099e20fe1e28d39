import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'

/** The benchmark's nodes and servers all listen on the loopback address. */
export const HOST = '127.0.0.1'

export interface LocalServer {
  readonly url: string
  readonly close: () => Promise<void>
}

/** Starts an HTTP server on a free port. */
export async function serveLocally(server: Server): Promise<LocalServer> {
  server.listen(0, HOST)
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  return {
    url: `http://${HOST}:${port}`,
    async close() {
      const closed = once(server, 'close')
      server.close()
      server.closeAllConnections()
      await closed
    },
  }
}
