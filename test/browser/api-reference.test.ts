import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { WITHOUT_BROWSER } from '../helpers/browser/chromium.ts'
import { measureOverflow } from '../helpers/browser/dashboard-browser.ts'
import { execute, openTab } from '../helpers/browser/api-reference.ts'

describe('the API reference', { skip: WITHOUT_BROWSER }, () => {
  it('opens the route that a link points to, and sends requests that work without editing', async (t) => {
    const { page, url } = await openTab(t)
    await page.goto(`${url}docs#pricesAt`)
    const priceAt = await execute(page.locator('#operations-Prices-pricesAt'))
    assert.equal(priceAt.status, '200')
    assert.ok(priceAt.url.startsWith(`${url}v1/prices/at?pair=ETH-USD&time=`), priceAt.url)
    assert.equal(await measureOverflow(page), 0)

    await page.evaluate("location.hash = 'rounds'")
    const rounds = await execute(page.locator('#operations-Prices-rounds'))
    assert.doesNotMatch(rounds.url, /from=|to=/)
    assert.match(rounds.body, /"pair": "ETH-USD"/)
  })
})
