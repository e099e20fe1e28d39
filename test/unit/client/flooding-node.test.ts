// A node that sends too much. clients/python/tests/test_flooding_node.py has the same cases.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { watchPrices } from '../../../src/client/index.ts'
import { PollLimit } from '../../../src/client/poll-limit.ts'
import { requestBody, requestJson } from '../../../src/client/request.ts'
import { readBytes } from '../../../src/lib/http/read-response.ts'
import { simulateNodes } from '../../helpers/client/simulated-nodes.ts'
import { OBSERVED_AT, alice, attest, statement } from '../../helpers/protocol/statements.ts'
import { TIMEOUT_MS } from '../../helpers/until.ts'

const MIB = 1_024 * 1_024

/** Returns request limits whose `fetch` has this response. */
function respondWith(response: object) {
  return { signal: undefined, timeoutMs: TIMEOUT_MS, fetch: async () => response as Response }
}

/** The body does end, but only to protect the test's machine from a client that reads on. */
function createEndlessResponse(status: number) {
  const chunk = new Uint8Array(MIB)
  const sent = { mib: 0, isCanceled: false }
  const source: UnderlyingDefaultSource<Uint8Array> = {
    pull: (controller) => (++sent.mib > 256 ? controller.close() : controller.enqueue(chunk)),
    cancel: () => void (sent.isCanceled = true),
  }
  return { limits: respondWith(new Response(new ReadableStream(source, { highWaterMark: 0 }), { status })), sent }
}

describe('an endless response', () => {
  for (const [kind, status, read] of [
    ['JSON', 200, requestJson],
    ['a file', 200, (url: string, limits: ReturnType<typeof respondWith>) => requestBody(url, limits, readBytes)],
    ['an error page', 500, requestJson],
  ] as const) {
    it(`is canceled after 128 MiB if it is ${kind}`, async () => {
      const { limits, sent } = createEndlessResponse(status)
      await assert.rejects(read('http://node/', limits), { code: 'unreachable' })
      assert.deepEqual(sent, { mib: 129, isCanceled: true })
    })
  }
})

describe('an honest response', () => {
  it('can have a character that is split between chunks', async () => {
    const bytes = Buffer.from('["€"]')
    const body = new Blob([bytes.subarray(0, 3), bytes.subarray(3)]).stream()
    assert.deepEqual(await requestJson('http://node/', respondWith(new Response(body))), ['€'])
  })

  it('can be read without TextDecoder, as in Jest with jsdom', async (t) => {
    const limits = respondWith(new Response('[1]'))
    const original = TextDecoder
    Object.assign(globalThis, { TextDecoder: undefined })
    t.after(() => Object.assign(globalThis, { TextDecoder: original }))
    assert.deepEqual(await requestJson('http://node/', limits), [1])
  })

  it('can come from a fetch without streams', async () => {
    assert.deepEqual(await requestJson('http://node/', respondWith({ ok: true, text: async () => '[1]' })), [1])
  })
})

describe('the polls of a watcher', () => {
  it('are limited to four per second after a burst, if a node repeats its event', async (t) => {
    const { round } = statement()
    const node = { rows: [attest(statement(), alice)] }
    const settle = simulateNodes(t, { healthy: node, flooding: node }, OBSERVED_AT + 60_000)
    let polls = 0
    async function fetchWithFlood(url: string, init: RequestInit): Promise<Response> {
      if (url.startsWith('http://healthy/v1/prices?')) polls++
      if (!url.startsWith('http://flooding/v1/stream')) return fetch(url, init)
      const body = new ReadableStream<Uint8Array>({
        async pull(controller) {
          await new Promise((resolve) => setTimeout(resolve, 1))
          if (!init.signal?.aborted) controller.enqueue(Buffer.from(`event: round\ndata: {"round":${round}}\n\n`))
        },
      })
      return new Response(body)
    }

    const end = new AbortController()
    setTimeout(() => end.abort(), 10_000)
    const trust = { signers: [alice.address], minimum: 1, network: 'test-network' }
    const options = { ...trust, nodes: ['http://healthy', 'http://flooding'], fetch: fetchWithFlood }
    const rounds: number[] = []
    async function watch(): Promise<void> {
      for await (const price of watchPrices('ETH-USD', { ...options, signal: end.signal })) rounds.push(price.round)
    }
    await settle(watch())
    assert.deepEqual(rounds, [round])
    assert.ok(polls >= 40 && polls <= 50, `${polls} polls`)
  })

  it('are not delayed in a burst, nor for long after the clock is set back', () => {
    const limit = new PollLimit()
    for (const nowMs of [1e6, 2e6]) {
      const delays = Array.from({ length: 9 }, () => limit.takeDelayMs(nowMs))
      assert.deepEqual(delays, [0, 0, 0, 0, 0, 0, 0, 0, 250])
    }
    assert.equal(limit.takeDelayMs(0), 250)
  })
})
