import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import { PHONE, measureOverflow, openDashboard, takeScreenshot } from '../helpers/browser/dashboard-browser.ts'
import { SampleNetwork } from '../helpers/browser/sample-network.ts'
import { findNavigation } from '../helpers/browser/site.ts'

describe('what the dashboard says about the network', { skip: WITHOUT_BROWSER }, () => {
  it('calls no node online while it has no connection', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 6 })
    const { page, hang, breakStream } = await openDashboard(t, { browser: await openBrowser(), world })
    await page.locator('#signers').getByText('online').first().waitFor()
    hang()
    breakStream()
    await page.locator('#summary', { hasText: 'No connection' }).waitFor()
    await takeScreenshot(page, 'no-connection-price')
    assert.doesNotMatch(await page.locator('body').innerText(), /online/)

    await page.locator('#summary').click()
    await page.locator('#nodes').waitFor()
    await takeScreenshot(page, 'no-connection-network')
    assert.doesNotMatch(await page.locator('body').innerText(), /online|healthy/)
  })

  it('does not call the node healthy while the header says that prices have stopped', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 6 })
    world.stop(world.members.slice(2), { rounds: 2 })
    const { page } = await openDashboard(t, { browser: await openBrowser(), world })
    await page.locator('#summary', { hasText: 'Prices have stopped' }).click()
    await page.locator('#health', { hasText: 'Prices have stopped' }).waitFor()
    assert.doesNotMatch(await page.locator('#health').innerText(), /healthy/)
  })

  it('shows a waiting change on both pages', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 3 })
    world.described = { waitingChanges: ['A change to the network is waiting.'] }
    const { page } = await openDashboard(t, { browser: await openBrowser(), world })
    for (const name of ['Price', 'Network']) {
      await findNavigation(page).getByRole('link', { name }).click()
      await page.locator(`#${name.toLowerCase()}`).waitFor()
      await page.getByText('A change to the network is waiting.').waitFor()
    }
  })

  it('shows prices if a load balancer passes its requests to a node of release 1.19', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 3 })
    world.described = { waitingChanges: undefined } as never
    const { page } = await openDashboard(t, { browser: await openBrowser(), world })
    await page.locator('#proof[data-check=valid]').waitFor()
  })

  it('counts nodes instead of signers on a bootstrap node without a list', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 0, role: 'bootstrap' })
    world.described = { constants: null, pin: null, client: null }
    const { page } = await openDashboard(t, { browser: await openBrowser(), world })
    await page.locator('#summary', { hasText: '4 of 4 nodes online' }).waitFor()
    assert.doesNotMatch(await page.locator('#network').innerText(), /signer/i)
  })

  it('keeps the whole header on the screen of a phone with large text', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 3, network: 'test-simulated' })
    const { page } = await openDashboard(t, { browser: await openBrowser(), world, context: { viewport: PHONE } })
    const session = await page.context().newCDPSession(page)
    await session.send('Page.setFontSizes', { fontSizes: { standard: 32 } })
    await page.reload()
    await page.locator('#price').waitFor()
    for (const element of await page.locator('.site-header :is(a, p, span, button):visible').all()) {
      const { x, width } = (await element.boundingBox()) ?? assert.fail()
      assert.ok(x >= 0 && x + width <= PHONE.width, await element.innerText())
    }
    assert.equal(await measureOverflow(page), 0)
  })
})
