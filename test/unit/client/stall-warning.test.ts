import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { NodeProblem, PriceOptions } from '../../../src/client/client.d.ts'
import { latestPrice, watchPrices } from '../../../src/client/index.ts'
import { type Attestation, getRoundAt } from '../../../src/protocol/statement.ts'
import { type SimulatedNode, simulateNodes } from '../../helpers/client/simulated-nodes.ts'
import { alice, attest, bob, statement } from '../../helpers/protocol/statements.ts'

const MINUTE_MS = 60_000
const INTERVAL_MS = 60 * MINUTE_MS
const START = Date.UTC(2025, 2, 29)
const ROUND = getRoundAt(START, INTERVAL_MS)
const OPTIONS = { nodes: ['http://node'], signers: [alice.address], minimum: 1, network: 'test-network' }

function signPrice(observedAt: number): Attestation {
  return attest(statement({ observedAt, round: getRoundAt(observedAt, INTERVAL_MS) }), alice)
}

const HEALTHY: SimulatedNode = { rows: [signPrice(START)], versions: [] }

interface Scenario {
  readonly node?: SimulatedNode
  readonly options?: object
  /** When the client starts, in minutes after START. */
  readonly startMinutes?: number
  /** By default, the event stream times out, which makes the client poll. */
  readonly isStreamSilent?: boolean
}

/** Serves an event stream that contains only keep-alive comments. */
async function fetchWithSilentStream(url: string, init: RequestInit): Promise<Response> {
  if (!url.includes('/v1/stream')) return fetch(url, init)
  const body = new ReadableStream<Uint8Array>({
    async pull(controller) {
      await new Promise((resolve) => setTimeout(resolve, 15_000))
      controller.enqueue(Buffer.from(': keep-alive\n\n'))
    },
  })
  return new Response(body)
}

/** Watches for three simulated minutes. The node `down` never responds successfully. */
async function watch(t: TestContext, { node = HEALTHY, options, startMinutes = 1, isStreamSilent }: Scenario) {
  const nodes = { node, down: { rows: [], fails: () => true }, lagging: { rows: [signPrice(START - INTERVAL_MS)] } }
  const settle = simulateNodes(t, nodes, START + startMinutes * MINUTE_MS)
  const warn = t.mock.method(console, 'warn', () => undefined)
  const end = new AbortController()
  setTimeout(() => end.abort(), 3 * MINUTE_MS)
  const rounds: number[] = []
  const iterate = async (): Promise<void> => {
    const allOptions = {
      ...OPTIONS,
      ...options,
      signal: end.signal,
      ...(isStreamSilent && { fetch: fetchWithSilentStream }),
    }
    for await (const { round } of watchPrices('ETH-USD', allOptions)) rounds.push(round)
  }
  await settle(iterate())
  assert.ok(end.signal.aborted, 'the iteration ended early')
  return { rounds, warnings: warn.mock.calls.map((call) => String(call.arguments[0])) }
}

describe('watchPrices without onProblem', () => {
  const wrongPin = { pin: `0x${'1'.repeat(64)}`, signers: undefined, minimum: undefined, network: undefined }
  const MISTAKES: Readonly<Record<string, readonly [Scenario, RegExp]>> = {
    'a wrong pin': [{ options: wrongPin }, /lead to the pinned fingerprint/],
    'wrong signers': [{ options: { signers: [bob.address] } }, /http:\/\/node\/: .*sign/],
    'a wrong network': [{ options: { network: 'other-network' } }, /test-network/],
    'an unknown pair': [{ node: { rows: [] } }, /the node has no price for ETH-USD/],
    'a dead node': [{ options: { nodes: ['http://down'] } }, /http:\/\/down\/: failed to connect/],
  }
  for (const [name, [scenario, cause]] of Object.entries(MISTAKES)) {
    for (const afterRound of [undefined, ROUND - 1]) {
      it(`warns once about ${name}${afterRound === undefined ? '' : ', when it resumes after a round'}`, async (t) => {
        const { rounds, warnings } = await watch(t, { ...scenario, options: { ...scenario.options, afterRound } })
        assert.deepEqual(rounds, [])
        assert.equal(warnings.length, 1, warnings.join('\n'))
        assert.match(warnings[0] ?? '', cause)
      })
    }
  }

  it('warns once if the network stopped signing long ago', async (t) => {
    const { warnings } = await watch(t, { startMinutes: 600 })
    assert.equal(warnings.length, 1)
    assert.match(warnings[0] ?? '', /the node's newest price is from 2025-03-29/)
  })

  const CONNECTION_LIMIT_CASES = [
    { name: "names a browser's limit of connections if requests time out", isBrowser: true, delayMs: MINUTE_MS },
    { name: "doesn't name that limit outside a browser", isBrowser: false, delayMs: MINUTE_MS },
    { name: "doesn't name that limit if a node responds", isBrowser: true, delayMs: 0 },
  ]
  for (const { name, isBrowser, delayMs } of CONNECTION_LIMIT_CASES) {
    it(name, async (t) => {
      if (isBrowser) Object.assign(globalThis, { origin: 'http://page' })
      t.after(() => Reflect.deleteProperty(globalThis, 'origin'))
      const { warnings } = await watch(t, { node: { rows: [], delayMs } })
      const namesLimit = warnings.map((warning) => warning.includes('six connections'))
      assert.deepEqual(namesLimit, [isBrowser && delayMs > 0])
    })
  }

  const HEALTHY_WAITS: Readonly<Record<string, Scenario>> = {
    'between rounds': {},
    'after the newest round': { options: { afterRound: ROUND } },
    'in a round that is longer than maxAgeMs': { startMinutes: 50 },
    'with one of two nodes down': { options: { nodes: ['http://node', 'http://down'] } },
  }
  for (const [name, scenario] of Object.entries(HEALTHY_WAITS)) {
    it(`doesn't warn while it waits ${name}`, async (t) => {
      assert.deepEqual((await watch(t, scenario)).warnings, [])
    })
  }

  it('survives outages, and warns once per outage', async (t) => {
    // The node works only during the second of the three minutes.
    const node = { ...HEALTHY, fails: () => Math.floor((Date.now() - START) / MINUTE_MS) !== 2 }
    const { rounds, warnings } = await watch(t, { node })
    assert.deepEqual([rounds, warnings.length], [[ROUND], 2])
  })
})

describe('watchPrices while the node is up, and sends no events', () => {
  /** The next price is overdue three rounds and 90 seconds after the start of the newest round. */
  const OVERDUE_MINUTES = 181.5
  const SCENARIOS: Readonly<Record<string, object>> = {
    'after its last price': { afterRound: ROUND - 1 },
    'if its first price is already too old to yield': {},
    'after the newest round': { afterRound: ROUND },
  }
  for (const [name, options] of Object.entries(SCENARIOS)) {
    it(`warns once the next price is overdue, ${name}`, async (t) => {
      const { warnings } = await watch(t, { options, startMinutes: OVERDUE_MINUTES - 1, isStreamSilent: true })
      assert.equal(warnings.length, 1)
    })

    it(`calls onProblem at that time, ${name}`, async (t) => {
      const calls: [string, number][] = []
      const onProblem = ({ code }: NodeProblem): number =>
        calls.push([code, Math.floor((Date.now() - START) / 30_000) / 2])
      const startMinutes = OVERDUE_MINUTES - 2
      await watch(t, { options: { ...options, onProblem }, startMinutes, isStreamSilent: true })
      assert.deepEqual(
        calls.filter(([, minutes]) => minutes > startMinutes),
        [['too-old', OVERDUE_MINUTES]],
      )
    })
  }

  it('reports nothing when a price merely exceeds maxAgeMs in a long round', async (t) => {
    const problems: NodeProblem[] = []
    const options = { onProblem: (problem: NodeProblem) => problems.push(problem) }
    const { rounds } = await watch(t, { options, startMinutes: 14, isStreamSilent: true })
    assert.deepEqual([rounds, problems], [[ROUND], []])
  })

  it('warns even if another node lists only older rounds and reports no problem', async (t) => {
    const options = { nodes: ['http://node', 'http://lagging'], afterRound: ROUND - 1 }
    const { warnings } = await watch(t, { options, startMinutes: OVERDUE_MINUTES - 1, isStreamSilent: true })
    assert.equal(warnings.length, 1)
  })
})

it("watchPrices doesn't warn if onProblem is set", async (t) => {
  const problems: NodeProblem[] = []
  const options = { nodes: ['http://down'], onProblem: (problem: NodeProblem) => problems.push(problem) }
  assert.deepEqual((await watch(t, { options })).warnings, [])
  assert.equal(problems[0]?.code, 'unreachable')
})

it('the client mentions both pin and signers if neither is given', async () => {
  const options = { nodes: ['http://node'] } as unknown as PriceOptions
  const expected = { code: 'options', message: /^pin or signers is required/ }
  await assert.rejects(latestPrice('ETH-USD', options), expected)
  await assert.rejects(watchPrices('ETH-USD', options).next(), expected)
})
