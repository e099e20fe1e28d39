import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { createNetworkSource, createExchangeSources } from '../../../../src/core/sources/source-prices.ts'
import {
  type SimulatedFailure,
  startSimulatedPriceServer,
} from '../../../../src/core/sources/simulated/simulated-price-server.ts'
import { EXCHANGE_NAMES, type ExchangeName } from '../../../../src/core/sources/exchanges.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { formatPrice } from '../../../../src/protocol/price.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { SETTINGS as NETWORK } from '../../../helpers/p2p/test-sync.ts'
import { NO_SERIES_STORE, NO_SOURCE_CLOCK } from '../../../helpers/no-guards.ts'

const SETTINGS = { ...NETWORK, pairs: ['BTC-USD'], source: 'bitstamp.kraken' }
const never = new AbortController().signal

/** A price server for all exchanges. */
async function startServer(t: TestContext, clock: ManualClock, failures = new Map<ExchangeName, SimulatedFailure>()) {
  const server = await startSimulatedPriceServer(
    { clock, logger: new RecordingLogger() },
    { seed: 'test', host: '127.0.0.1', port: 0, failures },
  )
  t.after(() => server.close())
  return new URL(server.url)
}

/** Exchanges on a simulated price server that follows the same clock. */
async function openExchanges(
  t: TestContext,
  names: readonly ExchangeName[] = ['coinbase', 'kraken', 'bitstamp', 'gemini'],
  pairs = ['ETH-USD'],
) {
  const [clock, logger, failures] = [
    new ManualClock(),
    new RecordingLogger(),
    new Map<ExchangeName, SimulatedFailure>(),
  ]
  const priceUrl = await startServer(t, clock, failures)
  const sources = createExchangeSources(
    { ...NO_SOURCE_CLOCK, clock, logger },
    { sources: names, priceUrl, pairs, intervalMs: 10_000, maxDeviation: 10_000_000n },
  )
  return { clock, failures, sources }
}

describe('exchanges behind a base URL', () => {
  it('are queried in their own formats and symbols, for every pair that they list', async (t) => {
    const { clock, sources } = await openExchanges(t, EXCHANGE_NAMES, ['BTC-USD', 'BTC-EUR'])
    const fetching = sources.fetch(['BTC-USD', 'BTC-EUR'], never)
    // Gemini's second request waits for its turn.
    await clock.advance(500)
    const { observations, failures } = await fetching
    assert.deepEqual(failures, [])
    assert.equal(observations.length, 2)
    for (const { name, pair, price, problem } of sources.getLatestPrices()) {
      assert.equal(problem, undefined, name)
      assert.equal(price, observations.find((observation) => observation.pair === pair)?.price, name)
    }
  })

  it('are excluded when they are stale or far from the others, as long as more than half remain', async (t) => {
    const { clock, failures, sources } = await openExchanges(t)
    failures.set('kraken', 'stale')
    const { observations } = await sources.fetch(['ETH-USD'], never)
    const coinbase = sources.getLatestPrices().find(({ name }) => name === 'coinbase')
    assert.equal(observations[0]?.price, coinbase?.price ?? assert.fail())
    failures.set('gemini', 'wrong')
    await clock.advance(1_000)
    const { failures: pairFailures } = await sources.fetch(['ETH-USD'], never)
    assert.match(pairFailures[0]?.reason ?? '', /^Only 2 of 4 .* 60 min old; gemini returned .* median/)
  })

  it('do not delay the price when one never responds and another is down', async (t) => {
    const { clock, failures, sources } = await openExchanges(t)
    failures.set('kraken', 'slow')
    const fetching = sources.fetch(['ETH-USD'], never)
    // Once only one timeout is left, the other exchanges have responded.
    while (clock.pending !== 1) await clock.settle()
    await clock.advance(2_500)
    const [observation] = (await fetching).observations
    assert.ok(observation)
    assert.equal(observation.observedAtMs, clock.now().wallMs - 2_500)
    assert.match(formatPrice(observation.price), /^\d{4}\.\d+$/)
    assert.match(
      sources.getLatestPrices().find(({ name }) => name === 'kraken')?.problem ?? '',
      /timed out after 2\.5 s/,
    )
    failures.set('kraken', 'down')
    assert.equal((await sources.fetch(['ETH-USD'], never)).observations.length, 1)
  })
})

describe('the exchanges of a network', () => {
  it('can change at the start of a round', async (t) => {
    const clock = new ManualClock()
    const change = getRoundAt(clock.now().wallMs, SETTINGS.intervalMs) + 1
    const later = { ...SETTINGS, source: 'gemini.kraken' }
    const settings = {
      ...createFixedSettings(SETTINGS),
      at: (round: number) => (round < change ? SETTINGS : later),
    }
    const prices = createNetworkSource(
      { clock, logger: new RecordingLogger() },
      { ...NO_SERIES_STORE, sources: ['kraken', 'bitstamp'], priceUrl: await startServer(t, clock), settings },
    )
    const fetchUsedSources = async (): Promise<readonly string[]> => {
      assert.equal((await prices.fetch(['BTC-USD'], never)).observations.length, 1)
      return prices
        .getLatestPrices()
        .map(({ name, pair, price }) => `${name} ${pair} ${price === undefined ? '-' : 'price'}`)
    }
    assert.deepEqual(await fetchUsedSources(), ['kraken BTC-USD price', 'bitstamp BTC-USD price'])
    await clock.advance(SETTINGS.intervalMs)
    assert.deepEqual(await fetchUsedSources(), ['gemini BTC-USD price', 'kraken BTC-USD price'])
  })

  it('are reported when this release does not support them', async () => {
    const settings = createFixedSettings({ ...SETTINGS, source: 'kraken.later' })
    const components = { clock: new ManualClock(), logger: new RecordingLogger() }
    const prices = createNetworkSource(components, {
      ...NO_SERIES_STORE,
      sources: ['kraken'],
      priceUrl: undefined,
      settings,
    })
    const { failures } = await prices.fetch(['BTC-USD'], never)
    assert.match(failures[0]?.reason ?? '', /kraken\.later: upgrade/)
    assert.match(prices.getLatestPrices()[0]?.problem ?? '', /kraken\.later/)
  })
})
