import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { WITHOUT_BROWSER } from '../helpers/browser/chromium.ts'
import { findAccessibilityProblems, measureOverflow } from '../helpers/browser/dashboard-browser.ts'
import { SampleNetwork } from '../helpers/browser/sample-network.ts'
import { findNavigation, openSite } from '../helpers/browser/site.ts'

const LINKS = ['Price', 'Network', 'Payments', 'Check', 'API']

describe('the pages of a node', { skip: WITHOUT_BROWSER }, () => {
  it('share their navigation, badge, typeface and theme', async (t) => {
    const { page, url } = await openSite(t, new SampleNetwork({ nodes: 4, rounds: 3, network: 'test-simulated' }))
    await page.goto(`${url}check`)
    await page.getByRole('button', { name: 'Dark theme', pressed: false }).click()
    for (const name of ['Payments', 'API', 'Network', 'Price', 'Check']) {
      await findNavigation(page).getByRole('link', { name }).click()
      await findNavigation(page).locator('[aria-current=page]', { hasText: name }).waitFor()
      await page.getByRole('banner').getByText('Simulated prices').waitFor()
      await page.getByRole('button', { name: 'Dark theme', pressed: true }).waitFor()
      await page.locator('main:not([hidden])').waitFor()
      if (name === 'API') await page.getByRole('heading', { name: 'Routes' }).waitFor()
      assert.ok(page.url().startsWith(url), page.url())
      assert.deepEqual(await findNavigation(page).getByRole('link').allInnerTexts(), LINKS, name)
      assert.match(await page.evaluate('getComputedStyle(document.body).fontFamily'), /^Inter/, name)
      assert.equal(await measureOverflow(page), 0, name)
      assert.deepEqual(await findAccessibilityProblems(page), [], name)
    }
    await page.goto(`${url}peer`)
    assert.deepEqual(await findNavigation(page).getByRole('link').allInnerTexts(), LINKS)
  })
})
