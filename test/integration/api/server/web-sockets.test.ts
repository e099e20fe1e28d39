import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { type TestContext, describe, it } from 'node:test'
import { forwardWebSockets } from '../../../../src/api/server/connections.ts'
import { defer } from '../../../helpers/defer.ts'
import { sendRequest, startApi } from '../../../helpers/api/test-api.ts'

const PUBLIC = 'prices.example.com'

/** The status of a request for a WebSocket: 101 when it was passed on. */
function requestUpgradeStatus(url: string, headers: Readonly<Record<string, string>>): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const outgoing = request(url, {
      headers: { connection: 'upgrade', upgrade: 'websocket', ...headers },
      agent: false,
    })
    outgoing.on('upgrade', ({ statusCode }) => resolve(statusCode))
    outgoing.on('response', ({ statusCode }) => resolve(statusCode))
    outgoing.on('error', reject)
    outgoing.end()
  })
}

async function startPassing(t: TestContext, host?: string): Promise<string> {
  const { server } = await startApi(t, { hosts: [PUBLIC], ...(host === undefined ? {} : { host }) })
  // They stay open, and must not keep the server from closing.
  server.forwardWebSockets((_request, socket) => socket.write('HTTP/1.1 101 Switching Protocols\r\n\r\n'))
  return server.url
}

describe("WebSockets on the HTTP API's port", () => {
  it("are forwarded to libp2p, except from other sites' pages that use a loopback name", async (t) => {
    const url = await startPassing(t)
    const { host } = new URL(url)
    const other = 'https://other.example.com'
    const results = [
      await requestUpgradeStatus(url, {}),
      await requestUpgradeStatus(url, { origin: 'http://localhost:9000' }),
      await requestUpgradeStatus(url, { host: PUBLIC, origin: other }),
      await requestUpgradeStatus(url, { host, origin: other }),
      await requestUpgradeStatus(url, { host, origin: 'null' }),
      await requestUpgradeStatus(url, { host: 'rebound.example.com' }),
    ]
    assert.deepEqual(results, [101, 101, 101, 403, 403, 403])
  })

  it('are forwarded from any origin if the server listens on a non-loopback address', async (t) => {
    const url = (await startPassing(t, '0.0.0.0')).replace('0.0.0.0', '127.0.0.1')
    assert.equal(await requestUpgradeStatus(url, { origin: 'https://other.example.com' }), 101)
  })

  it('do not crash the node when a refused client resets its connection', async (t) => {
    const url = await startPassing(t)
    const { port } = new URL(url)
    const socket = connect(Number(port), '127.0.0.1')
    socket.write('GET / HTTP/1.1\r\nHost: other.example.com\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n')
    await once(socket, 'data')
    socket.resetAndDestroy()
    await once(socket, 'close')
    assert.equal((await sendRequest(url, '/livez')).status, 200)
  })

  it('are refused once the server is closing, because they would keep it open', async (t) => {
    const { server } = await startApi(t)
    server.forwardWebSockets((_request, socket) => socket.end('HTTP/1.1 101 Switching Protocols\r\n\r\n'))
    const socket = connect(Number(new URL(server.url).port), '127.0.0.1')
    defer(t, () => socket.destroy())
    // The response to the first request shows that the server has begun to read the second one.
    socket.write('GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\nGET /livez HTTP/1.1\r\nHost: localhost\r\n')
    let responses = ''
    socket.on('data', (data) => (responses += String(data)))
    await once(socket, 'data')

    const closed = server.close()
    socket.write('Connection: upgrade\r\nUpgrade: websocket\r\n\r\n')
    await Promise.all([closed, once(socket, 'close')])
    assert.doesNotMatch(responses, /Switching Protocols/)
  })

  it('are refused while there is no handler, even if the server upgrades every request', async (t) => {
    const server = createServer().listen(0, '127.0.0.1')
    defer(t, () => server[Symbol.asyncDispose]())
    forwardWebSockets(
      server,
      () => undefined,
      () => true,
    )
    await once(server, 'listening')
    assert.equal(await requestUpgradeStatus(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, {}), 403)
  })

  it('do not affect clients that offer an upgrade to HTTP/2', async (t) => {
    const url = await startPassing(t)
    const headers = {
      connection: 'Upgrade, HTTP2-Settings',
      upgrade: 'h2c',
      'http2-settings': 'AAMAAABkAAQAoAAAAAIAAAAA',
    }
    assert.equal((await sendRequest(url, '/livez', { headers })).status, 200)
  })
})
