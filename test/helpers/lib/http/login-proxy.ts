import { once } from 'node:events'
import { type IncomingMessage, createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'
import { defer } from '../../defer.ts'

export const PRICE_BODY = '{"data":{"currency":"ETH","rates":{"USD":"3021.455"}}}'

/** Starts a proxy that records each login, and forwards nothing. After a login, it returns a price, or 503 for a tunnel. */
export async function startLoginProxy(t: TestContext, validLogin: string) {
  const proxy = { host: '', validLogin, logins: [] as string[] }
  function logIn({ headers }: IncomingMessage): boolean {
    const login = Buffer.from(headers['proxy-authorization']?.replace('Basic ', '') ?? '', 'base64').toString()
    proxy.logins.push(login)
    return login === proxy.validLogin
  }

  const server = createServer((request, response) => {
    response.writeHead(logIn(request) ? 200 : 407, { connection: 'close' }).end(PRICE_BODY)
  })
  server.on('connect', (request, socket) => {
    // Clients may reset the connection when they see the response.
    socket.on('error', () => undefined)
    socket.end(`HTTP/1.1 ${logIn(request) ? 503 : 407} No\r\nContent-Length: 0\r\n\r\n`)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  defer(t, () => server.close())
  proxy.host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return proxy
}
