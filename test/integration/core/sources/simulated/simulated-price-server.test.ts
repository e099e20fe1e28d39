import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type { HttpServer } from '../../../../../src/lib/http/http-server.ts'
import { startSimulatedPriceServer } from '../../../../../src/core/sources/simulated/simulated-price-server.ts'
import { formatPrice } from '../../../../../src/protocol/price.ts'
import { createCoinbaseFeed } from '../../../../helpers/core/sources/coinbase-feed.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'

interface RatesBody {
  readonly data: { readonly currency: string; readonly rates: Readonly<Record<string, string>> }
}

const fetchRates = async (priceServer: HttpServer, base: string) => {
  const response = await fetch(`${priceServer.url}/v2/exchange-rates?currency=${base}`)
  return ((await response.json()) as RatesBody).data.rates
}

describe('the simulated price server', () => {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  let server: HttpServer

  const start = (port = 0) => startSimulatedPriceServer({ clock, logger }, { seed: 'walk', host: '127.0.0.1', port })
  const request = (path: string, init?: RequestInit) => fetch(`${server.url}${path}`, init)
  before(async () => {
    server = await start()
  })
  after(() => server.close())

  it('responds in the format of the Coinbase API', async () => {
    const response = await request('/v2/exchange-rates?currency=ETH')
    assert.equal(response.status, 200)
    assert.equal(response.headers.get('content-type'), 'application/json')
    const { data } = (await response.json()) as RatesBody
    assert.equal(data.currency, 'ETH')
    assert.equal(data.rates['ETH'], '1.0')
    assert.match(data.rates['USD'] ?? '', /^\d{4}\.\d{2,3}$/)
    assert.ok(['EUR', 'GBP', 'BTC', 'SOL'].every((quote) => quote in data.rates))
  })

  it('works with the Coinbase source, which only needs its URL', async () => {
    const feed = createCoinbaseFeed({ clock }, { url: server.url, source: 'simulated' })
    const { observations, failures } = await feed.fetch(['ETH-USD', 'ETH-EUR'], new AbortController().signal)
    assert.deepEqual(failures, [])
    const expected = await fetchRates(server, 'ETH')
    assert.deepEqual(
      observations.map(({ price }) => Number(formatPrice(price))),
      [Number(expected['USD']), Number(expected['EUR'])],
    )
  })

  it('serves the same prices as another server with the same seed', async () => {
    const other = await start()
    assert.deepEqual(await fetchRates(other, 'BTC'), await fetchRates(server, 'BTC'))
    await other.close()
  })

  it('changes prices over time', async () => {
    const earlier = await fetchRates(server, 'ETH')
    await clock.advance(60_000)
    assert.notDeepEqual(await fetchRates(server, 'ETH'), earlier)
  })

  it('has a price for any base currency', async () => {
    assert.ok(Number((await fetchRates(server, 'MADEUP42'))['USD']) > 0)
  })

  for (const query of [
    '',
    '?currency=',
    '?currency=eth',
    '?currency=A-B',
    '?currency=ETH&currency=BTC',
    `?currency=${'X'.repeat(17)}`,
  ]) {
    it(`returns 400 and a JSON error for the query "${query}"`, async () => {
      const response = await request(`/v2/exchange-rates${query}`)
      assert.equal(response.status, 400)
      const body = (await response.json()) as { errors: { id: string; message: string }[] }
      assert.equal(body.errors[0]?.id, 'invalid_request')
    })
  }

  it('supports GET only', async () => {
    const response = await request('/v2/exchange-rates?currency=ETH', { method: 'POST', body: '{}' })
    assert.equal(response.status, 405)
    assert.equal(response.headers.get('allow'), 'GET')
  })

  it('responds to /livez, and returns 404 for unknown paths', async () => {
    assert.equal((await request('/livez')).status, 200)
    assert.equal((await request('/')).status, 404)
  })

  it('reports that its port is in use, and what to do', async () => {
    await assert.rejects(start(server.port), /port is in use/)
  })

  it('frees the port and ends connections on close, which is idempotent', async () => {
    const other = await start()
    await fetch(`${other.url}/livez`)
    await Promise.all([other.close(), other.close()])
    await other.close()
    const again = await start(other.port)
    await again.close()
  })
})
