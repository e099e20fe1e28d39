import { once } from 'node:events'
import { request } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import type { Duplex } from 'node:stream'
import type { TestContext } from 'node:test'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { defer } from '../../../defer.ts'
import { createSelfSignedCertificate } from '../../../self-signed.ts'

/**
 * Terminates TLS on a free port of 127.0.0.1 and forwards WebSocket connections to `port`, as nginx would. This process
 * trusts its certificate.
 *
 * @returns its port
 */
export async function startHttpsProxy(t: TestContext, port: number): Promise<number> {
  const { key, certificate } = createSelfSignedCertificate()
  const trusted = getCACertificates('default')
  setDefaultCACertificates([...trusted, certificate])
  const sockets = new Set<Duplex>()
  const server = createServer({ key, cert: certificate })
  server.on('upgrade', ({ method, url, headers }, client: Duplex, head) => {
    const forwarded = request({ host: '127.0.0.1', port, method, path: url, headers })
    forwarded.on('error', () => client.destroy())
    forwarded.on('upgrade', (response, upstream: Duplex, rest) => {
      const lines = Object.entries(response.headers).map(([name, value]) => `${name}: ${String(value)}`)
      client.write(`HTTP/1.1 101 Switching Protocols\r\n${lines.join('\r\n')}\r\n\r\n`)
      client.write(rest)
      upstream.write(head)
      for (const [one, other] of [
        [client, upstream],
        [upstream, client],
      ] as const) {
        sockets.add(one)
        one.pipe(other)
        one.on('error', () => other.destroy())
        one.on('close', () => other.destroy())
      }
    })
    forwarded.end()
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  defer(t, async () => {
    setDefaultCACertificates(trusted)
    for (const socket of sockets) socket.destroy()
    server.close()
    server.closeAllConnections()
    await once(server, 'close')
  })
  return (server.address() as AddressInfo).port
}
