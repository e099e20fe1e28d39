import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { requireConfig } from '../../../../../src/config/config.ts'
import { type Listing, getListings } from '../../../../../src/core/sources/file/file-listings.ts'
import { FilePrices } from '../../../../../src/core/sources/file/file-prices.ts'
import { FileRetries } from '../../../../../src/core/sources/file/file-retries.ts'
import { SharedRequests } from '../../../../../src/core/sources/http/shared-requests.ts'
import type { Observation, Price } from '../../../../../src/protocol/price.ts'
import { createSourceFile } from '../../../../helpers/core/sources/file/vendor-file.ts'
import { defer } from '../../../../helpers/defer.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'
import { seededRandom } from '../../../../helpers/seeded-random.ts'
import { NO_SOURCE_CLOCK } from '../../../../helpers/no-guards.ts'

/** Returns the price at a second of the round, undefined for an error, or `timeout` for an error after five seconds. */
type Vendor = (second: number, pair: string) => number | undefined | 'timeout'

const healthy: Vendor = () => 1_000
const steady: Vendor = () => 1_000_000
const rising: Vendor = (second) => 1_000_000 + Math.floor(second) * 2
const downUntil =
  (end: number): Vendor =>
  (second) =>
    second < end ? undefined : 1_000

function recoverExceptFirstPair(atSecond: number): Vendor {
  return (second, pair) => (second < atSecond || pair === 'COIN0-USD' ? undefined : 1_000)
}

/** A vendor with a rate limit that neither the file nor its errors state. */
function allowOnly(requests: number, windowSeconds: number): Vendor {
  const counts = new Map<number, number>()
  return (second) => {
    const window = Math.floor(second / windowSeconds)
    const count = (counts.get(window) ?? 0) + 1
    counts.set(window, count)
    return count <= requests ? 1_000 : undefined
  }
}

const define = (name: string) => ({
  url: `http://127.0.0.1/${name}${name === 'shared' ? '' : '/{BASE}'}`,
  pricePath: '{BASE}',
})

/** Fetches and retries pairs that list all these vendors. The one named `shared` has a single URL, and the others have one per pair. */
function startRound(t: TestContext, pairCount: number, vendors: Record<string, Vendor>, intervalMs = 600_000) {
  const clock = new ManualClock({ monoMs: 0 })
  const logger = new RecordingLogger()
  const names = Object.keys(vendors)
  const pairs = Array.from({ length: pairCount }, (_, index) => `COIN${index}-USD`)
  const file = createSourceFile({
    sources: Object.fromEntries(names.map((name) => [name, define(name)])),
    pairs: Object.fromEntries(pairs.map((pair) => [pair, names])),
  })

  const requestCounts = new Map<string, number>()
  const sharedRequests = new SharedRequests<number | undefined>()
  async function fetch({ source, pair, requestKey }: Listing, signal: AbortSignal) {
    const price = await sharedRequests.join(requestKey, signal, async (sharedSignal) => {
      requestCounts.set(requestKey, (requestCounts.get(requestKey) ?? 0) + 1)
      await clock.sleep(100, sharedSignal)
      const response = vendors[source]?.(clock.now().monoMs / 1_000, pair)
      if (response !== 'timeout') return response
      await clock.sleep(4_900, sharedSignal)
      return undefined
    })
    if (price === undefined) return { pair, reason: 'an error' }
    return { pair, price: BigInt(price) as Price, observedAtMs: clock.now().wallMs }
  }

  const listings = getListings(file, pairs)
  const prices = new FilePrices({ ...NO_SOURCE_CLOCK, clock, logger }, listings, requireConfig({}).settings)
  const retries = new FileRetries(
    { ...NO_SOURCE_CLOCK, clock, logger, prices, markets: { listings, fetch, getWaitMs: () => 0 } },
    intervalMs,
  )
  const cancellation = new AbortController()
  const observations: Observation[] = []
  async function observe(pair: string): Promise<void> {
    const first = await retries.fetch([pair], cancellation.signal)
    observations.push(...first.observations)
    if (first.failures.length === 0) return
    for await (const response of retries.watch([pair], cancellation.signal)) observations.push(...response.observations)
  }
  const done = Promise.all(pairs.map(observe))
  defer(t, () => cancellation.abort())

  /** Returns the count of the most frequent request whose URL contains this text. */
  const countRequests = (text = '') =>
    Math.max(...[...requestCounts].filter(([url]) => url.includes(text)).map(([, count]) => count))
  return { clock, logger, retries, observations, cancellation, done, observe, countRequests }
}

describe("the retries of a file's sources", () => {
  const limits: [name: string, pairCount: number, vendors: Record<string, Vendor>][] = [
    ['three requests per minute', 20, { limited: allowOnly(3, 60), shared: healthy }],
    ['one request per minute', 8, { limited: allowOnly(1, 60), shared: healthy }],
    ['one request in 15 seconds', 20, { limited: allowOnly(1, 15), other: healthy }],
    ['one request in 15 seconds, with a shared URL', 20, { limited: allowOnly(1, 15), shared: healthy }],
    ['one request per second', 30, { limited: allowOnly(1, 1), shared: healthy }],
    ['two vendors', 15, { limited: allowOnly(3, 60), other: allowOnly(5, 60) }],
    [
      'one vendor, while another is down',
      20,
      { limited: allowOnly(3, 60), shared: healthy, other: downUntil(Infinity) },
    ],
  ]
  for (const [name, pairCount, vendors] of limits) {
    it(`price every pair within 12 requests, under an unstated limit of ${name}`, async (t) => {
      const round = startRound(t, pairCount, vendors)
      await round.clock.advance(599_000)
      assert.equal(round.observations.length, pairCount)
      assert.ok(round.countRequests() <= 12)
    })
  }

  for (const [name, limited, shared] of [
    ['limited', rising, steady],
    ['shared', steady, rising],
  ] as const) {
    it(`never hide the age of the ${name} vendor's response when a request is rationed`, async (t) => {
      const allow = allowOnly(1, 15)
      const round = startRound(t, 20, {
        limited: (second, pair) => allow(second, pair) && limited(second, pair),
        shared,
      })
      const startMs = round.clock.now().wallMs
      await round.clock.advance(599_000)
      assert.equal(round.observations.length, 20)
      for (const { price, observedAtMs } of round.observations) {
        const secondsAfterTimestamp = Number(price) - 1_000_000 - Math.floor((observedAtMs - startMs) / 1_000)
        assert.ok(secondsAfterTimestamp >= -6 && secondsAfterTimestamp <= 31, String(secondsAfterTimestamp))
      }
    })
  }

  it('fetch a pair again if the process was paused while it waited for a rationed request', async (t) => {
    const round = startRound(t, 20, { limited: allowOnly(1, 15), shared: healthy })
    await round.clock.advance(130_000)
    const countBeforePause = round.observations.length
    round.clock.compute(70_000)
    const resumedAtMs = round.clock.now().wallMs
    await round.clock.advance(399_000)
    const outdated = round.observations.slice(countBeforePause).filter(({ observedAtMs }) => observedAtMs < resumedAtMs)
    assert.deepEqual(outdated, [])
    assert.equal(round.observations.length, 20)
  })

  it('count a request that is aborted because its caller leaves', async (t) => {
    const round = startRound(t, 1, { shared: () => 'timeout' })
    await round.clock.advance(6_000)
    round.cancellation.abort()
    for (let callers = 0; callers < 20; callers++) {
      const caller = new AbortController()
      const response = round.retries.watch(['COIN0-USD'], caller.signal).next()
      await round.clock.advance(4_000)
      caller.abort()
      await response
    }
    assert.equal(round.countRequests(), 10)
  })

  for (const seed of [1, 2, 3]) {
    it(`send no request more than 12 times if all vendors fail at random (seed ${seed})`, async (t) => {
      const random = seededRandom(seed)
      const round = startRound(t, 40, {
        flaky: () => (random.below(100) < 80 ? undefined : 1_000),
        shared: () => (random.below(100) < 30 ? undefined : 1_000),
      })
      await round.clock.advance(599_000)
      assert.ok(round.observations.length > 0)
      assert.ok(round.countRequests() <= 12)
    })
  }

  it("don't wait for other pairs' requests to time out", async (t) => {
    const round = startRound(t, 64, {
      vendor: (second, pair) => (pair === 'COIN9-USD' && second > 60 ? 1_000 : 'timeout'),
    })
    await round.clock.advance(240_000)
    assert.equal(round.observations.length, 1)
  })

  it("don't ask the working vendor during an outage, and end with the round", async (t) => {
    const round = startRound(t, 5, { down: downUntil(Infinity), shared: healthy })
    await round.clock.advance(601_000)
    await round.done
    assert.deepEqual([round.countRequests('down'), round.countRequests('shared'), round.clock.pending], [10, 1, 0])
  })

  for (const end of [1, 100, 550]) {
    it(`use the working vendor's current price after an outage of ${end} s`, async (t) => {
      const round = startRound(t, 20, { down: downUntil(end), shared: (second) => (second < end ? 998 : 1_002) })
      await round.clock.advance((end + 45) * 1_000)
      assert.deepEqual(
        round.observations.map(({ price }) => price),
        Array(20).fill(1_001n),
      )
      assert.equal(round.countRequests('shared'), 2)
    })
  }

  it("don't use a price from another pair's turn if there is a retry for each pair", async (t) => {
    const limited = allowOnly(1, 60)
    const round = startRound(t, 5, { limited: (second, pair) => limited(second, pair) && 1_000_000, shared: rising })
    const startMs = round.clock.now().wallMs
    await round.clock.advance(599_000)
    assert.equal(round.observations.length, 5)
    for (const { price, observedAtMs } of round.observations) {
      assert.equal(Number(price) - 1_000_000, Math.floor((observedAtMs - startMs) / 1_000))
    }
  })

  it('never use an old price that looks recent because the clock was set back', async (t) => {
    const round = startRound(t, 2, {
      down: recoverExceptFirstPair(100),
      shared: (second) => (second < 100 ? 998 : 1_002),
    })
    await round.clock.advance(80_000)
    void round.retries.fetch(['COIN0-USD'], t.signal)
    // The wall clock stays at the time of that response.
    for (let second = 0; second < 120; second++) {
      await round.clock.advance(1_000)
      round.clock.jumpWall(-1_000)
    }
    assert.deepEqual(
      round.observations.map(({ price }) => price),
      [1_001n],
    )
  })

  it("don't let the check of a pair that always fails hold up the other pairs", async (t) => {
    const round = startRound(t, 20, { vendor: recoverExceptFirstPair(40) })
    await round.clock.advance(30_000)
    void round.observe('COIN0-USD')
    await round.clock.advance(30_000)
    assert.equal(round.observations.length, 19)
  })

  it("keep a turn's price if a check fails while they wait for another vendor", async (t) => {
    const round = startRound(t, 1, {
      limited: (second) => (second > 1 && second < 6 ? 1_000 : undefined),
      slow: (second) => (second < 1 ? undefined : 'timeout'),
      shared: healthy,
    })
    await round.clock.advance(6_000)
    void round.retries.fetch(['COIN0-USD'], t.signal)
    await round.clock.advance(10_000)
    assert.equal(round.observations.length, 1)
  })

  it('are not postponed by checks that keep failing', async (t) => {
    const round = startRound(t, 2, { vendor: recoverExceptFirstPair(30) })
    for (let second = 0; second < 200; second += 5) {
      void round.retries.fetch(['COIN0-USD'], t.signal)
      await round.clock.advance(5_000)
    }
    assert.equal(round.observations.length, 1)
  })

  it('announce the next round for a pair that the file does not list', async (t) => {
    const round = startRound(t, 1, { healthy })
    await round.clock.advance(1_000)
    assert.equal(round.retries.estimateDelayMs(['OTHER-USD']), 599_000)
  })

  it("don't take turns at first, so a vendor that fails every other request soon has most prices", async (t) => {
    let requestCount = 0
    const round = startRound(t, 64, { flaky: () => (requestCount++ % 2 === 0 ? 1_000 : undefined), shared: healthy })
    await round.clock.advance(4_000)
    assert.ok(round.observations.length >= 48)
    await round.clock.advance(595_000)
    assert.equal(round.observations.length, 64)
    assert.ok(round.countRequests() <= 12)
  })

  it('last for the whole round if the sources disagree', async (t) => {
    const round = startRound(t, 5, { wrong: (second) => (second < 500 ? 2_000 : 1_000), shared: healthy })
    await round.clock.advance(599_000)
    assert.equal(round.observations.length, 5)
    assert.ok(round.countRequests() <= 12)
  })

  it('last into the second half of a long round', async (t) => {
    const round = startRound(t, 1, { shared: downUntil(1_900) }, 3_600_000)
    await round.clock.advance(3_599_000)
    assert.equal(round.observations.length, 1)
  })

  it('deliver no price that arrives after the round has ended', async (t) => {
    const round = startRound(t, 1, { shared: (second) => (second < 0.2 ? undefined : 1_000) })
    while (round.countRequests() < 2) await round.clock.advance(10)
    // The retry's response is on its way.
    round.clock.jumpWall(600_000)
    await round.clock.advance(1_000)
    await round.done
    assert.deepEqual(round.observations, [])
  })

  it('are aborted when the last caller leaves', async (t) => {
    const round = startRound(t, 1, { shared: downUntil(Infinity) })
    while (round.countRequests() < 2) await round.clock.advance(50)
    round.cancellation.abort()
    await round.done
    await round.clock.settle()
    assert.deepEqual([round.clock.pending, round.logger.at('error')], [0, []])
  })
})
