import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { fetchJson } from '../../../../../src/api/web/site/api-client.ts'

describe('a request to the node', () => {
  it('is retried after the Retry-After time when the node is overloaded', async (t) => {
    const requests = mockResponses(t, [
      createProblemResponse(429, 2),
      createProblemResponse(503, 1),
      Response.json({ fine: true }),
    ])
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const response = fetchJson('/v1/network')
    await flushPromises()
    t.mock.timers.tick(1_999)
    await flushPromises()
    assert.equal(requests.length, 1)
    t.mock.timers.tick(1)
    await flushPromises()
    t.mock.timers.tick(1_000)
    assert.deepEqual(await response, { fine: true })
    assert.equal(requests.length, 3)
  })

  it('fails with the error detail that the node returns', async (t) => {
    mockResponses(t, [createProblemResponse(400, undefined)])
    await assert.rejects(fetchJson('/v1/prices?x=1'), { message: 'The detail.' })
  })

  it("fails with our own message if the body times out, or isn't JSON", async (t) => {
    const cause = new DOMException('signal timed out', 'TimeoutError')
    mockResponses(t, [new Response(new ReadableStream({ pull: (body) => body.error(cause) })), new Response('<html>')])
    await assert.rejects(fetchJson('/v1/prices'), { name: 'Error', cause })
    await assert.rejects(fetchJson('/v1/prices'), { name: 'Error', message: /not JSON/ })
  })

  it('fails with the HTTP status when the response is not a problem document', async (t) => {
    mockResponses(t, [new Response('<html>', { status: 502 })])
    await assert.rejects(fetchJson('/v1/prices'), { message: 'the node responded with HTTP 502' })
  })
})

function mockResponses(t: TestContext, responses: Response[]): readonly string[] {
  const requests: string[] = []
  t.mock.method(globalThis, 'fetch', async (path: string) => {
    requests.push(path)
    const next = responses.shift()
    if (next === undefined) throw new Error('unexpected request')
    return next
  })
  return requests
}

function createProblemResponse(status: number, retryAfter: number | undefined): Response {
  const headers: Record<string, string> = retryAfter === undefined ? {} : { 'retry-after': String(retryAfter) }
  return new Response(JSON.stringify({ type: 'about:blank', title: 'No', status, detail: 'The detail.' }), {
    status,
    headers,
  })
}

async function flushPromises(): Promise<void> {
  for (let turns = 0; turns < 5; turns++) await new Promise((resolve) => setImmediate(resolve))
}
