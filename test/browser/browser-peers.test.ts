import assert from 'node:assert/strict'
import { type TestContext, before, describe, it } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import type { Browser, Page } from 'playwright-core'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import { responders } from '../helpers/core/sources/coinbase-mock.ts'
import {
  PHONE,
  findAccessibilityProblems,
  measureOverflow,
  watchDashboard,
} from '../helpers/browser/dashboard-browser.ts'
import { defer } from '../helpers/defer.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { NodeNetwork } from '../helpers/cluster/running-node.ts'
import { until } from '../helpers/until.ts'

/** This is generous, to allow for busy machines. */
const timeout = 120_000

const ENV = {
  GP_NETWORK: 'browsers-simulated',
  GP_SOURCE: 'simulated',
  GP_FETCHPRICEINTERVAL: '5',
  GP_QUIETPERIOD: '0.5',
  GP_MINIMUMSIGNERCOUNT: '1',
  GP_HTTPADDR: '127.0.0.1:0',
}

/** Removes the APIs that exist only in secure contexts, as on a page that is served over a local network. */
const AS_OVER_HTTP = `
  Object.defineProperty(Crypto.prototype, 'subtle', { get: () => undefined })
  delete Crypto.prototype.randomUUID
  delete Navigator.prototype.serviceWorker
`

/** Apple's Lockdown Mode disables WebAssembly. */
const AS_IN_LOCKDOWN = 'delete globalThis.WebAssembly'

const RECORD_SHOWN_PRICES = `
  window.shownPrices = ''
  new MutationObserver(() => {
    for (const id of ['amount', 'announcer', 'rounds']) window.shownPrices += document.getElementById(id).textContent
  }).observe(document.body, { subtree: true, childList: true, characterData: true })
`

/** Whether the page has stored a proposal of 3000.1. */
const HAS_LOW_PROPOSAL = `new Promise((resolve) => {
  indexedDB.open('gossip-price-peer').onsuccess = ({ target: { result: database } }) => {
    database.transaction('prices').objectStore('prices').getAll().onsuccess = ({ target: { result: rows } }) => {
      database.close()
      resolve(rows.some(({ statement }) => statement.price === 30001n * 10n ** 17n))
    }
  }
})`

/** Leaves the page's stored prices as if it had been closed before any co-signature arrived. */
const KEEP_ONLY_FIRST_SIGNATURES = `new Promise((resolve) => {
  indexedDB.open('gossip-price-peer').onsuccess = ({ target: { result: database } }) => {
    const transaction = database.transaction('prices', 'readwrite')
    const store = transaction.objectStore('prices')
    store.getAll().onsuccess = ({ target: { result: rows } }) => {
      for (const row of rows) store.put({ ...row, signatures: new Map([...row.signatures].slice(0, 1)) })
    }
    transaction.oncomplete = () => resolve(database.close())
  }
})`

/** The date is removed, because the page starts to include it at midnight. */
async function readRoundTimes(page: Page): Promise<readonly string[]> {
  const times = await page.locator('#rounds tbody th:not([colspan])').allTextContents()
  return times.map((time) => time.replace(/^.*, /, ''))
}

async function showSameRounds(one: Page, other: Page): Promise<boolean> {
  const times = await readRoundTimes(one)
  return times.length > 1 && isDeepStrictEqual(times, await readRoundTimes(other))
}

/** Waits for a price that is newer than all prices that the page currently shows. */
async function nextPrice(page: Page): Promise<void> {
  const [newest] = await readRoundTimes(page)
  await until(async () => ((await readRoundTimes(page))[0] ?? newest) !== newest, 'the page shows a newer price')
}

describe('browser peers', { skip: WITHOUT_BROWSER, timeout: 600_000 }, () => {
  let browser: Browser

  before(async () => {
    browser = await openBrowser()
  })

  /** Opens a node's peer page on a phone. `script` runs before the page's own scripts. */
  async function openPeer(t: TestContext, url: string, script = ''): Promise<Page> {
    const context = await browser.newContext({ viewport: PHONE, hasTouch: true, isMobile: true })
    await context.addInitScript(script)
    defer(t, () => context.close())
    context.setDefaultTimeout(timeout)
    const page = await context.newPage()
    await page.goto(url)
    return page
  }

  it('show and announce only complete rounds, also with a signer down', async (t) => {
    const database = await createTestDatabase(t)
    const env = { ...ENV, GP_FETCHPRICEINTERVAL: '8', GP_QUIETPERIOD: '4' }
    const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 3, env })
    const lowSource = await network.addPriceServer()
    for (const source of [network.coinbase, lowSource]) source.setPrice('ETH-USD', '3000.5')
    await network.startBootstrap()
    const low = await network.startNode('node1', { GP_PRICEURL: lowSource.url })
    const [node2, node3] = await network.startNodes('node2', 'node3')
    const page = await openPeer(t, `${node2?.httpUrl}/peer`)
    await page.getByText('✓ Signed by').waitFor()
    await page.evaluate(RECORD_SHOWN_PRICES)

    // The next round's first proposal is below the median. The others follow once the page has stored it.
    const hasLowProposal = until(() => page.evaluate<boolean>(HAS_LOW_PROPOSAL), 'the page has the first proposal')
    lowSource.setPrice('ETH-USD', '3000.1')
    network.coinbase.always((exchange) => void hasLowProposal.then(() => responders.ok()(exchange)))
    await hasLowProposal
    await nextPrice(page)
    assert.doesNotMatch(await page.evaluate<string>('window.shownPrices'), /3,000\.1/)

    network.coinbase.always(responders.ok())
    await Promise.all([low.stop(), node3?.stop()])
    network.coinbase.setPrice('ETH-USD', '3000.7')
    await page.locator('#announcer', { hasText: '3,000.7' }).waitFor({ state: 'attached' })
    // The history reaches a round only after it has become too old for a check mark.
    await page.getByText('✓ Signed by').waitFor()
  })

  it('show the number of signatures that the database has, although they have missed one', async (t) => {
    const database = await createTestDatabase(t)
    // With a quorum of 1, a row can be written before its second signature arrives.
    const env = { ...ENV, GP_MINIMUMSIGNERCOUNT: '2' }
    const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 2, env })
    network.coinbase.setPrice('ETH-USD', '3021.455')
    await network.startBootstrap()
    const [node] = await network.startNodes('node1', 'node2')
    const page = await openPeer(t, `${node?.httpUrl}/peer`)
    await page.getByText('Signed by 2 of 2').waitFor()
    network.coinbase.always(responders.status(503))

    await page.goto(`${node?.httpUrl}/livez`)
    await page.evaluate(KEEP_ONLY_FIRST_SIGNATURES)
    // While a round is open, the page would also get its signatures with the nodes' pending statements.
    await page.clock.setSystemTime(Date.now() + 60_000)
    await page.goto(`${node?.httpUrl}/peer`)
    await page.getByText('Signed by 2 of 2').waitFor()
  })

  it('receive prices while some nodes are stopped, and still show them when offline', async (t) => {
    const database = await createTestDatabase(t)
    const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 2, env: ENV })
    network.coinbase.setPrice('ETH-USD', '3021.455')
    const bootstrap = await network.startBootstrap()
    const [node1, node2] = await network.startNodes('node1', 'node2')
    assert.ok(node1 && node2)

    const first = await openPeer(t, `${node1.httpUrl}/peer`)
    await first.getByText('✓ Signed by').waitFor()
    await first.locator('#announcer', { hasText: 'ETH-USD' }).waitFor({ state: 'attached' })
    await nextPrice(first)
    const { pin } = (await (await fetch(`${node2.httpUrl}/v1/network`)).json()) as { readonly pin: string }
    // The table shows only the newest rounds, so no new rounds may be added until the second page has caught up.
    network.coinbase.always(responders.status(503))
    const second = await openPeer(t, `${node2.httpUrl}/peer#${pin}`, `${AS_OVER_HTTP}; ${AS_IN_LOCKDOWN}`)

    await t.test('fetch the prices that they missed', async () => {
      await until(() => showSameRounds(first, second), 'both pages show the same rounds')
    })
    network.coinbase.always(responders.ok())

    await t.test("don't say that there is no price before a node has had time to send one", async () => {
      const context = await browser.newContext()
      defer(t, () => context.close())
      context.setDefaultTimeout(timeout)
      // With its connections unanswered and its timers stopped, the page stays in the state in which it starts.
      await context.routeWebSocket(/./, () => undefined)
      await context.clock.install({ time: Date.now() - timeout })
      await context.clock.pauseAt(Date.now())
      const page = await context.newPage()
      await page.goto(`${node1.httpUrl}/peer`)
      await page.locator('#trust').waitFor()
      assert.equal(await page.locator('#amount').innerText(), 'Loading…')

      await until(async () => {
        await context.clock.fastForward(60_000)
        return (await page.locator('#amount').innerText()) === 'No price yet'
      }, 'the page gives up')
      await page.close()
    })

    await t.test('show which signers they trust, and fit on a phone screen', async () => {
      await first.locator('#trust[data-from=node]').waitFor()
      await first.goto(`${node1.httpUrl}/peer#${pin}`)
      for (const page of [first, second]) await page.locator('#trust[data-from=link]').waitFor()
      assert.deepEqual([await findAccessibilityProblems(first), await measureOverflow(first)], [[], 0])
      await second.close()
    })

    await t.test('show the same prices as the dashboard', async (step) => {
      const { page } = await watchDashboard(step, { browser, options: { url: node2.httpUrl ?? '' } })
      // On a busy machine, the newest price can be replaced before it has been verified.
      await page.locator('#rounds tr[data-state=valid]').first().waitFor()
      await nextPrice(page)
      assert.equal(await page.locator('#rounds tr[data-state=invalid]').count(), 0)
    })

    await t.test('do not trust a node whose network does not match the fingerprint in the link', async () => {
      const page = await openPeer(t, `${node1.httpUrl}/peer#0x${'12'.repeat(32)}`)
      await page.locator('#pin-problem', { hasText: '0x1212' }).waitFor()
      assert.deepEqual(await readRoundTimes(page), [])
      await page.close()
    })

    await t.test('keep receiving prices through other nodes', async () => {
      await node1.stop()
      await nextPrice(first)
      await nextPrice(first)
      // The page loads from the browser's cache, and connects to the nodes that it remembers.
      await first.reload()
      await first.getByText(/^Connected to /).waitFor()
      await nextPrice(first)
    })

    await t.test('open the page when no node is reachable', async () => {
      await Promise.all([node2.stop(), bootstrap.stop()])
      const times = await readRoundTimes(first)
      await first.reload()
      await first.locator('#newest[data-state=lost]').waitFor()
      assert.deepEqual(await readRoundTimes(first), times)
      assert.deepEqual(await findAccessibilityProblems(first), [])
    })

    await t.test("don't announce an old price to screen readers", async () => {
      await first.reload()
      await first.locator('#newest[data-state=lost]').waitFor()
      assert.equal(await first.locator('#announcer').textContent(), '')
    })
  })
})
