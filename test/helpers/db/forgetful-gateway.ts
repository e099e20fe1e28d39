import { once } from 'node:events'
import { type AddressInfo, type Socket, connect, createServer } from 'node:net'
import type { TestContext } from 'node:test'
import { defer } from '../defer.ts'

interface Gateway {
  readonly url: string
  /** Acts as if all connections had been idle for too long: each is reset at its next request. */
  readonly forget: () => void
}

/** A gateway that forgets idle connections, as those of cloud providers do. */
export async function startForgetfulGateway(t: TestContext, nodeUrl: string): Promise<Gateway> {
  const { hostname, port } = new URL(nodeUrl)
  const open = new Set<Socket>()
  const known = new Set<Socket>()
  const server = createServer((client) => {
    const node = connect(Number(port), hostname)
    open.add(client)
    known.add(client)
    client.on('data', (data) => (known.has(client) ? node.write(data) : client.resetAndDestroy()))
    node.on('data', (data) => client.write(data))
    for (const socket of [client, node]) socket.on('error', () => undefined)
    client.on('close', () => {
      open.delete(client)
      node.destroy()
    })
    node.on('close', () => client.destroy())
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  defer(t, () => {
    server.close()
    for (const client of open) client.destroy()
  })
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, forget: () => known.clear() }
}
