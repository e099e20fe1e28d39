import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { combineSources } from '../../../../src/core/sources/combined-source.ts'
import { type Listing, getListings } from '../../../../src/core/sources/file/file-listings.ts'
import { FilePrices } from '../../../../src/core/sources/file/file-prices.ts'
import { HOUR_MS, MINUTE_MS } from '../../../../src/lib/time.ts'
import { createSourceFile } from '../../../helpers/core/sources/file/vendor-file.ts'
import { ScriptedFeed, createObservation, failWith, returnPrices } from '../../../helpers/core/sources/scripted-feed.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { NO_FROZEN_REFUSAL, NO_SOURCE_CLOCK } from '../../../helpers/no-guards.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const MAX_DEVIATION = 10_000_000n

function createSources(pairs = ['ETH-USD']) {
  const clock = new ManualClock()
  const feeds = { coinbase: new ScriptedFeed(clock), gemini: new ScriptedFeed(clock), kraken: new ScriptedFeed(clock) }
  const exchanges = new Map(Object.entries(feeds))
  const sources = combineSources(
    { ...NO_FROZEN_REFUSAL, logger: new RecordingLogger(), exchanges },
    { pairs, maxDeviation: MAX_DEVIATION },
  )

  /** Returns the warnings after that many rounds of ten minutes. */
  async function runRounds(count: number) {
    for (let round = 0; round < count; round++) {
      await sources.fetch(pairs, new AbortController().signal)
      await clock.advance(10 * MINUTE_MS)
    }
    return sources.getExclusionWarnings()
  }
  return { ...feeds, runRounds }
}

describe('one of three exchanges', () => {
  for (const [state, step] of [
    ['dead', failWith()],
    ['far off', returnPrices({ price: '4000' })],
  ] as const) {
    it(`causes one warning for all pairs once it has been ${state} for an hour, until it is back`, async () => {
      const { kraken, runRounds } = createSources(['ETH-USD', 'BTC-USD'])
      kraken.always = step
      assert.deepEqual(await runRounds(6), [])
      const [warning = '', ...others] = await runRounds(1)
      assert.match(warning, /kraken .*ETH-USD and BTC-USD/)
      assert.deepEqual(others, [])

      kraken.always = returnPrices()
      assert.equal((await runRounds(2)).length, 1)
      assert.deepEqual(await runRounds(1), [])
      kraken.always = step
      assert.deepEqual(await runRounds(6), [])
    })
  }

  it('causes a steady warning if it fails in six rounds out of seven', async () => {
    const { kraken, runRounds } = createSources()
    for (let round = 0; round < 50; round++) {
      kraken.always = round % 7 === 6 ? returnPrices() : failWith()
      const warnings = await runRounds(1)
      if (round >= 14) assert.equal(warnings.length, 1, `round ${round}`)
    }
  })

  for (const outageRounds of [1, 3]) {
    it(`causes no warning if it fails in a tenth of the rounds, ${outageRounds} at a time`, async () => {
      const { kraken, runRounds } = createSources()
      for (let round = 0; round < 100; round++) {
        kraken.always = round % (10 * outageRounds) < outageRounds ? failWith() : returnPrices()
        assert.deepEqual(await runRounds(1), [])
      }
    })
  }

  it('causes no warning for a pair that it has never listed', async () => {
    const { kraken, runRounds } = createSources(['ETH-USD', 'ETH-BRL'])
    kraken.always = returnPrices({ without: ['ETH-BRL'] })
    assert.deepEqual(await runRounds(20), [])
  })

  it('causes a warning for a pair that it no longer returns', async () => {
    const { kraken, runRounds } = createSources(['ETH-USD', 'ETH-BRL'])
    await runRounds(1)
    kraken.always = returnPrices({ without: ['ETH-BRL'] })
    assert.match((await runRounds(7)).join(), /kraken .* of ETH-BRL /)
  })

  it('causes a warning for a pair that it has never returned, if the operator has chosen it for that pair', () => {
    const names = ['acme', 'globex', 'initech']
    const pairs = ['ETH-USD', 'ETH-BRL']
    const file = createSourceFile({
      sources: Object.fromEntries(
        names.map((name) => [name, { url: `http://127.0.0.1/${name}/{BASE}{QUOTE}`, pricePath: 'price' }]),
      ),
      pairs: Object.fromEntries(pairs.map((pair) => [pair, names])),
    })
    const listings = getListings(file, pairs)
    const components = { ...NO_SOURCE_CLOCK, clock: new ManualClock(), logger: new RecordingLogger() }
    const prices = new FilePrices(components, listings, { maxDeviation: MAX_DEVIATION })
    for (const timeMs of [0, HOUR_MS]) {
      const getResult = ({ source, pair }: Listing) =>
        source === 'acme' && pair === 'ETH-BRL' ? { pair, reason: 'no price' } : createObservation(pair, '1', timeMs)
      const results = new Map(listings.map((listing) => [listing, getResult(listing)]))
      for (const pair of pairs) prices.combine(pair, results)
    }
    assert.match(prices.medians.getExclusionWarnings().join(), /acme .* of ETH-BRL /)
  })

  it('causes no warning if it closes a little earlier than the others for the weekend, and opens later', async () => {
    const { coinbase, gemini, kraken, runRounds } = createSources()
    kraken.always = failWith()
    await runRounds(2)
    coinbase.always = gemini.always = failWith()
    assert.deepEqual(await runRounds(288), [])
    coinbase.always = gemini.always = returnPrices()
    assert.deepEqual(await runRounds(2), [])
  })

  it('keeps its warning while another exchange fails too', async () => {
    const { gemini, kraken, runRounds } = createSources()
    kraken.always = failWith()
    await runRounds(7)
    gemini.next(failWith())
    assert.equal((await runRounds(1)).length, 1)
    assert.equal((await runRounds(1)).length, 1)
  })
})
