import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import type { DailyPrice, NodeProblem, PriceOptions } from '../../../src/client/client.d.ts'
import type * as Client from '../../../src/client/client.d.ts'
import { type CallCase, type CallOutcome, readCallVectors, respond } from '../../helpers/client/call-vectors.ts'
import { ENTRY_POINTS, loadEntryPoint } from '../../helpers/client/entry-points.ts'

const PAIR = 'ETH-USD'
const vectors = readCallVectors()

function formatDay({ open, high, low, close, missing, signed }: DailyPrice): string {
  const ohlc = open === undefined ? 'no price' : `${open} ${high} ${low} ${close}`
  return `${ohlc}, ${missing} missing, ${signed ? 'signed' : 'not signed'}`
}

async function callClient(
  client: typeof Client,
  { call, times = [] }: CallCase,
  options: PriceOptions,
): Promise<CallOutcome> {
  const { dailyPrices, latestPrice, priceAt, prices, watchPrices } = client
  const [start = '', end] = times
  if (call === 'dailyPrices') return { days: (await dailyPrices(PAIR, start, end, options)).map(formatDay) }
  if (call === 'prices') return { prices: (await prices(PAIR, start, end, options)).map(({ price }) => price) }
  if (call === 'priceAt') return { prices: [(await priceAt(PAIR, start, options)).price] }
  if (call === 'latestPrice') return { prices: [(await latestPrice(PAIR, options)).price] }

  const watcher = watchPrices(PAIR, options)
  const { value: first } = await watcher.next()
  await watcher.return()
  return { prices: first === undefined ? [] : [first.price] }
}

async function runCase(client: typeof Client, callCase: CallCase): Promise<CallOutcome> {
  const urls = callCase.nodes.map((_, index) => `http://node${index}/`)
  const problems: NodeProblem[] = []
  const failingUrls = new Set(
    callCase.nodes.flatMap(({ failsOnce }, index) => (failsOnce ? `${urls[index]}${failsOnce}` : [])),
  )
  const { pin, network = vectors.options.network, intervalMs, ...otherOptions } = callCase.options ?? {}
  const options: PriceOptions = {
    ...(pin === undefined ? { ...vectors.options, network, intervalMs } : { pin }),
    ...otherOptions,
    nodes: urls,
    onProblem: (problem) => problems.push(problem),
    async fetch(url) {
      if (failingUrls.delete(url.replace(/\?$/, ''))) return new Response(null, { status: 503 })
      const node = callCase.nodes[urls.findIndex((nodeUrl) => url.startsWith(nodeUrl))] ?? assert.fail(url)
      return respond(vectors, node, new URL(url))
    },
  }

  try {
    const outcome = await callClient(client, callCase, options)
    const invalidUrls = new Set(problems.filter(({ code }) => code === 'invalid').map(({ node }) => node))
    const invalidNodes = urls.flatMap((url, index) => (invalidUrls.has(url) ? [index] : []))
    return invalidNodes.length === 0 ? outcome : { ...outcome, invalidNodes }
  } catch (error) {
    if (!(error instanceof client.PriceError)) throw error
    return { code: error.code }
  }
}

for (const entryPoint of ENTRY_POINTS) {
  describe(`the calls that all clients must answer alike, in ${entryPoint}`, () => {
    let client: typeof Client
    before(async () => {
      client = await loadEntryPoint(entryPoint)
    })

    it('pricesWithProof, which only this client has, returns the prices of a signed day', async (t) => {
      t.mock.timers.enable({ apis: ['Date'], now: Date.parse(vectors.now) })
      const fetch = async (url: string) => respond(vectors, { files: ['archive'] }, new URL(url))
      const [day] = await client.pricesWithProof(PAIR, ['2025-06-11'], {
        ...vectors.options,
        nodes: ['http://node/'],
        fetch,
      })
      assert.deepEqual(
        day?.prices.map(({ price }) => price),
        ['600', '590', '580', '570'],
      )
    })

    for (const callCase of vectors.cases) {
      it(`${callCase.call}: ${callCase.name}`, async (t) => {
        t.mock.timers.enable({ apis: ['Date'], now: Date.parse(vectors.now) })
        assert.deepEqual(await runCase(client, callCase), callCase.expected)
      })
    }
  })
}
