import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { NodeProblem, PriceOptions } from '../../../src/client/client.d.ts'
import { watchPrices } from '../../../src/client/index.ts'
import { MIN_REMEMBERED_ROUNDS, YieldedPrices } from '../../../src/client/yielded-prices.ts'
import { type Attestation, getRoundAt } from '../../../src/protocol/statement.ts'
import { type SimulatedNode, simulateNodes, toPriceJson } from '../../helpers/client/simulated-nodes.ts'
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
const NEWEST = getRoundAt(OBSERVED_AT, INTERVAL_MS)
const OLD_AGE = 150

/** Returns rows with the prices 1, 2 and 3, for the round that is `age` rounds old. */
function signRound(age: number): Attestation[] {
  const observedAt = OBSERVED_AT - age * INTERVAL_MS
  return SIGNERS.map((signer, index) =>
    attest(statement({ observedAt, proposer: signer.address, price: price(`${index + 1}`) }), signer),
  )
}

const NEWEST_ROWS = signRound(0)
const OLDER_ROWS = [...signRound(1), ...signRound(OLD_AGE)]
const UNTRUSTED_ROW = attest(statement({ proposer: dave.address }), dave)
const COMPLETE: SimulatedNode = { rows: [...NEWEST_ROWS, ...OLDER_ROWS], firstOpenRound: NEWEST + 1 }
const CATCHING_UP: SimulatedNode = { rows: NEWEST_ROWS, firstOpenRound: 0 }
/** Leaves out rows, so that the price of the previous round seems to be 1. */
const SELECTIVE: SimulatedNode = { ...COMPLETE, rows: [...NEWEST_ROWS, ...OLDER_ROWS.slice(0, 1)] }
const ALL_PRICES = { 0: '2', 1: '2', [OLD_AGE]: '2' }

interface Scenario {
  /** The nodes that change at each time, in seconds. */
  readonly timeline: Readonly<Record<number, Record<string, SimulatedNode>>>
  readonly seconds?: number
  readonly options?: Partial<PriceOptions>
  /** May respond instead of a node. */
  readonly intercept?: (url: URL, seconds: number) => Response | Promise<Response> | undefined
}

/** Watches nodes that send no events. Rounds are identified by their age. */
async function watch(t: TestContext, { timeline, seconds = 100, options, intercept }: Scenario) {
  const nodes = { ...timeline[0] }
  const settle = simulateNodes(t, nodes, OBSERVED_AT)
  for (const [time, changes] of Object.entries(timeline))
    setTimeout(() => Object.assign(nodes, changes), 1_000 * Number(time))
  const end = new AbortController()
  setTimeout(() => end.abort(), 1_000 * seconds)

  const problems: NodeProblem[] = []
  const rereadHosts: string[] = []
  const prices = watchPrices('ETH-USD', {
    nodes: Object.keys(nodes).map((host) => `http://${host}`),
    signers: SIGNERS.map(({ address }) => address),
    minimum: 1,
    network: 'test-network',
    afterRound: 0,
    signal: end.signal,
    onProblem: (problem: NodeProblem) => problems.push(problem),
    async fetch(address: string, init: RequestInit) {
      const url = new URL(address)
      if (url.searchParams.has('to')) rereadHosts.push(url.hostname)
      return intercept?.(url, (Date.now() - OBSERVED_AT) / 1_000) ?? fetch(address, init)
    },
    ...options,
  } as PriceOptions)
  const yielded: [age: number, price: string][] = []
  const iterate = async (): Promise<void> => {
    for await (const next of prices) yielded.push([NEWEST - next.round, next.price])
  }
  await settle(iterate())
  return { yielded, latestPrices: Object.fromEntries(yielded), problems, rereadHosts }
}

const unavailable = (): Response => new Response(null, { status: 503 })

function serveEndlessPages({ hostname, searchParams }: URL): Response | undefined {
  return hostname === 'b' && searchParams.has('to') ? createEndlessPage(UNTRUSTED_ROW) : undefined
}

function createEndlessPage(row: Attestation): Response {
  // The client drops rows that are too old, but only the last row can end the list.
  const oldRows = Array.from({ length: 250 }, () => ({ round: -1 }))
  return Response.json({ prices: [toPriceJson(UNTRUSTED_ROW), ...oldRows, toPriceJson(row)], next: 'more' })
}

describe('when rounds become final, watchPrices', () => {
  it('reads them once more from each node, and repeats no price', async (t) => {
    const { yielded, problems, rereadHosts } = await watch(t, { timeline: { 0: { a: COMPLETE, b: COMPLETE } } })
    assert.deepEqual([yielded.length, problems, rereadHosts], [3, [], ['a', 'b']])
  })

  it('yields missing rounds and corrected prices', async (t) => {
    const timeline = { 0: { a: { ...SELECTIVE, firstOpenRound: 0 } }, 20: { a: COMPLETE } }
    const { yielded } = await watch(t, { timeline })
    assert.deepEqual(yielded.map(String), ['1,1', '0,2', `${OLD_AGE},2`, '1,2'])
  })

  it("makes up for a poll's failed second page", async (t) => {
    const timeline = { 0: { a: { rows: OLDER_ROWS.slice(3), firstOpenRound: 0 } }, 35: { a: COMPLETE } }
    const { yielded } = await watch(t, {
      timeline,
      intercept: (url) => (url.searchParams.has('cursor') ? unavailable() : undefined),
    })
    assert.deepEqual(yielded.map(String), [`${OLD_AGE},2`, '1,1', '0,2', '1,2'])
  })

  for (const [index, step] of ['check', 'reread'].entries()) {
    it(`reports and retries a failed ${step}`, async (t) => {
      let requests = 0
      const intercept = (url: URL) => (url.searchParams.has('to') && requests++ === index ? unavailable() : undefined)
      const { latestPrices, problems } = await watch(t, {
        timeline: { 0: { a: CATCHING_UP }, 5: { a: COMPLETE } },
        intercept,
      })
      assert.deepEqual([latestPrices, problems.map(({ code }) => code)], [ALL_PRICES, ['unreachable']])
    })
  }

  it('checks again if the database has changed after the cursor was read', async (t) => {
    const timeline = { 0: { a: CATCHING_UP }, 30: { a: COMPLETE } }
    const cursors = [Response.json({ firstOpenRound: NEWEST + 1 })]
    const intercept = (url: URL) => (url.pathname.endsWith('finality') ? cursors.pop() : undefined)
    assert.deepEqual((await watch(t, { timeline, intercept })).latestPrices, ALL_PRICES)
  })

  it('needs only one honest node, whatever the cursors of the others are', async (t) => {
    const ahead = { ...SELECTIVE, firstOpenRound: Number.MAX_SAFE_INTEGER }
    const timeline = { 0: { a: CATCHING_UP, ahead, stuck: CATCHING_UP }, 20: { a: { ...COMPLETE, delayMs: 3_000 } } }
    assert.deepEqual((await watch(t, { timeline })).latestPrices, ALL_PRICES)
  })

  it('restores a price that another node has changed while the honest one was down', async (t) => {
    const timeline = {
      0: { a: COMPLETE, b: CATCHING_UP },
      20: { a: { ...COMPLETE, fails: () => true }, b: SELECTIVE },
      35: { a: COMPLETE },
    }
    const { yielded } = await watch(t, { timeline })
    assert.deepEqual(yielded.slice(3).map(String), ['1,1', '1,2'])
  })

  it('rereads a round only once for a node whose cursor creeps or jumps', async (t) => {
    const cursors = [1, 2, NEWEST, 0, NEWEST, 3, NEWEST]
    const intercept = (url: URL, seconds: number) =>
      url.href.includes('b/v1/prices/finality')
        ? Response.json({ firstOpenRound: cursors[Math.floor(seconds / 15)] })
        : undefined
    const { yielded, rereadHosts } = await watch(t, { timeline: { 0: { a: COMPLETE, b: SELECTIVE } }, intercept })
    assert.deepEqual([yielded.length, rereadHosts.filter((host) => host === 'a').length], [3, 2])
  })

  it("doesn't wait for a node that sends pages without end", async (t) => {
    const timeline = { 0: { a: CATCHING_UP, b: SELECTIVE }, 5: { a: COMPLETE } }
    const { latestPrices, problems } = await watch(t, { timeline, intercept: serveEndlessPages })
    assert.deepEqual([latestPrices, problems[0]?.code], [ALL_PRICES, 'unreachable'])
  })

  it('neither rereads nor reports anything if the node has no cursor', async (t) => {
    const { problems, rereadHosts } = await watch(t, { timeline: { 0: { a: { rows: NEWEST_ROWS } } } })
    assert.deepEqual([problems, rereadHosts], [[], []])
  })

  for (const status of [200, 401, 403, 404]) {
    it(`reports nothing if a proxy answers for the cursor with a web page and HTTP ${status}`, async (t) => {
      const page = new Response('<html>', { status })
      const intercept = (url: URL) => (url.pathname.endsWith('finality') ? page.clone() : undefined)
      const { latestPrices, problems } = await watch(t, { timeline: { 0: { a: COMPLETE } }, seconds: 20, intercept })
      assert.deepEqual([latestPrices, problems], [ALL_PRICES, []])
    })
  }

  it('warns once without onProblem if no node can be checked', async (t) => {
    const warn = t.mock.method(console, 'warn', () => undefined)
    const timeline = { 0: { a: { ...COMPLETE, firstOpenRound: 'fails' as const } } }
    await watch(t, { timeline, seconds: 240, options: { onProblem: undefined } })
    assert.equal(warn.mock.callCount(), 1)
  })
})

it('watchPrices delays the events of a node that keeps announcing an old round', async (t) => {
  const longPollTimes: number[] = []
  function intercept({ pathname, searchParams }: URL, seconds: number): Response | undefined {
    if (searchParams.get('limit') === '100' && seconds > 5) longPollTimes.push(seconds)
    const event = `id: 1\nevent: round\ndata: {"round":${NEWEST - OLD_AGE}}\n\n`
    return pathname === '/v1/stream' ? new Response(event) : undefined
  }
  await watch(t, { timeline: { 0: { a: { rows: NEWEST_ROWS } } }, seconds: 25, intercept })
  assert.equal(longPollTimes.length, 1)
})

describe("pages without end don't block the first price of watchPrices", () => {
  const PAGE_LIMIT = 100
  const behind: SimulatedNode = { rows: OLDER_ROWS }
  const cases = [
    { name: 'without afterRound', afterRound: undefined, a: COMPLETE },
    { name: 'with afterRound', afterRound: NEWEST - 1, a: COMPLETE },
    { name: 'if their node is ahead', afterRound: undefined, a: behind },
    {
      name: 'if the other nodes are down at first',
      afterRound: NEWEST - 1,
      a: { ...COMPLETE, fails: () => Date.now() < OBSERVED_AT + 1_000 },
    },
  ]
  for (const { name, afterRound, a } of cases) {
    it(name, async (t) => {
      let pages = 0
      function intercept({ hostname, pathname, searchParams }: URL): Response | undefined {
        if (hostname !== 'b' || pathname !== '/v1/prices') return undefined
        if (++pages >= PAGE_LIMIT) return unavailable()
        const isAhead = a === behind && !searchParams.has('cursor')
        return createEndlessPage(isAhead ? (NEWEST_ROWS[0] ?? assert.fail()) : UNTRUSTED_ROW)
      }
      const timeline = { 0: { a, b: COMPLETE, c: a } }
      const { yielded } = await watch(t, { timeline, seconds: 10, options: { afterRound }, intercept })
      assert.ok(pages < PAGE_LIMIT)
      assert.equal(yielded[0]?.[1], '2')
    })
  }
})

/** After the first 100 rows, a request for more than four rows times out. A page then holds one round on average. */
function hangOnLargePages({ searchParams }: URL): Promise<Response> | undefined {
  const isTooLarge = Number(searchParams.get('cursor')) >= 100 && Number(searchParams.get('limit')) > 4
  return isTooLarge ? new Promise(() => undefined) : undefined
}

describe('watchPrices resumes from a slow node without reporting a problem', () => {
  const ROUND_COUNT = 65
  const ages = Array.from({ length: ROUND_COUNT }, (_, age) => age)
  const rows = ages.flatMap(signRound)

  async function resume(t: TestContext, node: SimulatedNode) {
    const options = { afterRound: NEWEST - ROUND_COUNT, timeoutMs: 200 }
    const scenario = { timeline: { 0: { node } }, seconds: 60, options, intercept: hangOnLargePages }
    const { yielded, problems } = await watch(t, scenario)
    return { ages: yielded.map(([age]) => age), problems }
  }

  it('if its pages shrink to one round each', async (t) => {
    assert.deepEqual(await resume(t, { rows }), { ages: ages.toReversed(), problems: [] })
  })

  it('if the newest round is disputed', async (t) => {
    const rivals = ['1', '2'].map((value) => attest(statement({ proposer: alice.address, price: price(value) }), alice))
    const node = { rows: [...rivals, ...rows.slice(SIGNERS.length)] }
    assert.deepEqual(await resume(t, node), { ages: ages.slice(1).toReversed(), problems: [] })
  })
})

it('YieldedPrices forgets the oldest rounds, even if they have arrived last', () => {
  const yielded = new YieldedPrices()
  const key = { id: '0x1', provisional: false } as const
  for (let round = 2 * MIN_REMEMBERED_ROUNDS - 1; round >= 0; round--) yielded.add({ ...key, round })
  assert.equal(yielded.firstRememberedRound, MIN_REMEMBERED_ROUNDS)
  assert.ok(yielded.has({ ...key, round: MIN_REMEMBERED_ROUNDS }))
  assert.ok(!yielded.has({ ...key, round: MIN_REMEMBERED_ROUNDS - 1 }))
})
