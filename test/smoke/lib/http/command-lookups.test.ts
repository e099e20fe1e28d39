import assert from 'node:assert/strict'
import { Agent } from 'node:http'
import type { Socket } from 'node:net'
import { describe, it } from 'node:test'
import { requestNode } from '../../../../src/addons/push/node-requests.ts'
import { NodeApi } from '../../../../src/cli/connect/node-api.ts'
import { LOOKUP_TIMEOUT_MS } from '../../../../src/lib/host-lookups.ts'
import { fetchWithRedirects } from '../../../../src/lib/http/fetch-with-redirects.ts'
import { getClientOptions } from '../../../../src/lib/http/node-http.ts'
import { serve } from '../../../helpers/lib/http/password-server.ts'
import { mockSlowDns } from '../../../helpers/lib/slow-dns.ts'
import { until } from '../../../helpers/until.ts'

const { signal } = new AbortController()

describe("the commands' DNS lookups", () => {
  const callers = {
    status: (url: string) => new NodeApi(url).get('/v1/network'),
    push: (url: string) => requestNode(url, '/v1/network'),
    client: (url: string) => getClientOptions([url]).fetch(url, {}),
    rpc: async (url: string) =>
      (await fetchWithRedirects(url, { method: 'POST', headers: {}, body: '', signal })).text(),
  }
  for (const [name, call] of Object.entries(callers)) {
    // Node.js runs only two lookups at a time.
    it(`leave room for other names while one gets no answer: ${name}`, async (t) => {
      const [dns, { host, port }] = [mockSlowDns(t), await serve(t)]
      const silentHost = `silent-${name}.test`
      const requests = [1, 2, 3].map(() => call(`http://${silentHost}:${port}/`))
      await call(`http://${host}/`)
      assert.deepEqual(dns.listWaitingHosts(), [silentHost])
      dns.answer()
      await Promise.all(requests)
    })
  }

  it('may take longer than the five seconds that a name server which is down costs', async (t) => {
    const [dns, { port }] = [mockSlowDns(t), await serve(t)]
    const createConnection = t.mock.method(Agent.prototype, 'createConnection')
    const request = callers.status(`http://slow-status.test:${port}`)
    await dns.waitForLookup()
    const socket = createConnection.mock.calls[0]?.result as Socket
    assert.ok((socket.timeout ?? Infinity) >= LOOKUP_TIMEOUT_MS)
    dns.answer()
    await request
  })

  it('may outlast the timeout of a health check', async (t) => {
    const [dns, { port }] = [mockSlowDns(t), await serve(t)]
    const createConnection = t.mock.method(Agent.prototype, 'createConnection')
    const request = new NodeApi(`http://slow-health.test:${port}`).request('/readyz')
    await dns.waitForLookup()
    const socket = createConnection.mock.calls[0]?.result as Socket
    socket.emit('timeout')
    await Promise.race([request, until(() => createConnection.mock.callCount() === 2, 'the request is repeated')])
    dns.answer()
    assert.equal((await request).status, 200)
  })
})
