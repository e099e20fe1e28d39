import { once } from 'node:events'
import { type AddressInfo, type Server, createServer } from 'node:net'
import type { TestContext } from 'node:test'
import { defer } from '../../defer.ts'

/** This is both a price from Coinbase and the response to a first JSON-RPC request. */
export const FORGED_BODY = '{"data":{"currency":"ETH","rates":{"USD":"1.2345"}},"jsonrpc":"2.0","id":1,"result":"0x1"}'
const CONTENT = `Content-Type: application/json\r\nContent-Length: ${FORGED_BODY.length}\r\n\r\n${FORGED_BODY}`

/** Responses to CONNECT that a client could mistake for the response of the HTTPS server. */
export const FORGERIES = {
  '203': `HTTP/1.1 203 OK\r\n${CONTENT}`,
  '100 and then 200': `HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n${CONTENT}`,
}

/** Returns an HTTPS URL on 127.0.0.1, spelled so that our clients treat it as another machine and use the proxy. */
export async function listenAsRemote(t: TestContext, server: Server): Promise<string> {
  return `https://[::ffff:127.0.0.1]:${await listen(t, server)}/`
}

async function listen(t: TestContext, server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  defer(t, () => server.close())
  return (server.address() as AddressInfo).port
}

interface ForgingProxy {
  readonly proxyUrl: string
  /** A server that never responds, so that any response is the proxy's. */
  readonly targetUrl: string
  readonly countRequests: () => number
}

export async function startForgingProxy(t: TestContext, response: string): Promise<ForgingProxy> {
  let requestCount = 0
  const proxy = createServer((socket) => {
    requestCount += 1
    // Clients may reset the connection when they see the response.
    socket.on('error', () => undefined).once('data', () => socket.end(response))
  })
  const target = createServer((socket) => socket.destroy())
  return {
    proxyUrl: `http://127.0.0.1:${await listen(t, proxy)}`,
    targetUrl: await listenAsRemote(t, target),
    countRequests: () => requestCount,
  }
}
