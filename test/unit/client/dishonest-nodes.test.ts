// What a dishonest node can try with timing, events and unsigned fields. call-vectors.test.ts has the other attacks.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { PriceOptions, VerifiedPrice } from '../../../src/client/client.d.ts'
import { dailyPrices, latestPrice, pricesWithProof, watchPrices } from '../../../src/client/index.ts'
import type { Attestation } from '../../../src/protocol/statement.ts'
import { readCallVectors, respond } from '../../helpers/client/call-vectors.ts'
import { type SimulatedNode, simulateNodes } from '../../helpers/client/simulated-nodes.ts'
import { toRow } from '../../helpers/client/vector-network.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  attest,
  bob,
  carol,
  dave,
  price,
  statement,
} from '../../helpers/protocol/statements.ts'

const SIGNERS = [alice, bob, carol]
const NOW = OBSERVED_AT + INTERVAL_MS + 60_000

/** Returns three proposals, with the prices `median + 1`, `median` and `median - 1`. */
function createRound(observedAt: number, median: number): readonly Attestation[] {
  return SIGNERS.map((signer, index) =>
    attest(statement({ observedAt, price: price(`${median + 1 - index}`), proposer: signer.address }), signer),
  )
}

const olderRound = createRound(OBSERVED_AT, 10)
const newestRound = createRound(OBSERVED_AT + INTERVAL_MS, 20)

function createOptions(nodes: Readonly<Record<string, SimulatedNode>>): PriceOptions {
  const urls = Object.keys(nodes).map((name) => `http://${name}`)
  return { nodes: urls, network: 'test-network', signers: SIGNERS.map(({ address }) => address), minimum: 1 }
}

async function takePrice(watcher: AsyncGenerator<VerifiedPrice, void>): Promise<string | undefined> {
  const { value } = await watcher.next()
  return value?.price
}

/** Creates a `fetch` whose first event stream stays open, and a function that sends an event on that stream. */
function createEventStream(): {
  fetch: NonNullable<PriceOptions['fetch']>
  send: (name: string, data: object) => void
} {
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>()
  const writer = writable.getWriter()
  let isConnected = false
  return {
    async fetch(url, init) {
      if (isConnected || !url.includes('v1/stream')) return fetch(url, init)
      isConnected = true
      return new Response(readable)
    },
    send(name, data) {
      void writer.write(Buffer.from(`event: ${name}\ndata: ${JSON.stringify(data)}\n\n`))
    },
  }
}

describe('a node that responds long before the other two', () => {
  const slow: SimulatedNode = { rows: [...newestRound, ...olderRound], delayMs: 1_500 }

  it("can't choose the latest price", async (t) => {
    const nodes = { fast: { rows: newestRound.slice(0, 1) }, slow, other: slow }
    const settle = simulateNodes(t, nodes, NOW)
    assert.equal((await settle(latestPrice('ETH-USD', createOptions(nodes)))).price, '20')
  })

  it("can't choose the prices that a watcher yields", async (t) => {
    const before = { ...slow, rows: olderRound }
    const nodes = { fast: { rows: olderRound.slice(0, 1) }, slow: before, other: before }
    const settle = simulateNodes(t, nodes, NOW)
    const { fetch, send } = createEventStream()
    const watcher = watchPrices('ETH-USD', { ...createOptions(nodes), fetch })
    assert.equal(await settle(takePrice(watcher)), '10')
    // This waits for the poll that follows a new connection, which reads all nodes to the end.
    const next = takePrice(watcher)
    await settle(new Promise((resolve) => void setTimeout(resolve, 5_000)))

    before.rows = [...newestRound, ...olderRound]
    nodes.fast.rows = [...newestRound.slice(0, 1), ...olderRound.slice(0, 1)]
    send('round', { round: newestRound[0]?.statement.round })
    assert.equal(await settle(next), '20')
    await watcher.return()
  })
})

describe('a node that never responds', () => {
  for (const honestNames of [['a'], ['a', 'b']]) {
    it(`is not awaited until the timeout beside ${honestNames.length} other nodes`, async (t) => {
      const honest = Object.fromEntries(honestNames.map((name) => [name, { rows: newestRound }]))
      const nodes = { ...honest, hanging: { rows: [], delayMs: 60_000 } }
      const settle = simulateNodes(t, nodes, NOW)
      await settle(latestPrice('ETH-USD', createOptions(nodes)))
      assert.ok(Date.now() < NOW + 5_000, 'on the simulated clock')
    })
  }

  it('is not awaited until the timeout if only one of three nodes responds', async (t) => {
    const hanging = { rows: [], delayMs: 60_000 }
    const nodes = { hanging, honest: { rows: newestRound }, other: hanging }
    const settle = simulateNodes(t, nodes, NOW)
    assert.equal((await settle(latestPrice('ETH-USD', createOptions(nodes)))).price, '20')
    assert.ok(Date.now() < NOW + 5_000, 'on the simulated clock')
  })
})

describe('a node whose database hangs', () => {
  it("doesn't delay a provisional price until the timeout while another node is off", async (t) => {
    const nodes = {
      honest: { rows: newestRound },
      hanging: { rows: [], delayMs: 60_000 },
      off: { rows: [], fails: () => true },
    }
    const settle = simulateNodes(t, nodes, NOW)
    const options: PriceOptions = {
      ...createOptions(nodes),
      provisional: true,
      async fetch(url, init) {
        const isFromMemory = url.startsWith('http://hanging/v1/prices/provisional')
        if (!isFromMemory) return fetch(url, init)
        return Response.json({ prices: newestRound.map((row) => Object.assign({ provisional: true }, toRow(row))) })
      },
    }
    assert.equal((await settle(latestPrice('ETH-USD', options))).price, '20')
    assert.ok(Date.now() < NOW + 5_000, 'on the simulated clock')
  })
})

describe('an event for an old round that a node has copied late', () => {
  const lateRoundNumber = newestRound[0]?.statement.round ?? assert.fail()
  const laterRound = createRound(OBSERVED_AT + 20 * INTERVAL_MS, 30)
  const lastRound = createRound(OBSERVED_AT + 21 * INTERVAL_MS, 40)
  const withoutQuorum = attest(statement({ observedAt: OBSERVED_AT + INTERVAL_MS, proposer: dave.address }), dave)
  const withNewRound = [...lastRound, ...laterRound, withoutQuorum]

  const cases = [
    { name: "doesn't stop a watcher if the round has no quorum", rows: withNewRound, expected: '40' },
    { name: "doesn't stop it after a failed request", rows: withNewRound, failures: 1, expected: '40' },
    { name: "doesn't stop it together with a reset", rows: withNewRound, isReset: true, expected: '40' },
    {
      name: 'yields the round even if a request fails',
      rows: [...laterRound, ...newestRound],
      failures: 1,
      expected: '20',
    },
  ]
  for (const { name, rows, failures = 0, isReset = false, expected } of cases) {
    it(name, async (t) => {
      let remainingFailures = 0
      const node = { rows: laterRound, fails: () => remainingFailures-- > 0 }
      const settle = simulateNodes(t, { node }, NOW + 20 * INTERVAL_MS)
      const { fetch, send } = createEventStream()
      const stop = new AbortController()
      setTimeout(() => stop.abort(), 20_000)
      const options = { afterRound: lateRoundNumber - 1, fetch, signal: stop.signal, onProblem() {} }
      const watcher = watchPrices('ETH-USD', { ...createOptions({ node }), ...options })
      assert.equal(await settle(takePrice(watcher)), '30')
      // This waits for the poll that follows a new connection.
      const next = takePrice(watcher)
      await settle(new Promise((resolve) => void setTimeout(resolve, 2_000)))

      node.rows = rows
      // The failure makes the watcher handle both events in one poll.
      remainingFailures = isReset ? 1 : failures
      send('round', { round: lateRoundNumber })
      if (isReset) send('reset', {})
      assert.equal(await settle(next), expected)
      await watcher.return()
    })
  }
})

describe('a false event for an old round', () => {
  it("doesn't let a node choose the prices of rounds that take another node long to list", async (t) => {
    const laterRound = createRound(OBSERVED_AT + 20 * INTERVAL_MS, 30)
    const lastRound = createRound(OBSERVED_AT + 21 * INTERVAL_MS, 40)
    const slow = { rows: [...laterRound, ...olderRound], delayMs: 800 }
    const nodes = { fast: { rows: slow.rows }, slow }
    const settle = simulateNodes(t, nodes, NOW + 20 * INTERVAL_MS)
    const { fetch, send } = createEventStream()
    const oldRound = olderRound[0]?.statement.round ?? assert.fail()
    const watcher = watchPrices('ETH-USD', { ...createOptions(nodes), afterRound: oldRound - 1, fetch })
    assert.deepEqual([await settle(takePrice(watcher)), await settle(takePrice(watcher))], ['10', '30'])
    // This waits for the poll that follows a new connection.
    const next = takePrice(watcher)
    await settle(new Promise((resolve) => void setTimeout(resolve, 5_000)))

    slow.rows = [...lastRound, ...slow.rows]
    nodes.fast.rows = [...lastRound, ...laterRound, ...olderRound.slice(0, 1)]
    send('round', { round: oldRound })
    assert.equal(await settle(next), '40')
    await watcher.return()
  })
})

describe('an event without a round number', () => {
  it("doesn't stop a watcher", async (t) => {
    const node = { rows: olderRound }
    const settle = simulateNodes(t, { node }, NOW)
    const { fetch, send } = createEventStream()
    const signal = new AbortController()
    const watcher = watchPrices('ETH-USD', { ...createOptions({ node }), fetch, signal: signal.signal })
    assert.equal(await settle(takePrice(watcher)), '10')

    setTimeout(() => signal.abort(), 20_000)
    node.rows = [...newestRound, ...olderRound]
    send('reset', {})
    send('round', {})
    await settle(new Promise((resolve) => void setTimeout(resolve, 100)))
    assert.equal(await settle(takePrice(watcher)), '20')
    await watcher.return()
  })
})

describe('what a node learns from requests', () => {
  it('includes neither the times that are passed to pricesWithProof, nor the credentials in its URL', async (t) => {
    const vectors = readCallVectors()
    t.mock.timers.enable({ apis: ['Date'], now: Date.parse(vectors.now) })
    const listRequests = async (time: string): Promise<readonly string[]> => {
      const urls: string[] = []
      await pricesWithProof('ETH-USD', [time], {
        ...vectors.options,
        nodes: ['http://joe:secret@node'],
        async fetch(url) {
          urls.push(url)
          return respond(vectors, { rows: ['44 median', '43 median'] }, new URL(url))
        },
      })
      return urls.toSorted()
    }

    const urls = await listRequests('2025-06-11T12:34:56Z')
    assert.deepEqual(await listRequests('2025-06-11T23:01:02Z'), urls)
    assert.ok(urls.every((url) => url.startsWith('http://node/')))
  })
})

describe('a signed day that arrives while its prices are verified by their signatures', () => {
  it('provides the close', async (t) => {
    const vectors = readCallVectors()
    t.mock.timers.enable({ apis: ['Date'], now: Date.parse(vectors.now) })
    const pricesRequested = Promise.withResolvers<void>()
    const dayVerified = Promise.withResolvers<void>()

    const days = await dailyPrices('ETH-USD', '2025-06-10', '2025-06-12', {
      ...vectors.options,
      nodes: ['http://node'],
      onProgress: () => dayVerified.resolve(),
      async fetch(url) {
        // After this failure, the client no longer waits for the other day.
        if (url.endsWith('2025-06-10.json')) return new Response(null, { status: 503 })
        if (url.endsWith('2025-06-11.json')) await pricesRequested.promise
        if (url.includes('to=2025-06-12')) {
          pricesRequested.resolve()
          await dayVerified.promise
        }
        return respond(vectors, { rows: ['44 median', '43 high'], files: ['archive'] }, new URL(url))
      },
    })
    assert.deepEqual([days[1]?.close, days[1]?.signed], ['570', true])
  })
})

describe('the proof of a day', () => {
  it('comes with all prices of the day, even if a node presents an earlier price as its newest', async (t) => {
    const vectors = readCallVectors()
    t.mock.timers.enable({ apis: ['Date'], now: Date.parse(vectors.now) })
    const [found] = await pricesWithProof('ETH-USD', ['2025-06-11'], {
      ...vectors.options,
      nodes: ['http://node'],
      maxAgeMs: Infinity,
      fetch: async (url) => respond(vectors, { rows: ['41 median'], files: ['archive'] }, new URL(url)),
    })
    assert.deepEqual(
      found?.prices.map((verified) => verified.price),
      ['600', '590', '580', '570'],
    )
  })

  it('comes with the prices that it proves, even if a node only returns it after other prices', async (t) => {
    const vectors = readCallVectors()
    t.mock.timers.enable({ apis: ['Date'], now: Date.parse(vectors.now) })
    let hasReturnedPrices = false
    const [found] = await pricesWithProof('ETH-USD', ['2025-06-11'], {
      ...vectors.options,
      nodes: ['http://node'],
      async fetch(url) {
        hasReturnedPrices ||= url.includes('to=2025-06-11')
        if (url.endsWith('2025-06-11.json') && !hasReturnedPrices) return new Response(null, { status: 404 })
        return respond(vectors, { rows: ['41 low'], files: ['archive'] }, new URL(url))
      },
    })
    assert.notEqual(found?.proof, undefined)
    assert.deepEqual(
      found?.prices.map((verified) => verified.price),
      ['600', '590', '580', '570'],
    )
  })

  it("doesn't include fields that were not verified", async (t) => {
    const vectors = readCallVectors()
    t.mock.timers.enable({ apis: ['Date'], now: Date.parse(vectors.now) })
    const files = vectors.files['archive'] ?? {}
    const { signed } = files['v1/days/index.json'] as { readonly signed: readonly object[] }
    const day = { ...(files['v1/days/ETH-USD/2025-06-11.json'] as object), historyPath: [], signedBy: 0 }
    const forgedDay = { ...day, others: [{ pair: 'BTC-USD', rounds: [] }], stamp: 'forged' }

    const [found] = await pricesWithProof('ETH-USD', ['2025-06-11'], {
      ...vectors.options,
      nodes: ['http://node'],
      async fetch(url) {
        if (url.includes('v1/rounds/signed')) return Response.json({ days: [forgedDay], signed: signed.slice(0, 1) })
        return respond(vectors, { rows: ['44 median'] }, new URL(url))
      },
    })
    assert.deepEqual(JSON.parse(found?.proof ?? ''), { ...day, signed: signed[0] })
  })
})
