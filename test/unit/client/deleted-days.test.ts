// call-vectors.test.ts has the cases that the Python client shares.
import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { NodeProblem, PriceOptions } from '../../../src/client/client.d.ts'
import { dailyPrices, priceAt, prices, pricesWithProof } from '../../../src/client/index.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import { type SimulatedNode, simulateNodes } from '../../helpers/client/simulated-nodes.ts'
import { createArchiveFiles, createSampleDays } from '../../helpers/db/verify/sample-archive.ts'
import { INTERVAL_MS, alice, attest, bob, carol, statement } from '../../helpers/protocol/statements.ts'

const SIGNERS = [alice, bob, carol]
const FIRST_DAY = Date.UTC(2025, 2, 30) / DAY_MS
const NOW = Date.UTC(2025, 3, 5, 0, 5)
const LATER_PAIR = 'BTC-USD'
const LATER_PAIR_START_MS = Date.UTC(2025, 3, 4, 12)

/** The network ran from March 30 to April 4. */
const archiveFiles = createArchiveFiles(
  createSampleDays({
    first: FIRST_DAY,
    count: 6,
    pairs: [LATER_PAIR, 'ETH-USD'],
    hasPair: (pair, round) => pair !== LATER_PAIR || round * INTERVAL_MS >= LATER_PAIR_START_MS,
  }),
)
const keptFiles = new Map([...archiveFiles].filter(([path]) => !path.includes('2025-03-')))
const slowArchive: SimulatedNode = { files: archiveFiles, delayMs: 3_000 }

/** Simulates a node that has deleted the days of March, and optionally an archive. */
function simulate(t: TestContext, { pair = 'ETH-USD', archive }: { pair?: string; archive?: SimulatedNode } = {}) {
  const rows = [attest(statement({ pair, observedAt: Date.UTC(2025, 3, 5) }), ...SIGNERS)]
  const nodes = { node: { rows, files: keptFiles }, ...(archive && { archive }) }
  const settle = simulateNodes(t, nodes, NOW)
  const problems: NodeProblem[] = []
  const urls: string[] = []
  const options: PriceOptions = {
    nodes: Object.keys(nodes).map((name) => `http://${name}`),
    network: 'test-network',
    signers: SIGNERS.map(({ address }) => address),
    onProblem: (problem) => problems.push(problem),
    fetch(url, init) {
      urls.push(url)
      return fetch(url, init)
    },
  }
  return { settle, options, problems, urls }
}

describe('days that a node has deleted', () => {
  it('are read from an archive that is slower than the node', async (t) => {
    const { settle, options } = simulate(t, { archive: slowArchive })
    assert.equal((await settle(prices('ETH-USD', '2025-03-31', '2025-04-02', options))).length, 288)
    const [day] = await settle(pricesWithProof('ETH-USD', ['2025-03-31'], options))
    assert.deepEqual([day?.prices.length, day?.error], [144, undefined])
  })

  it('are read from the node if it serves them on the second request', async (t) => {
    const { settle, options, urls } = simulate(t)
    const path = 'v1/days/ETH-USD/2025-03-31.json'
    const serveLate: PriceOptions['fetch'] = async (url, init) => {
      const isRepeated = url.endsWith(path) && urls.includes(url)
      return isRepeated ? new Response(archiveFiles.get(path)) : (options.fetch?.(url, init) ?? assert.fail())
    }
    const found = await settle(prices('ETH-USD', '2025-03-31', '2025-04-02', { ...options, fetch: serveLate }))
    assert.equal(found.length, 288)
  })

  it('have an error in pricesWithProof, unlike a day before the network', async (t) => {
    const { settle, options } = simulate(t)
    const times = ['2025-03-29', '2025-03-30', '2025-03-31', '2025-04-01']
    const days = await settle(pricesWithProof('ETH-USD', times, options))
    assert.deepEqual(
      days.map(({ error, until, end }) => [error?.code, until < end]),
      [
        [undefined, false],
        ['no-price', true],
        ['no-price', true],
        [undefined, false],
      ],
    )
  })

  it("don't give an error to other days of pricesWithProof, which prove that the pair had no price", async (t) => {
    const { settle, options } = simulate(t, { pair: LATER_PAIR })
    const days = await settle(pricesWithProof(LATER_PAIR, ['2025-03-31', '2025-04-02', '2025-04-03'], options))
    assert.deepEqual(
      days.map(({ error }) => error?.code),
      ['no-price', undefined, undefined],
    )
  })

  it('keep their rows in dailyPrices, and are reported to onProblem', async (t) => {
    const { settle, options, problems } = simulate(t)
    const days = await settle(dailyPrices('ETH-USD', '2025-03-30', '2025-04-02', options))
    assert.deepEqual(
      days.map(({ rounds }) => rounds),
      [0, 0, 144],
    )
    assert.deepEqual(
      problems.map(({ code }) => code),
      ['no-price'],
    )
  })

  it('are passed to onMissing by priceAt', async (t) => {
    const { settle, options } = simulate(t)
    const times = ['2025-03-31T12:00Z', '2025-04-01T00:10Z']
    const found = await settle(priceAt('ETH-USD', times, { ...options, onMissing() {} }))
    assert.deepEqual(
      found.map((price) => price !== undefined),
      [false, true],
    )
  })

  it("don't matter for a pair that was added later, which costs the other pairs of only one more day", async (t) => {
    const { settle, options, urls } = simulate(t, { pair: LATER_PAIR })
    const listOtherDays = (): readonly string[] =>
      urls.splice(0).flatMap((url) => /ETH-USD\/(?<day>.*)\.json/.exec(url)?.groups?.['day'] ?? [])
    assert.equal((await settle(prices(LATER_PAIR, '2025-03-30', '2025-04-05', options))).length, 72)
    assert.deepEqual(listOtherDays(), ['2025-04-04', '2025-04-03'])

    const times = ['2025-03-31', '2025-04-01', '2025-04-02', '2025-04-03', '2025-04-04']
    const days = await settle(pricesWithProof(LATER_PAIR, times, options))
    assert.ok(days.every(({ error }) => error === undefined))
    assert.deepEqual(listOtherDays(), ['2025-04-04', '2025-04-03'])
  })
})
