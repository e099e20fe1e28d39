import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { describe, it } from 'node:test'
import { startListening } from '../../../src/lib/http/http-server.ts'
import { startForgetfulGateway } from '../../helpers/db/forgetful-gateway.ts'
import { OPTIONS, client, startNodeWithRows, createProposal } from '../../helpers/client/price-nodes.ts'
import { TEST_CHAIN } from '../../helpers/agreements/members/version-chains.ts'

const { dailyPrices, latestPrice, priceAt, watchPrices } = client
const options = { ...OPTIONS, nodes: ['http://node.example'] }

function getErrorMessage(node: string): Promise<string> {
  return latestPrice('ETH-USD', { ...options, nodes: [node] }).then(
    () => assert.fail(),
    ({ message }: Error) => message,
  )
}

describe('client requests', () => {
  it('are retried on a new connection after a gateway drops idle connections', async (t) => {
    const node = await startNodeWithRows(t, createProposal('3021.455'))
    const gateway = await startForgetfulGateway(t, node.server.url)
    for (const count of [1, 4, 2, 1]) {
      const requests = Array.from({ length: count }, () => latestPrice('ETH-USD', { ...options, nodes: [gateway.url] }))
      for (const { price } of await Promise.all(requests)) assert.equal(price, '3021.455')
      gateway.forget()
    }
  })

  it("rethrow a framework's control-flow errors, and tell Next.js not to cache responses", async (t) => {
    const steering = Object.assign(new Error('the page is dynamic'), { digest: 'DYNAMIC_SERVER_USAGE' })
    const fetchMock = t.mock.method(globalThis, 'fetch', () => Promise.reject(steering))
    const pinned = { nodes: options.nodes, pin: TEST_CHAIN[0]?.id ?? '' }
    const isSame = (error: unknown): boolean => error === steering
    await assert.rejects(latestPrice('ETH-USD', options), isSame)
    await assert.rejects(latestPrice('ETH-USD', pinned), isSame)
    await assert.rejects(priceAt('ETH-USD', '2025-01-01', options), isSame)
    await assert.rejects(dailyPrices('ETH-USD', '2025-01-01', undefined, options), isSame)
    for (const { arguments: given } of fetchMock.mock.calls) {
      const [, init] = given as unknown as [string, object]
      assert.deepEqual({ next: { revalidate: 0 }, ...init }, init)
      // Some runtimes refuse this option, and a polyfill adds a parameter to the URL.
      assert.ok(!('cache' in init))
    }
  })

  it('close an event stream that cannot be parsed', async (t) => {
    const closed = Promise.withResolvers<void>()
    const server = createServer((request, response) => {
      if (request.url?.startsWith('/v1/stream') !== true) return void response.writeHead(503).end()
      response.on('close', closed.resolve).write('event: round\ndata: {\n\n')
    })
    const served = await startListening(server, 'Events', { host: '127.0.0.1', port: 0 })
    const end = new AbortController()
    t.after(() => end.abort())
    t.after(() => served.close())
    // Without `onProblem`, the client would print a warning about the 503 responses.
    const watchOptions = { ...options, nodes: [served.url], signal: end.signal, onProblem: () => undefined }
    const next = watchPrices('ETH-USD', watchOptions).next()
    await closed.promise
    end.abort()
    assert.equal((await next).done, true)
  })

  it('work in browsers from 2022, which older phones still run', async (t) => {
    t.mock.method(URL, 'canParse', () => assert.fail('there is none'))
    const node = await startNodeWithRows(t, createProposal('3021.455'))
    assert.equal((await latestPrice('ETH-USD', { ...options, nodes: [node.server.url] })).price, '3021.455')
    await assert.rejects(latestPrice('ETH-USD', { ...options, nodes: ['node.example'] }), { code: 'options' })
  })

  it('explain the failure when an https page blocks an http node', async (t) => {
    t.mock.method(globalThis, 'fetch', () => Promise.reject(new TypeError('Failed to fetch')))
    const refused = /Failed to fetch\. Browsers block requests from https:\/\/ pages to http:\/\/ URLs/
    assert.doesNotMatch(await getErrorMessage('http://node.example'), refused)
    Object.assign(globalThis, { origin: 'https://shop.example' })
    t.after(() => Reflect.deleteProperty(globalThis, 'origin'))
    assert.match(await getErrorMessage('http://node.example'), refused)
    for (const node of ['https://node.example', 'http://localhost:8080', 'http://127.0.0.1:8080']) {
      assert.doesNotMatch(await getErrorMessage(node), refused)
    }
  })
})
