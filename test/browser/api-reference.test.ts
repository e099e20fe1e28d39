import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { WITHOUT_BROWSER } from '../helpers/browser/chromium.ts'
import { measureOverflow } from '../helpers/browser/dashboard-browser.ts'
import { execute, openTab } from '../helpers/browser/api-reference.ts'
import { SampleNetwork } from '../helpers/browser/sample-network.ts'
import { openSite } from '../helpers/browser/site.ts'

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

  it('prefills the request for a past price with a price of a signed day', async (t) => {
    const world = new SampleNetwork({ nodes: 4 })
    world.signDays()
    // The mock signs its rows when they are first read, which could take longer than the page waits for its examples.
    world.table.listPricedRounds('ETH-USD')
    const { page, url } = await openSite(t, world)
    await page.goto(`${url}docs#pricesIdPast`)
    const { status, body } = await execute(page.locator('#operations-Proofs-pricesIdPast'))
    assert.equal(status, '200', body)
  })

  it('says that the OpenAPI document is an object', async (t) => {
    const { page, url } = await openTab(t)
    await page.goto(`${url}docs#openapiJson`)
    const response = page.locator('#operations-Service-openapiJson .response[data-code="200"]')
    await response.getByText('object').waitFor()
    assert.doesNotMatch(await response.innerText(), /string/)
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
