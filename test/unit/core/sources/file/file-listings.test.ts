import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type PairResult, getPairResult } from '../../../../../src/core/fetch/price-source.ts'
import { parseExchangeResponse } from '../../../../../src/core/sources/http/exchange-response.ts'
import { countRequests, findSameNumbers, getListings } from '../../../../../src/core/sources/file/file-listings.ts'
import { fillUrl } from '../../../../../src/core/sources/http/response-paths.ts'
import { HOUR_MS } from '../../../../../src/lib/time.ts'
import { formatPrice } from '../../../../../src/protocol/price.ts'
import { createSourceFile } from '../../../../helpers/core/sources/file/vendor-file.ts'

const NOW_MS = Date.UTC(2025, 0, 1)
const VENDOR = { url: 'https://example.com/{BASE}', pricePath: 'price' }

function list(sources: object, pairs: object) {
  return getListings(createSourceFile({ sources, pairs }), Object.keys(pairs))
}

function read(body: string, fields: object, { source = 'vendor', pairFields = {}, cacheAgeMs = 0 } = {}): PairResult {
  const [listing] = list({ [source]: { ...VENDOR, ...fields } }, { 'BTC-USD': [{ source, ...pairFields }] })
  assert.ok(listing)
  const context = { exchange: listing.exchange, serverName: source, pairs: ['BTC-USD'], observedAtMs: NOW_MS }
  return getPairResult(parseExchangeResponse(body, { ...context, times: { cacheAgeMs, dateMs: NOW_MS } }), 'BTC-USD')
}

function readPrice(...args: Parameters<typeof read>): string | undefined {
  const result = read(...args)
  return 'price' in result ? formatPrice(result.price) : undefined
}

const withTime = (time: unknown): string => JSON.stringify({ price: 1, time })

describe("a vendor's number", () => {
  const cases: [number: string, fields: object, price: string | undefined][] = [
    ['"8012345678901"', { exponent: -8 }, '80123.45678901'],
    ['"3021455000000000000001"', { exponent: -18 }, '3021.455000000000000001'],
    ['1.5e-20', { exponent: 20 }, '1.5'],
    ['1.5', { invert: true }, '0.666666666666666666'],
    ['1.5', { invert: false }, '1.5'],
    ['"0.0000000000000000125"', { invert: true }, '80000000000000000'],
    ['125', { exponent: -2, invert: true }, '0.8'],
    ['0', { invert: true }, undefined],
    ['-2', { invert: true }, undefined],
    ['1e19', { invert: true }, undefined],
    ['1', { exponent: 18 }, undefined],
  ]
  for (const [number, fields, price] of cases) {
    it(`${number} with ${JSON.stringify(fields)} gives ${price ?? 'no price'}`, () => {
      assert.equal(readPrice(`{"price":${number}}`, fields), price)
    })
  }

  it("is read with the pair's fields instead of the source's", () => {
    const pairFields = { exponent: -1, invert: false }
    assert.equal(readPrice('{"price":25}', { exponent: -8, invert: true }, { pairFields }), '2.5')
  })

  it("has Coinbase's check of the currency at a proxy, but not in another API", () => {
    const body = '{"data":{"currency":"USD","amount":"5","rates":{"USD":"1"}}}'
    assert.equal(readPrice(body, { pricePath: 'data.amount' }, { source: 'coinbase' }), '5')
    assert.throws(() => read(body, { pricePath: undefined }, { source: 'coinbase' }), { code: 'unexpected-shape' })
  })
})

describe("a vendor's time", () => {
  it('may be as old as maxAge, also in a cache, but not in the future', () => {
    const fields = { timePath: 'time', maxAge: '1h' }
    assert.equal(readPrice(withTime(NOW_MS - HOUR_MS), fields, { cacheAgeMs: HOUR_MS }), '1')
    assert.equal(readPrice(withTime(NOW_MS - HOUR_MS - 1), fields), undefined)
    assert.equal(readPrice(withTime(NOW_MS), fields, { cacheAgeMs: HOUR_MS + 1 }), undefined)
    assert.equal(readPrice(withTime(NOW_MS + HOUR_MS / 2), fields), undefined)
  })

  it('can be in any unit from seconds to nanoseconds', () => {
    for (const zeros of ['', '000', '000000', '000000000']) {
      const result = read(`{"price":1,"time":${NOW_MS / 1_000}${zeros}}`, { timePath: 'time' })
      assert.equal('price' in result && result.priceTimeMs, NOW_MS)
    }
  })

  it('is refused with the cause if it has no offset or no time of day', () => {
    assert.match(JSON.stringify(read(withTime('2025-01-01 00:00:00'), { timePath: 'time' })), /offset.*timePath/)
    for (const body of [withTime('2025-01-01'), '{"price":1,"time":20250101}']) {
      assert.match(JSON.stringify(read(body, { timePath: 'time' })), /time of day.*timePath/)
    }
  })
})

describe('the listings of GP_SOURCEFILE', () => {
  it('put symbols with punctuation into the URL', () => {
    const vendor = { ...VENDOR, symbols: { XAU: 'GC=F', SPX: '^GSPC', BTC: 'X:BTC/USD' } }
    const listings = list({ vendor }, { 'XAU-USD': ['vendor'], 'SPX-USD': ['vendor'], 'BTC-USD': ['vendor'] })
    const paths = listings.map(({ market, exchange }) => fillUrl(market, exchange).replace('https://example.com', ''))
    assert.deepEqual(paths, ['/GC=F', '/%5EGSPC', '/X:BTC/USD'])
  })

  it('count identical requests once', () => {
    const sources = { vendor: VENDOR, twin: VENDOR, other: { ...VENDOR, headers: { plan: 'pro' } } }
    const listings = list(sources, {
      'BTC-USD': ['vendor', 'twin', 'other'],
      'BTC-EUR': ['vendor'],
      'ETH-USD': ['vendor'],
    })
    assert.deepEqual(
      Object.keys(sources).map((name) => countRequests(listings, name)),
      [2, 0, 1],
    )
  })

  const entries: [entry: object, isSame: boolean][] = [
    [{}, true],
    [{ source: 'twin' }, true],
    [{ exponent: 0, invert: false, maxAge: '1h' }, true],
    [{ source: 'euros' }, false],
    [{ exponent: 1 }, false],
    [{ invert: true }, false],
    [{ symbols: { BTC: 'BTCEUR' } }, false],
    [{ multiplyBy: 'USD-EUR' }, false],
  ]
  for (const [entry, isSame] of entries) {
    it(`read ${isSame ? 'the same' : 'another'} number for a second pair with ${JSON.stringify(entry)}`, () => {
      const sources = { vendor: VENDOR, twin: VENDOR, euros: { ...VENDOR, pricePath: '{quote}' } }
      const pairs = { 'BTC-USD': ['vendor'], 'BTC-EUR': [{ source: 'vendor', ...entry }], 'USD-EUR': ['coinbase'] }
      assert.equal(findSameNumbers(list(sources, pairs)).length, isSame ? 1 : 0)
    })
  }
})
