import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { combineSources } from '../../../../src/core/sources/combined-source.ts'
import { EXCHANGES } from '../../../../src/core/sources/exchanges.ts'
import { FilePrices } from '../../../../src/core/sources/file/file-prices.ts'
import { getListings } from '../../../../src/core/sources/file/file-listings.ts'
import { resolveExchanges } from '../../../../src/core/sources/source-prices.ts'
import { MINUTE_MS } from '../../../../src/lib/time.ts'
import { ScriptedFeed, createObservation, returnPrices } from '../../../helpers/core/sources/scripted-feed.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { NO_FROZEN_REFUSAL, NO_SOURCE_CLOCK } from '../../../helpers/no-guards.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

/** Creates sources that always return the same price, until a test changes their feeds. */
function createSources(pairs: readonly string[], names = ['coinbase']) {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const exchanges = new Map(names.map((name) => [name, new ScriptedFeed(clock)]))
  const sources = combineSources({ ...NO_FROZEN_REFUSAL, logger, exchanges }, { pairs, maxDeviation: 10_000_000n })

  async function runRounds(count: number, minutes = 10): Promise<void> {
    for (let round = 0; round < count; round++) {
      const { observations } = await sources.fetch(pairs, new AbortController().signal)
      assert.equal(observations.length, pairs.length)
      await clock.advance(minutes * MINUTE_MS)
    }
  }
  return { sources, logger, exchanges, runRounds }
}

describe('a price that stays exactly the same', () => {
  it('is still used, but causes one warning after an hour, which ends when the price moves', async () => {
    const { sources, logger, exchanges, runRounds } = createSources(['ETH-USD'])
    await runRounds(6)
    assert.deepEqual(sources.getWarnings(), [])
    await runRounds(1)
    assert.match(sources.getWarnings().join(), /coinbase .*3021\.455 for ETH-USD/)
    await runRounds(20)
    assert.deepEqual(logger.at('warn'), sources.getWarnings())

    exchanges.get('coinbase')?.next(returnPrices({ price: '3021.456' }))
    await runRounds(1)
    assert.deepEqual(sources.getWarnings(), [])
  })

  it('is reported for the exchange that is frozen, even if the median moves', async () => {
    const { sources, exchanges, runRounds } = createSources(['ETH-USD', 'BTC-USD'], ['coinbase', 'kraken'])
    exchanges.get('coinbase')?.next(...Array.from({ length: 7 }, (_, round) => returnPrices({ price: `302${round}` })))
    await runRounds(7)
    assert.equal(sources.getWarnings().length, 1)
    assert.match(sources.getWarnings().join(), /kraken .*ETH-USD.*BTC-USD/)
  })

  it('is not reported if only two long rounds have it', async () => {
    const { sources, runRounds } = createSources(['ETH-USD'])
    await runRounds(2, 60)
    assert.deepEqual(sources.getWarnings(), [])
  })

  it('is reported only for pairs that normally move', async () => {
    const pegged = ['USDC-USD', 'USD-USDT', 'DAI-USDC', 'PYUSD-USD', 'EURC-EUR', 'WBTC-BTC', 'CBETH-ETH']
    const moving = ['ETH-USDC', 'ETH-BTC', 'USDC-EUR', 'ETHFI-ETH', 'PAXG-USD']
    const { logger, runRounds } = createSources([...pegged, ...moving])
    await runRounds(7)
    assert.deepEqual(
      logger.at('warn').map((warning) => / for (\S+)/.exec(warning)?.[1]),
      moving,
    )
  })
})

describe('a frozen price from Coinbase', () => {
  const PAIRS = ['ETH-USD', 'BTC-EUR', 'ETHFI-USD']

  /** Fetches the same prices for an hour. */
  async function freeze(names: readonly string[], priceUrl?: URL) {
    const clock = new ManualClock()
    const exchanges = new Map(names.map((name) => [name, new ScriptedFeed(clock)]))
    const definitions = resolveExchanges({ sources: names, priceUrl })
    const settings = { pairs: PAIRS, maxDeviation: 10_000_000n }
    const sources = combineSources({ logger: new RecordingLogger(), exchanges, definitions }, settings)
    async function fetchPairs(): Promise<string[]> {
      const { observations } = await sources.fetch(PAIRS, new AbortController().signal)
      return observations.map(({ pair }) => pair)
    }
    for (let round = 0; round < 6; round++) {
      assert.deepEqual(await fetchPairs(), PAIRS)
      await clock.advance(10 * MINUTE_MS)
    }
    return { sources, exchanges, fetchPairs }
  }

  it('is refused for ETH and BTC until it moves, but not for a thin pair', async () => {
    const { exchanges, fetchPairs } = await freeze(['coinbase'])
    assert.deepEqual(await fetchPairs(), ['ETHFI-USD'])
    exchanges.get('coinbase')?.next(returnPrices({ price: '3021.456' }))
    assert.deepEqual(await fetchPairs(), PAIRS)
  })

  it('is used if it comes from a mock, as is that of another exchange', async () => {
    assert.deepEqual(await (await freeze(['coinbase'], new URL('http://127.0.0.1:9'))).fetchPairs(), PAIRS)
    assert.deepEqual(await (await freeze(['kraken'])).fetchPairs(), PAIRS)
  })

  it('does not pull the median away from the other exchanges', async () => {
    const { sources, exchanges } = await freeze(['coinbase', 'kraken', 'gemini'])
    exchanges.get('kraken')?.next(returnPrices({ price: '3030' }))
    exchanges.get('gemini')?.next(returnPrices({ price: '3040' }))
    const { observations } = await sources.fetch(['ETH-USD'], new AbortController().signal)
    assert.equal(observations[0]?.price, createObservation('ETH-USD', '3035', 0).price)
  })

  for (const [currency, isRefused] of [
    ['EUR', true],
    ['BTC', false],
  ] as const) {
    it(`is ${isRefused ? 'refused' : 'used'} as ETH-${currency}, although a conversion keeps it moving`, () => {
      const conversion = `${currency}-USD`
      const exchanges = new Map([['coinbase', EXCHANGES.coinbase]])
      const pairs = new Map([
        ['ETH-USD', [{ source: 'coinbase', multiplyBy: conversion }]],
        [conversion, [{ source: 'coinbase' }]],
      ])
      const listings = getListings({ exchanges, pairs }, ['ETH-USD'])
      const components = { ...NO_SOURCE_CLOCK, clock: new ManualClock(), logger: new RecordingLogger() }
      const prices = new FilePrices(components, listings, { maxDeviation: 10_000_000n })
      const hasPrices = [0, 30, 60].map((minute) => {
        const observe = (market: string) => ({
          ...createObservation(market, market === conversion ? `1.1${minute}` : '3000', minute * MINUTE_MS),
          dollarRate: createObservation(market, `3000.${minute}1`, 0).price,
        })
        const results = new Map(listings.map((listing) => [listing, observe(listing.market)]))
        return 'price' in prices.combine('ETH-USD', results)
      })
      assert.deepEqual(hasPrices, [true, true, !isRefused])
      assert.equal(prices.medians.isFrozen('coinbase', 'ETH-USD'), true)
    })
  }
})
