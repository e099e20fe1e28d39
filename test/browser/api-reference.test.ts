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

  it('documents the event stream, but does not offer to send a request that would never end', async (t) => {
    const { page, url } = await openTab(t)
    await page.goto(`${url}docs#stream`)
    const stream = page.locator('#operations-Events-stream')
    await stream.getByRole('cell', { name: 'SignatureEvent' }).waitFor()
    assert.equal(await stream.getByRole('button', { name: 'Execute' }).count(), 0)
    assert.equal(await measureOverflow(page), 0)
  })

  it("works while the database is down, and shows the node's error", async (t) => {
    const { page, url, table } = await openTab(t)
    table.isDown = true
    await page.goto(`${url}docs#pricesLatest`)
    const { status, body } = await execute(page.locator('#operations-Prices-pricesLatest'))
    assert.equal(status, '503')
    assert.match(body, /database/)
  })

  it("follows the site's theme", async (t) => {
    const { page, url } = await openTab(t)
    await page.addInitScript("localStorage.setItem('gossip-price-theme', 'dark')")
    await page.goto(`${url}docs`)
    await page.locator('html.dark-mode').waitFor()
    await page.getByRole('button', { name: 'Dark theme' }).click()
    await page.locator('html:not(.dark-mode)').waitFor()
  })
})
