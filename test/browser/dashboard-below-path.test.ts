import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import type { Browser } from 'playwright-core'
import { loadAssets } from '../../src/api/web/assets.ts'
import { createHealthEvent, startApi } from '../helpers/api/test-api.ts'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import { waitUntilAllChecked, watchDashboard } from '../helpers/browser/dashboard-browser.ts'
import { startPathProxy } from '../helpers/api/path-proxy.ts'

const PUBLIC = 'prices.example.org'

describe('the dashboard behind a proxy', { skip: WITHOUT_BROWSER, timeout: 240_000 }, () => {
  let browser: Browser

  before(async () => {
    browser = await openBrowser()
  })

  it('loads and receives live updates under a path prefix', async (t) => {
    const { server, node } = await startApi(t, { hosts: [PUBLIC], components: { files: await loadAssets() } })
    const url = await startPathProxy(t, { url: server.url, path: '/eth/', host: PUBLIC })
    const { page } = await watchDashboard(t, { browser, options: { url } })
    await waitUntilAllChecked(page)
    await page.locator('#summary').click()
    // The page also loads the state again.
    node.sentences = ['the disk is full']
    node.emit(createHealthEvent(...node.sentences))
    await page.locator('#health').getByText('the disk is full').waitFor()
    await page.locator('#health').getByText('1 request to join').waitFor()
    for (const link of await page.locator('footer a').all()) {
      const response = await page.request.get(new URL((await link.getAttribute('href')) ?? '', url).href)
      assert.ok(response.url().startsWith(url))
      assert.notEqual(response.headers()['content-security-policy'], undefined, 'the node has answered')
    }
    await page.locator('#statements tr[data-state=valid] button').first().click()
    const [receipt] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('link', { name: 'Save receipt' }).click(),
    ])
    assert.match(receipt.suggestedFilename(), /^eth-usd-202\d-\d\d-\d\dT\d\d-\d\dZ\.html$/)
  })
})
