import assert from 'node:assert/strict'
import { beforeEach, describe, it } from 'node:test'
import { requireConfig } from '../../../../src/config/config.ts'
import { combineSources } from '../../../../src/core/sources/combined-source.ts'
import { createExchangeSources, createNetworkSource } from '../../../../src/core/sources/source-prices.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { formatPrice } from '../../../../src/protocol/price.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { SETTINGS } from '../../../helpers/p2p/test-sync.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { ScriptedFeed, failWith, returnPrices } from '../../../helpers/core/sources/scripted-feed.ts'
import { NO_SERIES_STORE, NO_FROZEN_REFUSAL, NO_SOURCE_CLOCK } from '../../../helpers/no-guards.ts'

const NAMES = ['coinbase', 'kraken', 'bitstamp', 'gemini']
const never = new AbortController().signal

describe('the prices of several exchanges', () => {
  const clock = new ManualClock()
  let logger: RecordingLogger
  beforeEach(() => {
    logger = new RecordingLogger()
  })

  /** One exchange for each price; those without one cannot be reached. */
  const createSources = (...prices: readonly (string | undefined)[]) => {
    const feeds = new Map(NAMES.slice(0, prices.length).map((name) => [name, new ScriptedFeed(clock)]))
    const sources = combineSources(
      { ...NO_FROZEN_REFUSAL, logger, exchanges: feeds },
      { pairs: ['ETH-USD'], maxDeviation: 10_000_000n },
    )
    const give = (next: typeof prices): void => {
      for (const [index, feed] of [...feeds.values()].entries()) {
        const price = next[index]
        feed.always = price === undefined ? failWith() : returnPrices({ price })
      }
    }
    give(prices)
    return { sources, give }
  }
  const fetchPrice = async ({ sources }: ReturnType<typeof createSources>) => {
    const { observations, failures } = await sources.fetch(['ETH-USD'], never)
    assert.equal(observations.length + failures.length, 1)
    return observations[0] === undefined ? failures[0]?.reason : formatPrice(observations[0].price)
  }

  const cases: readonly [title: string, prices: (string | undefined)[], expected: string | RegExp][] = [
    ['the price of one', ['3000.5'], '3000.5'],
    ['the mean of two', ['3000', '3001'], '3000.5'],
    ['a mean without the digits after the 18th decimal', ['1.000000000000000001', '1'], '1'],
    ['the middle one of three', ['3002', '3000', '3001'], '3001'],
    ['the mean of the middle two of four', ['3003', '3000', '3002', '3001'], '3001.5'],
    ['the median of those that answer', ['3003', undefined, '3002', '3001'], '3002'],
    ['the median without one that is far away', ['3000', '3003', '3900', '3001'], '3001'],
    ['no price when half of them answer', ['3000', undefined, undefined, '3000'], / 2 .* 4 .* 3 /],
    ['no price when one of two is far away', ['3000', '3100'], / 0 .* 2 .*3100 .*ETH-USD.* 1\.639%/],
    ['no price when two disagree with two', ['3000', '3000', '3900', '3900'], / 0 .* 4 /],
  ]
  for (const [title, prices, expected] of cases) {
    it(`are combined to ${title}`, async () => {
      const price = await fetchPrice(createSources(...prices))
      if (typeof expected === 'string') assert.equal(price, expected)
      else assert.match(price ?? '', expected)
    })
  }

  for (const count of [1, 2, 3]) {
    it(`cause ${count === 2 ? 'one' : 'no'} warning at startup if there are ${count}`, () => {
      const { settings } = requireConfig({ GP_PAIRS: 'ETH-USD,BTC-USD' })
      createExchangeSources(
        { ...NO_SOURCE_CLOCK, clock, logger },
        { ...settings, sources: NAMES.slice(0, count), priceUrl: undefined },
      )
      assert.equal(logger.at('warn').length, count === 2 ? 1 : 0)
    })
  }

  it('log when an exchange is excluded and when it is used again, but not in every round', async () => {
    const network = createSources('3000', '3000', undefined)
    await fetchPrice(network)
    await fetchPrice(network)
    assert.match(logger.at('warn').join('\n'), /^.*ETH-USD: the source is unreachable$/)
    network.give(['3000', '3000', '3000'])
    await fetchPrice(network)
    await fetchPrice(network)
    assert.match(logger.at('info').join('\n'), /^Including bitstamp .*ETH-USD again$/)
    assert.equal(logger.at('warn').length, 1)
  })

  it('show the latest price of each exchange, with its problem', async () => {
    const network = createSources('3000', undefined, '3900', '3001')
    await fetchPrice(network)
    network.give([undefined, undefined, '3900', '3001'])
    await fetchPrice(network)
    assert.deepEqual(
      network.sources
        .getLatestPrices()
        .map(({ name, price, problem }) => [name, price && formatPrice(price), problem !== undefined]),
      [
        ['coinbase', '3000', true],
        ['kraken', undefined, true],
        ['bitstamp', '3900', true],
        ['gemini', '3001', true],
      ],
    )
  })
})

describe('the price of a single exchange', () => {
  it('passes on its error with the retry delay, and shows it', async () => {
    const clock = new ManualClock()
    const feed = new ScriptedFeed(clock)
    const logger = new RecordingLogger()
    const feeds = new Map([['coinbase', feed]])
    const sources = combineSources(
      { ...NO_FROZEN_REFUSAL, logger, exchanges: feeds },
      { pairs: ['ETH-USD'], maxDeviation: 0n },
    )
    feed.next(failWith('rate-limited', 30_000))
    const { failures, retryAfterMs } = await sources.fetch(['ETH-USD'], never)
    assert.deepEqual(failures, [{ pair: 'ETH-USD', reason: 'the source is rate-limited' }])
    assert.equal(retryAfterMs, 30_000)
    assert.deepEqual(
      sources.getLatestPrices().map(({ problem }) => problem),
      ['the source is rate-limited'],
    )
    await sources.fetch(['ETH-USD'], never)
    assert.deepEqual(
      sources.getLatestPrices().map(({ problem }) => problem),
      [undefined],
    )
    assert.deepEqual(logger.lines, [])
  })
})

it("warns if a network's signed source gives the prices from GP_PRICEURL another exchange's name", () => {
  const warningCounts = ['kraken', 'uniswap-v3', 'coinbase', 'acme'].map((source) => {
    const logger = new RecordingLogger()
    const settings = createFixedSettings({ ...SETTINGS, source })
    const options = { sources: ['coinbase'], priceUrl: new URL('http://127.0.0.1:9'), settings }
    createNetworkSource({ clock: new ManualClock(), logger }, { ...NO_SERIES_STORE, ...options })
    return logger.at('warn').length
  })
  assert.deepEqual(warningCounts, [1, 1, 0, 0])
})

it('uses no real exchange in a simulated network', () => {
  const simulated = { ...SETTINGS, network: 'acme-simulated', source: 'simulated' }
  const isUsable = [undefined, new URL('http://127.0.0.1:9')].map((priceUrl) => {
    const options = { sources: ['coinbase'], priceUrl, settings: createFixedSettings(simulated) }
    const prices = createNetworkSource(
      { clock: new ManualClock(), logger: new RecordingLogger() },
      { ...NO_SERIES_STORE, ...options },
    )
    return prices.getSourceProblem(simulated) === undefined
  })
  assert.deepEqual(isUsable, [false, true])
})
