import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { Page } from 'playwright-core'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import { openDashboard, takeScreenshot, waitUntilAllChecked } from '../helpers/browser/dashboard-browser.ts'
import { moveClockEarlyIntoRound } from '../helpers/browser/round-clock.ts'
import { SampleNetwork } from '../helpers/browser/sample-network.ts'
import { INTERVAL_MS } from '../helpers/protocol/statements.ts'

async function openInUtc(t: TestContext, world: SampleNetwork, script = ''): Promise<Page> {
  return (await openDashboard(t, { browser: await openBrowser(), world, script, context: { timezoneId: 'UTC' } })).page
}

async function goToDate(page: Page, timeMs: number): Promise<void> {
  await page.getByRole('button', { name: 'Go to date' }).click()
  await page.fill('#at', new Date(timeMs).toISOString().slice(0, 'YYYY-MM-DDThh:mm'.length))
  await page.getByRole('button', { name: 'Show price' }).click()
}

function waitForPrice(page: Page, id: string): Promise<void> {
  return page.locator(`dialog[open] .actions a[href="v1/prices/${id}/receipt"]`).waitFor()
}

describe('the dialog with the price at a time', { skip: WITHOUT_BROWSER }, () => {
  it('waits for a round that is not written yet, and then agrees with its link', async (t) => {
    const script = moveClockEarlyIntoRound(t)
    const world = new SampleNetwork({ nodes: 4, rounds: 6 })
    world.stop([], { rounds: 0 })
    let isFinal = false
    const getPriceAt = world.table.getPriceAt.bind(world.table)
    t.mock.method(world.table, 'getPriceAt', async (query: Parameters<typeof getPriceAt>[0]) => {
      return { ...(await getPriceAt(query)), isFinal }
    })
    const page = await openInUtc(t, world, script)
    await goToDate(page, (world.newest + 1) * INTERVAL_MS)
    const dialog = page.locator('dialog[open]')
    await dialog.getByText('no price yet').waitFor()
    assert.doesNotMatch(await dialog.innerText(), /\$|✓/)
    await takeScreenshot(page, 'lookup-unwritten')
    const secondTab = await page.context().newPage()
    await secondTab.goto(page.url())
    await secondTab.locator('dialog[open]').getByText('no price yet').waitFor()

    const { id } = world.commitNext('3111.11')
    await waitForPrice(page, id)
    await dialog.getByText('not final yet').waitFor()
    isFinal = true
    await dialog.getByText('not final yet').waitFor({ state: 'detached' })
    await waitForPrice(secondTab, id)
    await page.reload()
    await waitForPrice(page, id)
  })

  it('shows the price before a whole minute for a link to that minute, as links always have', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 6 })
    const page = await openInUtc(t, world)
    const minute = new Date((world.newest - 2) * INTERVAL_MS).toISOString().replace(':00.000Z', 'Z')
    await page.goto(`${page.url()}?at=${minute}`)
    await waitForPrice(page, world.getRound('ETH-USD', world.newest - 3).id)
  })

  it('closes with Back, and opens again with Forward', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 6 })
    const { id } = world.getRound('ETH-USD', world.newest - 2)
    const page = await openInUtc(t, world)
    const dashboardUrl = page.url()
    const openFromRow = () => page.locator(`#rounds tr[data-key="${world.newest - 2}"] button`).click()
    for (const open of [openFromRow, () => goToDate(page, (world.newest - 2) * INTERVAL_MS)]) {
      await open()
      await waitForPrice(page, id)
      await page.goBack()
      await page.locator('dialog[open]').waitFor({ state: 'detached' })
      assert.equal(page.url(), dashboardUrl)
    }
    await page.goForward()
    await waitForPrice(page, id)
  })

  it('once closed, leaves Back to the previous view of a page with a fingerprint', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 6 })
    const page = await openInUtc(t, world)
    await page.goto(`${page.url()}?pin=${world.describe().pin}`)
    const firstUrl = page.url()
    for (const selector of ['#proof', '#use']) {
      await page.locator('#ranges label').last().click()
      await page.waitForURL((url) => url.searchParams.has('range'))
      await page.locator(selector).click()
      await page.locator('#dialog-close').click()
      await page.waitForURL((url) => !url.searchParams.has('at'))
      await page.evaluate('history.back()')
      await page.waitForURL(firstUrl)
    }
  })

  it('once closed, leaves Back to the previous view or page', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 6 })
    const page = await openInUtc(t, world)
    const dashboardUrl = page.url()
    async function openAndClose(selector: string): Promise<void> {
      await page.locator(selector).click()
      await page.locator('#dialog-close').click()
      await page.waitForURL((url) => !url.searchParams.has('at'))
    }
    async function goBackTo(url: string): Promise<void> {
      await page.evaluate('history.back()')
      await page.waitForURL(url)
    }

    await page.goto(`${dashboardUrl}livez`)
    await page.goto(`${dashboardUrl}#network`)
    await page.locator('nav a[data-page="price"]').click()
    await openAndClose('#proof')
    await openAndClose('#use')
    await goBackTo(`${dashboardUrl}#network`)

    await openAndClose('#nodes button >> nth=0')
    await page.locator('nav a[data-page="price"]').click()
    await goBackTo(`${dashboardUrl}#network`)
    await page.reload()
    await page.locator('#nodes').waitFor()
    await goBackTo(`${dashboardUrl}livez`)
  })

  it('tries again if the proposals or a proof fail to load', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 6 })
    const page = await openInUtc(t, world)
    const dialog = page.locator('dialog[open]')
    await waitUntilAllChecked(page)
    // The browser would log a failed request as an error, so these responses are malformed instead.
    for (const [index, path] of [/v1\/prices\?.*from=/, /v1\/prices\/0x/].entries()) {
      await page.route(path, (route) => route.fulfill({ body: '{' }))
      await page.locator(`#rounds tr[data-key="${world.newest - 2 - index}"] button`).click()
      const failures = dialog.getByText('could not be loaded')
      await failures.first().waitFor({ state: 'attached' })
      await takeScreenshot(page, `dialog-retry-${index}`)
      await page.unroute(path)
      await failures.first().waitFor({ state: 'detached' })
      await dialog.getByText('✓ Verified in your browser').waitFor()
      await page.keyboard.press('Escape')
    }
  })

  it('says that a time is in the future, even if only by seconds', async (t) => {
    const script = moveClockEarlyIntoRound(t)
    const page = await openInUtc(t, new SampleNetwork({ nodes: 4, rounds: 3 }), script)
    await page.clock.setFixedTime(Date.now())
    await page.goto(`${page.url()}?at=${new Date(Date.now() + 55_000).toISOString()}`)
    await page.locator('dialog[open]').getByText('in the future').waitFor()
    await takeScreenshot(page, 'lookup-future')
  })

  it('has its own URL if it was opened from a row', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 6 })
    const { id, time } = world.getRound('ETH-USD', world.newest - 2)
    const page = await openInUtc(t, world)
    await page.locator(`#rounds tr[data-key="${world.newest - 2}"] button`).click()
    await waitForPrice(page, id)
    assert.equal(new URL(page.url()).searchParams.get('at'), time)
    await page.reload()
    await waitForPrice(page, id)
    await page.keyboard.press('Escape')
    await page.waitForURL(({ search }) => search === '?pair=ETH-USD')
  })
})
