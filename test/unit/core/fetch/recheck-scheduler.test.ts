import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LocalPrices } from '../../../../src/core/fetch/local-prices.ts'
import { PAIR_INTERVAL_MS } from '../../../../src/core/fetch/recheck-scheduler.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { ScriptedFeed, failWith } from '../../../helpers/core/sources/scripted-feed.ts'
import { OBSERVED_AT } from '../../../helpers/protocol/statements.ts'

function createPrices({ pairs = ['ETH-USD'], source = 'kraken' } = {}) {
  const clock = new ManualClock({ wallMs: OBSERVED_AT, monoMs: 0 })
  const feed = new ScriptedFeed(clock)
  const components = { priceSource: feed, clock, logger: new RecordingLogger(), random: () => 0 }
  const prices = new LocalPrices(components, { intervalMs: 600_000, at: () => ({ pairs, source }) })
  const search = new AbortController()
  const lookInVain = (pair = 'ETH-USD') =>
    prices.recheck(pair, { observedAtMs: OBSERVED_AT, withinMs: 60_000, fits: () => false, signal: search.signal })
  return { clock, feed, prices, search, lookInVain }
}

describe('price rechecks', () => {
  for (const [name, toPair] of [
    ['different base currencies', (index: number) => `B${index}-USD`],
    ['one base currency', (index: number) => `ETH-Q${index}`],
  ] as const) {
    it(`stay within the rate limits of Kraken and Gemini, and cover every pair, with 64 pairs of ${name}`, async () => {
      const pairs = Array.from({ length: 64 }, (_, index) => toPair(index))
      const { clock, feed, lookInVain } = createPrices({ pairs })
      for (const pair of [...pairs, ...pairs]) void lookInVain(pair)
      await clock.advance(120_000)
      const requestTimes = feed.calls.flatMap((call) => call.pairs.map(() => call.atMs))
      const countWithin = (ms: number) =>
        Math.max(...requestTimes.map((start) => requestTimes.filter((at) => at >= start && at < start + ms).length))
      assert.equal(countWithin(1_000), 1)
      assert.ok(pairs.length + countWithin(60_000) <= 120)
      assert.deepEqual(
        feed.calls.slice(0, 64).flatMap((call) => call.pairs),
        pairs,
      )
    })
  }

  it('are shared by all statements for a pair, and end with the last of them', async () => {
    const { clock, feed, search, lookInVain } = createPrices()
    const results = Promise.all([lookInVain(), lookInVain()])
    await clock.advance(2 * PAIR_INTERVAL_MS)
    search.abort()
    assert.deepEqual(await results, [undefined, undefined])
    assert.deepEqual([feed.calls.length, clock.pending], [2, 0])
  })

  it('respect Retry-After', async () => {
    const { clock, feed, lookInVain } = createPrices()
    feed.next(failWith('rate-limited', 22_000))
    void lookInVain()
    await clock.advance(29_000)
    assert.deepEqual(
      feed.calls.map(({ atMs }) => atMs),
      [5_000, 27_000],
    )
  })

  it('are not made for a source with one price per round', async () => {
    const { feed, lookInVain } = createPrices({ source: 'uniswap-v3' })
    assert.equal(await lookInVain(), undefined)
    assert.deepEqual(feed.calls, [])
  })

  it('end when the node stops', async () => {
    const { clock, prices, lookInVain } = createPrices()
    const result = lookInVain()
    await prices.stop()
    assert.equal(await result, undefined)
    assert.equal(clock.pending, 0)
  })
})
