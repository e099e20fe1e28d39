import assert from 'node:assert/strict'
import { it } from 'node:test'
import { EXCHANGES } from '../../../../src/core/sources/exchanges.ts'
import { createNetworkSource } from '../../../../src/core/sources/source-prices.ts'
import { MINUTE_MS } from '../../../../src/lib/time.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { responders, startCoinbaseMock } from '../../../helpers/core/sources/coinbase-mock.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { SETTINGS } from '../../../helpers/p2p/test-sync.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

it("a node's source refuses Coinbase's frozen price, also after the network has changed", async (t) => {
  const clock = new ManualClock()
  const coinbase = await startCoinbaseMock()
  t.after(() => coinbase.close())
  coinbase.always((exchange) => {
    exchange.response.setHeader('Date', new Date(clock.now().wallMs).toUTCString())
    responders.ok()(exchange)
  })
  const ownUrl = EXCHANGES.coinbase.url.replace('https://api.coinbase.com', new URL(coinbase.url).origin)
  t.mock.property(EXCHANGES.coinbase, 'url', ownUrl)

  let current = { ...SETTINGS, source: 'coinbase' }
  const settings = { ...createFixedSettings(current), at: () => current }
  const options = { sources: ['coinbase'], priceUrl: undefined, settings }
  const source = createNetworkSource({ clock, logger: new RecordingLogger() }, options)

  const priceCounts = []
  for (let step = 0; step < 4; step++) {
    priceCounts.push((await source.fetch(['ETH-USD'], t.signal)).observations.length)
    await clock.advance(30 * MINUTE_MS)
    // Each version of a network has its own settings object.
    current = { ...SETTINGS, source: 'coinbase' }
  }
  assert.deepEqual(priceCounts, [1, 1, 0, 0])
  assert.equal(source.getWarnings().length, 1)

  current = { ...current, pairs: ['BTC-USD'] }
  assert.deepEqual(source.getWarnings(), [], 'the pair has been removed')
})
