import assert from 'node:assert/strict'
import { type TestContext, after, before, describe, it } from 'node:test'
import type { Browser, Locator, Page } from 'playwright-core'
import { listLargeFiles, loadAssets } from '../../src/api/web/assets.ts'
import { WITHOUT_BROWSER, closeBrowser, openBrowser } from '../helpers/browser/chromium.ts'
import { PHONE, measureOverflow } from '../helpers/browser/dashboard-browser.ts'
import { defer } from '../helpers/defer.ts'
import { startPathProxy } from '../helpers/api/path-proxy.ts'
import { type TestApi, startApi } from '../helpers/api/test-api.ts'
import { TIMEOUT_MS } from '../helpers/until.ts'

const PUBLIC_HOST = 'prices.example.org'

/** Sends the request of an open route, and returns its URL and the response that the page shows. */
async function execute(operation: Locator): Promise<{ url: string; status: string; body: string }> {
  await operation.getByRole('button', { name: 'Execute' }).click()
  const response = operation.locator('.live-responses-table .response')
  return {
    status: await response.locator('.response-col_status').innerText(),
    url: await operation.locator('.request-url pre').innerText(),
    body: await response.locator('.highlight-code pre').innerText(),
  }
}

describe('the API reference', { skip: WITHOUT_BROWSER }, () => {
  let browser: Browser

  before(async () => {
    browser = await openBrowser()
  })

  after(closeBrowser)

  /** Serves a node below a path. Script errors, policy violations and requests outside that path fail the test. */
  async function openTab(t: TestContext): Promise<TestApi & { page: Page; url: string }> {
    const files = [...(await loadAssets()), ...(await listLargeFiles())]
    const api = await startApi(t, { hosts: [PUBLIC_HOST], components: { files } })
    const url = await startPathProxy(t, { url: api.server.url, path: '/eth/', host: PUBLIC_HOST })
    const context = await browser.newContext({ viewport: PHONE, colorScheme: 'light' })
    context.setDefaultTimeout(TIMEOUT_MS)
    const page = await context.newPage()
    const problems: string[] = []
    page.on('pageerror', (error) => problems.push(error.message))
    page.on('console', (message) => {
      if (/content security policy/i.test(message.text())) problems.push(message.text())
    })
    page.on('request', (request) => {
      if (!request.url().startsWith(url)) problems.push(`requested ${request.url()}`)
    })
    defer(t, async () => {
      await context.close()
      assert.deepEqual(problems, [])
    })
    return { ...api, page, url }
  }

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
