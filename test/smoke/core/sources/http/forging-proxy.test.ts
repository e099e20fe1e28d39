import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createCoinbaseFeed } from '../../../../helpers/core/sources/coinbase-feed.ts'
import { FORGERIES, startForgingProxy } from '../../../../helpers/lib/http/forging-proxy.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'

for (const [status, response] of Object.entries(FORGERIES)) {
  it(`no price is taken from a proxy that responds to CONNECT with ${status}`, async (t) => {
    const { proxyUrl, targetUrl, countRequests } = await startForgingProxy(t, response)
    t.mock.property(process, 'env', { HTTPS_PROXY: proxyUrl })
    const feed = createCoinbaseFeed({ clock: new ManualClock() }, { url: targetUrl })
    await assert.rejects(feed.fetch(['ETH-USD'], new AbortController().signal), {
      code: 'unreachable',
      message: /HTTPS_PROXY.*tunnel/,
    })
    assert.equal(countRequests(), 1)
  })
}
