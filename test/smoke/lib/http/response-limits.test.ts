import assert from 'node:assert/strict'
import type { RequestListener } from 'node:http'
import { describe, it } from 'node:test'
import { gzipSync } from 'node:zlib'
import { systemClock } from '../../../../src/lib/clock.ts'
import { fetchWithRedirects } from '../../../../src/lib/http/fetch-with-redirects.ts'
import { type Fetch, JsonRpcClient, type JsonRpcResponse } from '../../../../src/lib/http/json-rpc-client.ts'
import { lightFetch } from '../../../../src/lib/http/light-fetch.ts'
import { sendNodeRequest } from '../../../../src/lib/http/node-http.ts'
import { serve } from '../../../helpers/lib/http/password-server.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { TIMEOUT_MS } from '../../../helpers/until.ts'

const MIB = 1024 * 1024

function requestRpc(host: string, send: Fetch): Promise<JsonRpcResponse> {
  const client = new JsonRpcClient({ clock: systemClock, send, timeoutMs: TIMEOUT_MS })
  return client.request(new URL(`http://${host}`), 'eth_chainId', [])
}

function respondWithGzip(contentBytes: number): RequestListener {
  const body = gzipSync('{"id":1,"result":"0x1"}'.padEnd(contentBytes), { level: 1 })
  return (_request, response) => response.setHeader('content-encoding', 'gzip').end(body)
}

describe('a compressed response of an RPC endpoint', () => {
  it('may contain 16 MiB for a node, which has not asked for compression', async (t) => {
    const { host } = await serve(t, respondWithGzip(16 * MIB))
    assert.equal((await requestRpc(host, lightFetch)).result, '0x1')
  })

  it('may contain more only for a command', async (t) => {
    const { host } = await serve(t, respondWithGzip(16 * MIB + 1))
    await assert.rejects(requestRpc(host, lightFetch), { code: 'too-large' })
    assert.equal((await requestRpc(host, fetchWithRedirects)).result, '0x1')
  })
})

describe('a request', { timeout: TIMEOUT_MS }, () => {
  it('ends with the status 101', async (t) => {
    const { host } = await serve(t, ({ socket }) => {
      socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n')
    })
    assert.equal((await requestRpc(host, lightFetch)).status, 101)
    assert.equal((await requestRpc(host, fetchWithRedirects)).status, 101)
    assert.equal((await sendNodeRequest(new URL(`http://${host}`), { timeoutMs: TIMEOUT_MS })).status, 101)
  })

  it('to an RPC endpoint times out even if the sender ignores the signal', async () => {
    const clock = new ManualClock()
    const client = new JsonRpcClient({ clock, send: () => new Promise(() => undefined), timeoutMs: 1_000 })
    const failing = assert.rejects(client.request(new URL('http://rpc.test'), 'eth_chainId', []), { code: 'timeout' })
    await clock.advance(1_000)
    await failing
  })
})
