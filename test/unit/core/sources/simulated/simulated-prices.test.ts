import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { computeSimulatedRates } from '../../../../../src/core/sources/simulated/simulated-prices.ts'
import { isPriceParseError, parsePrice } from '../../../../../src/protocol/price.ts'
import * as fc from '../../../../helpers/fast-check.ts'

const START_MS = Date.UTC(2025, 0, 1)
const DAY_MS = 86_400_000

const getRate = (base: string, quote: string, timeMs: number, seed = 'walk'): number =>
  Number(computeSimulatedRates(base, { seed, timeMs })[quote])

const PAIRS = [
  ['ETH', 'USD'],
  ['BTC', 'USD'],
  ['ETH', 'BTC'],
  ['DOGE', 'GBP'],
] as const

describe('computeSimulatedRates', () => {
  it('returns the same rates for the same seed, base currency and second', () => {
    // Fixed values: the prices must not depend on the machine or the version.
    const { USD, EUR, BTC } = computeSimulatedRates('ETH', { seed: 'walk', timeMs: START_MS })
    assert.deepEqual({ USD, EUR, BTC }, { USD: '3003.06', EUR: '2776.75', BTC: '0.0490595' })
  })

  it('returns constant rates within a second', () => {
    assert.deepEqual(
      computeSimulatedRates('ETH', { seed: 'walk', timeMs: START_MS + 999 }),
      computeSimulatedRates('ETH', { seed: 'walk', timeMs: START_MS }),
    )
  })

  it('returns different rates for different seeds', () => {
    const prices = new Set(Array.from({ length: 20 }, (_, seed) => getRate('ETH', 'USD', START_MS, `${seed}`)))
    assert.ok(prices.size > 15)
  })

  for (const [base, quote] of PAIRS) {
    it(`changes ${base}-${quote} by at most 0.02 % per second`, () => {
      let moved = 0
      let previous = getRate(base, quote, START_MS)
      for (let second = 1; second <= 3_600; second++) {
        const next = getRate(base, quote, START_MS + second * 1_000)
        const step = Math.abs(next / previous - 1)
        assert.ok(step <= 0.000_2, `${step} at second ${second}`)
        if (step > 0) moved++
        previous = next
      }
      assert.ok(moved > 300, `moved in ${moved} seconds`)
    })
  }

  it('keeps ETH near 3000 USD over a year, with changes of more than 2 %', () => {
    const prices = Array.from({ length: 365 * 4 }, (_, quarter) =>
      getRate('ETH', 'USD', START_MS + (quarter * DAY_MS) / 4),
    )
    const [lowest, highest] = [Math.min(...prices), Math.max(...prices)]
    assert.ok(lowest > 2_840 && highest < 3_160, `${lowest} to ${highest}`)
    assert.ok(highest / lowest > 1.02)
  })

  it('returns common pairs with two or three decimals', () => {
    for (const base of ['ETH', 'BTC', 'SOL']) {
      for (const quote of ['USD', 'EUR', 'GBP']) {
        assert.match(computeSimulatedRates(base, { seed: '1', timeMs: START_MS })[quote] ?? '', /^\d+\.\d{2,3}$/)
      }
    }
  })

  it('returns consistent cross rates', () => {
    const direct = getRate('ETH', 'USD', START_MS)
    const around = getRate('ETH', 'EUR', START_MS) * getRate('EUR', 'USD', START_MS)
    assert.ok(Math.abs(around / direct - 1) < 0.000_05)
  })

  it('returns valid prices for any base currency, time and seed', async () => {
    const base = fc.stringMatching(/^[A-Z0-9]{1,16}$/)
    const timeMs = fc.integer({ min: 0, max: Date.UTC(2100, 0, 1) })
    await fc.assert(
      fc.property(base, timeMs, fc.string(), (anyBase, at, seed) => {
        for (const text of Object.values(computeSimulatedRates(anyBase, { seed, timeMs: at }))) {
          assert.ok(!isPriceParseError(parsePrice(text)), text)
        }
      }),
    )
  })
})
