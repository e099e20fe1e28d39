import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { ClientRequest } from 'node:http'
import { type TestContext, describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { requireConfig } from '../../../../../src/config/config.ts'
import { LocalPrices } from '../../../../../src/core/fetch/local-prices.ts'
import { RoundObserver } from '../../../../../src/core/fetch/round-observer.ts'
import { createFileSources } from '../../../../../src/core/sources/file/file-sources.ts'
import { createFixedSettings } from '../../../../../src/protocol/network.ts'
import { createSourceFile } from '../../../../helpers/core/sources/file/vendor-file.ts'
import { startVendorMock } from '../../../../helpers/core/sources/file/vendor-mock.ts'
import { defer } from '../../../../helpers/defer.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { RecordingCounters, RecordingLogger } from '../../../../helpers/recorders.ts'
import { NO_PROPOSAL_HOLD, NO_SOURCE_CLOCK } from '../../../../helpers/no-guards.ts'

const COINS = ['BTC', 'ETH', 'SOL', 'MNT', 'ADA']
const PAIRS = COINS.map((coin) => `${coin}-USD`)
const PRICES = JSON.stringify(Object.fromEntries(COINS.map((coin, index) => [coin, index + 1])))

const listAll = (sources: readonly string[], pairs = PAIRS): object =>
  Object.fromEntries(pairs.map((pair) => [pair, sources]))

/** Returns a function that waits until this process has no HTTP request in flight, so that virtual time can stand still meanwhile. */
function trackRequests(t: TestContext): () => Promise<void> {
  const closed: Promise<unknown>[] = []
  function onRequest(message: unknown): void {
    const { request } = message as { request: ClientRequest }
    closed.push(new Promise((resolve) => request.once('close', resolve)))
  }
  subscribe('http.client.request.created', onRequest)
  defer(t, () => unsubscribe('http.client.request.created', onRequest))
  return async () => {
    do {
      await Promise.all(closed.splice(0))
      await setImmediate()
    } while (closed.length > 0)
  }
}

/** Builds a node's price feed at the start of a round. Each source has one URL for all coins, and `third` is down. */
async function createFeed(
  t: TestContext,
  filePairs: object,
  { query = '', fields = {}, firstFields = {}, intervalMs = 600_000, random = 0.99 } = {},
) {
  const clock = new ManualClock()
  const waitForResponses = trackRequests(t)
  const components = { clock, logger: new RecordingLogger(), counters: new RecordingCounters(), random: () => random }
  const mock = await startVendorMock(t)
  /** Responses wait until all timers of the same moment have fired. */
  let advancing = Promise.resolve()
  function respond(name: string, status: number, body: string): void {
    mock.overrides.set(name, (_, response) => void advancing.then(() => response.writeHead(status).end(body)))
  }
  respond('first', 200, PRICES)
  respond('second', 200, PRICES)
  respond('third', 500, '')

  const define = (name: string): object => ({ url: `${mock.url}/${name}?${query}`, pricePath: '{BASE}', ...fields })
  const sources = { first: { ...define('first'), ...firstFields }, second: define('second'), third: define('third') }
  const file = createSourceFile({ sources, pairs: filePairs })
  const network = { ...requireConfig({}).settings, intervalMs, pairs: Object.keys(filePairs), source: 'acme' }
  const source = createFileSources({ ...components, ...NO_SOURCE_CLOCK }, file, network)

  const settings = createFixedSettings(network)
  const prices = new LocalPrices({ ...components, priceSource: source }, settings)
  const proposed: string[] = []
  const failures: object[] = []
  const observer = new RoundObserver(
    {
      ...NO_PROPOSAL_HOLD,
      ...components,
      prices,
      onObservation: ({ pair }) => proposed.push(pair),
      onFailure: (failure) => failures.push(failure),
    },
    settings,
  )
  defer(t, () => Promise.all([observer.stop(), prices.stop()]))

  async function run(seconds: number): Promise<void> {
    observer.start()
    for (let step = 0; step < seconds * 4; step++) {
      advancing = clock.advance(250)
      await advancing
      await waitForResponses()
    }
  }
  function check(pair: string) {
    const { wallMs } = clock.now()
    return prices.getNearest(pair, { observedAtMs: wallMs, withinMs: 60_000, untilMs: wallMs + 60_000 })
  }
  const countRequests = (name: string): number => mock.requests.filter((url) => url.includes(name)).length
  return { ...components, mock, source, prices, proposed, failures, respond, run, check, countRequests }
}

describe('the requests to a vendor', () => {
  it('are one per round for a URL with five coins, even under a strict rate limit', async (t) => {
    const feed = await createFeed(t, listAll(['first']), { fields: { rateLimit: { requestsPerMinute: 1 } } })
    await feed.run(601)
    assert.equal(feed.proposed.length, 10)
    assert.equal(feed.countRequests('first'), 2)
    assert.equal(feed.counters.count('gp_feed_requests_total', { base: 'ETH', outcome: 'answered' }), 0)
    assert.deepEqual(feed.logger.at('warn'), [])
  })

  it('are two in a round in which another source is down, including one to check proposals', async (t) => {
    const feed = await createFeed(t, listAll(['first', 'second']))
    feed.respond('second', 500, '')
    await feed.run(1)
    for (const pair of PAIRS) void feed.check(pair)
    await feed.run(598)
    assert.deepEqual([feed.countRequests('first'), feed.countRequests('second')], [2, 11])
  })

  it('are retried within seconds after a start in the middle of a round', async (t) => {
    const feed = await createFeed(t, listAll(['first']))
    await feed.clock.advance(310_000)
    feed.respond('first', 500, '')
    await feed.run(5)
    feed.respond('first', 200, PRICES)
    await feed.run(12)
    assert.equal(feed.proposed.length, PAIRS.length)
    assert.equal(feed.countRequests('first'), 3)
  })

  it("don't follow the rechecks of another pair", async (t) => {
    const feed = await createFeed(t, { 'ETH-USD': ['first'], 'ETH-EUR': ['second'] })
    feed.respond('second', 500, '')
    feed.prices.recheck('ETH-USD', { observedAtMs: feed.clock.now().wallMs, onResponse: () => undefined })
    await feed.run(59)
    assert.ok(feed.countRequests('first') > 10)
    assert.ok(feed.countRequests('second') <= 5)
  })

  it('include a fresh one for a proposal that arrives between two retries', async (t) => {
    const feed = await createFeed(t, listAll(['first']))
    feed.respond('first', 500, '')
    await feed.run(200)
    feed.respond('first', 200, PRICES)
    const result = await feed.check('ETH-USD')
    assert.equal('price' in result && result.observedAtMs, feed.clock.now().wallMs)
  })

  it('all get their turn under a rate limit, even if there are more of them than retries', async (t) => {
    const pairs = Array.from({ length: 9 }, (_, index) => `COIN${index}-USD`)
    const fields = { pricePath: 'BTC', rateLimit: { requestsPerMinute: 1 } }
    const feed = await createFeed(t, listAll(['first'], pairs), { query: '{BASE}', fields })
    await feed.run(599)
    assert.deepEqual(feed.proposed.toSorted(), pairs)
  })

  it('are retried under the rate limit of their own source, even if another source has the same URL', async (t) => {
    const vendor = await startVendorMock(t)
    const feed = await createFeed(
      t,
      { 'BTC-USD': ['first'], 'ETH-USD': ['second'] },
      { fields: { url: `${vendor.url}/both` }, firstFields: { rateLimit: { requestsPerMinute: 1 } } },
    )
    vendor.overrides.set('both', (_, response) => void response.writeHead(500).end())
    await feed.run(1)
    vendor.overrides.set('both', (_, response) => void response.end(PRICES))
    await feed.run(5)
    assert.deepEqual(feed.proposed.toSorted(), ['BTC-USD', 'ETH-USD'])
  })

  it('are not announced before the time in Retry-After', async (t) => {
    const feed = await createFeed(t, listAll(['first']))
    feed.mock.overrides.set('first', (_, response) => void response.writeHead(429, { 'Retry-After': '60' }).end())
    const { retries } = await feed.source.fetch(PAIRS, t.signal)
    assert.equal(retries?.estimateDelayMs(PAIRS), 60_000)
  })

  it('resume at different times on different nodes after a pause', async (t) => {
    const requestCounts = []
    for (const random of [0.1, 0.9]) {
      const feed = await createFeed(t, listAll(['first']), { random })
      feed.mock.overrides.set('first', (_, response) => void response.writeHead(429, { 'Retry-After': '60' }).end())
      await feed.run(65)
      requestCounts.push(feed.countRequests('first'))
    }
    assert.deepEqual(requestCounts, [2, 1])
  })

  it('go on for the other callers if one aborts', async (t) => {
    const feed = await createFeed(t, listAll(['first']))
    const cancellation = new AbortController()
    const aborted = assert.rejects(feed.source.fetch(['BTC-USD'], cancellation.signal))
    const remaining = feed.source.fetch(['ETH-USD'], t.signal)
    cancellation.abort()
    await aborted
    assert.equal((await remaining).observations.length, 1)
  })

  it('are not shared with the next round', async (t) => {
    const feed = await createFeed(t, listAll(['first']))
    feed.clock.compute(599_999)
    const earlier = feed.source.fetch(['BTC-USD'], t.signal)
    feed.clock.compute(1)
    await Promise.all([earlier, feed.source.fetch(['ETH-USD'], t.signal)])
    assert.equal(feed.countRequests('first'), 2)
  })
})

describe('more pairs than the rate limit of one source allows at once', () => {
  const pairs = Array.from({ length: 9 }, (_, index) => `COIN${index}-USD`)
  const quotes = pairs.map((_, index) => `ETH-COIN${index}`)
  const options = {
    query: '{BASE}-{QUOTE}',
    fields: { pricePath: 'BTC' },
    firstFields: { rateLimit: { requestsPerMinute: 1 } },
  }
  const converted = Object.fromEntries(pairs.map((pair) => [pair, [{ source: 'first', multiplyBy: 'USDT-USD' }]]))
  const files = {
    'a second source': listAll(['first', 'second'], pairs),
    'one of three sources down': listAll(['first', 'second', 'third'], pairs),
    'a conversion': { ...converted, 'USDT-USD': ['second'] },
    'a failing pair of the same coin': { ...listAll(['first'], quotes), 'ETH-BAD': ['third'] },
  }
  for (const [name, filePairs] of Object.entries(files)) {
    it(`all get a price with ${name}`, async (t) => {
      const feed = await createFeed(t, filePairs, options)
      await feed.run(599)
      assert.deepEqual(
        feed.proposed.toSorted(),
        Object.keys(filePairs).filter((pair) => pair !== 'ETH-BAD'),
      )
      assert.ok(feed.countRequests('second?COIN8') <= 12)
      assert.ok(feed.countRequests('ETH-BAD') <= 12)
    })
  }

  it('stop waiting for their turn when another source recovers', async (t) => {
    const feed = await createFeed(t, listAll(['first', 'second', 'third'], pairs), options)
    await feed.run(10)
    feed.respond('third', 200, PRICES)
    await feed.run(15)
    assert.deepEqual(feed.proposed.toSorted(), pairs)
  })

  it('all get a price after a short outage of the other source', async (t) => {
    const feed = await createFeed(t, listAll(['first', 'second'], pairs), options)
    feed.respond('second', 500, '')
    await feed.run(10)
    feed.respond('second', 200, PRICES)
    await feed.run(589)
    assert.deepEqual(feed.proposed.toSorted(), pairs)
  })

  it("don't keep the check of a proposal from requesting a source that has recovered", async (t) => {
    const feed = await createFeed(t, files['a failing pair of the same coin'], options)
    await feed.run(203)
    feed.respond('third', 200, PRICES)
    const result = feed.check('ETH-BAD')
    await feed.run(61)
    assert.ok('price' in (await result))
  })

  it('keep their turns after a recheck of another pair of the same coin', async (t) => {
    const feed = await createFeed(t, { ...listAll(['first'], quotes), 'ETH-USD': ['second'] }, options)
    await feed.run(2)
    feed.prices.recheck('ETH-USD', { observedAtMs: feed.clock.now().wallMs, onResponse: () => undefined })
    await feed.run(597)
    assert.deepEqual(feed.proposed.toSorted(), [...quotes, 'ETH-USD'])
  })

  it('give the next turn to a check, explain one that times out, and report no failures while they wait', async (t) => {
    const feed = await createFeed(t, listAll(['first'], pairs), options)
    await feed.run(200)
    const [served, timedOut] = [feed.check('COIN7-USD'), feed.check('COIN8-USD')]
    await feed.run(5)
    const failureCount = feed.failures.length
    await feed.run(60)
    assert.equal(feed.failures.length, failureCount)
    assert.ok('price' in (await served))
    assert.match(JSON.stringify(await timedOut), /per minute/)
  })

  it('wait for two turns if their conversion comes from the same source', async (t) => {
    const firstFields = { rateLimit: { requestsPerMinute: 6, burst: 2 } }
    const feed = await createFeed(t, { ...converted, 'USDT-USD': ['first'] }, { ...options, firstFields })
    await feed.run(240)
    assert.deepEqual(feed.proposed.toSorted(), [...pairs, 'USDT-USD'])
  })

  it('all get a price if the limit is not in the file, and the vendor enforces it', async (t) => {
    const sevenPairs = pairs.slice(0, 7)
    const feed = await createFeed(t, listAll(['first', 'second'], sevenPairs), { ...options, firstFields: {} })
    let allowedAtMs = 0
    feed.mock.overrides.set('first', (_, response) => {
      const { wallMs } = feed.clock.now()
      if (wallMs < allowedAtMs) {
        response.writeHead(429, { 'Retry-After': '60' }).end()
        return
      }
      allowedAtMs = wallMs + 50_000
      response.end(PRICES)
    })
    await feed.run(599)
    assert.deepEqual(feed.proposed.toSorted(), sevenPairs)
    for (const pair of sevenPairs) assert.ok(feed.countRequests(`second?${pair}`) <= 12)
  })

  it('are retried one at a time after HTTP 429', async (t) => {
    const feed = await createFeed(t, listAll(['first'], pairs), { ...options, firstFields: {} })
    feed.respond('first', 429, '')
    await feed.run(25)
    assert.equal(feed.countRequests('first'), pairs.length + 1)
  })

  it("don't ask the other source again if that one is down", async (t) => {
    const feed = await createFeed(t, listAll(['first', 'second'], pairs), options)
    feed.respond('first', 500, '')
    await feed.run(599)
    for (const pair of pairs) assert.equal(feed.countRequests(`second?${pair}`), 1)
  })
})

/** `first` has a URL for each pair and a turn every 15 seconds. `second` has one URL for all pairs. */
async function createLimitedFeed(t: TestContext, pairCount: number, intervalMs = 600_000) {
  const limited = await startVendorMock(t)
  limited.overrides.set('limited', (_, response) => void response.end(PRICES))
  const pairs = Array.from({ length: pairCount }, (_, index) => `COIN${index + 10}-USD`)
  return createFeed(t, listAll(['first', 'second'], pairs), {
    intervalMs,
    fields: { pricePath: 'BTC' },
    firstFields: { url: `${limited.url}/limited?{BASE}`, rateLimit: { requestsPerMinute: 4 } },
  })
}

describe('a URL that is shared by pairs that take turns at another source', () => {
  it('is requested at most 12 times, even if the turns fill the round', async (t) => {
    const feed = await createLimitedFeed(t, 40)
    await feed.run(599)
    assert.equal(feed.proposed.length, 40)
    assert.ok(feed.countRequests('second') <= 12)
  })

  it('lasts for all turns of a longer round', async (t) => {
    const feed = await createLimitedFeed(t, 55, 900_000)
    await feed.run(899)
    assert.equal(feed.proposed.length, 55)
  })

  it('is requested at once for a check, which gives a waiting pair its price', async (t) => {
    const feed = await createLimitedFeed(t, 40)
    await feed.run(137)
    assert.ok(!feed.proposed.includes('COIN19-USD'))
    const checked = feed.check('COIN19-USD')
    await feed.run(2)
    assert.ok(feed.proposed.includes('COIN19-USD'))
    assert.ok('price' in (await checked))
  })
})

describe("a vendor's response", () => {
  const TEXT = 'VENDOR-TEXT for pasted-key'
  const responses: [status: number, body: string][] = [
    [429, `{"status":{"error_message":"${TEXT}"}}`],
    [401, TEXT],
    [401, `{"error":"Unauthorized","detail":"${TEXT}"}`],
    [403, `<h1>${TEXT}</h1>`],
    [503, `<html><style>p { color: red }</style><p>${TEXT}</p></html>`],
    [200, `<p>${TEXT}</p>`],
    [200, `${TEXT}\n\u001B[2J`],
    [200, `{"Information":"${TEXT}"}`],
    [200, `{"unusual":"${TEXT}"}`],
    [200, `["${TEXT}"]`],
    [200, `{"BTC":"${TEXT}"}`],
    [200, `{"BTC":1,"time":"${TEXT}"}`],
  ]
  for (const [status, body] of responses) {
    it(`${status} ${JSON.stringify(body)} is logged without the key, and is not published`, async (t) => {
      const pairs = { 'BTC-USD': ['first'], 'ETH-USD': ['first', { source: 'second', multiplyBy: 'BTC-USD' }] }
      const feed = await createFeed(t, pairs, { query: 'apikey=pasted-key', fields: { timePath: 'time' } })
      feed.respond('first', status, body)
      feed.respond('second', 200, JSON.stringify({ ETH: 1, time: feed.clock.now().wallMs }))
      const checked = feed.check('ETH-USD')
      await feed.run(61)

      const [twoSourcesWarning = '', ...warnings] = feed.logger.at('warn')
      assert.match(twoSourcesWarning, /ETH-USD.*GP_SOURCEFILE/)
      assert.equal(warnings.length, 4)
      for (const warning of warnings) {
        assert.match(warning, /VENDOR-TEXT for \[redacted]/)
        assert.doesNotMatch(warning, /pasted-key|GP_PAIRS|IP address|gossip-price sources|<|color|\p{Cc}/u)
      }
      const published = [feed.failures, await checked, feed.source.getLatestPrices().map(({ problem }) => problem)]
      assert.doesNotMatch(JSON.stringify(published), /VENDOR-TEXT/)
    })
  }

  it('keeps a field whose name is also the value of a parameter that looks like a key', async (t) => {
    const feed = await createFeed(
      t,
      { 'ETH-USD': ['first'] },
      { query: 'token=ethereum', fields: { pricePath: 'ethereum' } },
    )
    feed.respond('first', 200, '{"ethereum":3000}')
    await feed.run(1)
    assert.deepEqual(feed.proposed, ['ETH-USD'])
  })

  it('is an ordinary failure if it is nested so deeply that reading it overflows the stack', async (t) => {
    const nested = '['.repeat(50_000) + ']'.repeat(50_000)
    for (const [status, body] of [
      [200, `{"message":"NOTOK","result":${nested}}`],
      [500, `{"message":"NOTOK","result":${nested}}`],
      [200, `{"result":${nested}}`],
      [200, `{"ETH":3000,"result":${nested}}`],
      [200, `{"ETH":"3000","time":${nested}}`],
    ] as const) {
      const feed = await createFeed(t, { 'ETH-USD': ['first'] }, { fields: { timePath: 'time' } })
      feed.respond('first', status, body)
      const { failures } = await feed.source.fetch(['ETH-USD'], t.signal)
      assert.deepEqual([failures.length, feed.logger.at('error')], [1, []])
    }
  })

  it('pauses the requests after HTTP 429, however deeply it is nested', async (t) => {
    const feed = await createFeed(t, listAll(['first']))
    const body = `{"message":"NOTOK","result":${'['.repeat(50_000)}${']'.repeat(50_000)}}`
    feed.mock.overrides.set('first', (_, response) => void response.writeHead(429, { 'Retry-After': '60' }).end(body))
    const { retries } = await feed.source.fetch(PAIRS, t.signal)
    assert.equal(retries?.estimateDelayMs(PAIRS), 60_000)
  })

  it('causes a warning at startup if two pairs would read the same number from it', async (t) => {
    const feed = await createFeed(t, { 'BTC-USD': ['first'], 'BTC-EUR': ['first'] })
    assert.match(feed.logger.at('warn').join(), /BTC-USD and BTC-EUR/)
  })

  it('is frozen only if it has stayed the same for longer than maxAge', async (t) => {
    const feed = await createFeed(t, { 'ETH-USD': ['first'] }, { fields: { maxAge: '4h' } })
    for (const hour of [0, 1, 2, 3, 4]) {
      await feed.source.fetch(['ETH-USD'], t.signal)
      assert.equal(feed.source.isFrozen('first', 'ETH-USD'), hour === 4)
      await feed.clock.advance(3_600_000)
    }
  })
})
