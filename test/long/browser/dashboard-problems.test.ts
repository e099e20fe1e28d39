import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type { Browser } from 'playwright-core'
import { WITHOUT_BROWSER, closeBrowser, openBrowser } from '../../helpers/browser/chromium.ts'
import { openDashboard } from '../../helpers/browser/dashboard-browser.ts'
import { SampleNetwork } from '../../helpers/browser/sample-network.ts'

describe('the dashboard when something is wrong', { skip: WITHOUT_BROWSER }, () => {
  let browser: Browser

  before(async () => {
    browser = await openBrowser()
  })

  after(closeBrowser)

  it("shows a price as current when the computer's clock is wrong, and warns about the clock", async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 60 })
    const { page } = await openDashboard(t, { browser, world })
    await page.addInitScript('{ const now = Date.now; Date.now = () => now() + 7_200_000 }')
    await page.reload()
    await page
      .locator('#notice')
      .getByText(/computer's clock is 2 h ahead/)
      .waitFor()
    await page.locator('#newest[data-state=current]').waitFor()
    assert.equal(await page.locator('#rounds tr[data-state=missing]').count(), 0)
  })
})
