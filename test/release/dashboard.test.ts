import assert from 'node:assert/strict'
import { type TestContext, before, describe, it } from 'node:test'
import type { Browser } from 'playwright-core'
import type { Address } from '../../src/protocol/address.ts'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import {
  DESKTOP,
  type OpenedDashboard,
  PHONE,
  findAccessibilityProblems,
  waitUntilAllChecked,
  checkTabStops,
  getLayoutShifts,
  openDashboard,
  measureOverflow,
  takeScreenshot,
} from '../helpers/browser/dashboard-browser.ts'
import { type Member, SampleNetwork } from '../helpers/browser/sample-network.ts'

const HOSTILE = '<img src=x onerror="document.title=\'taken\'"><script>document.title="taken"</script>'

/** Disables the timer that shows the page after one second. On a busy machine, the prices would arrive later and shift the layout. */
const WITHOUT_LOADING_LIMIT = `{
  const original = setTimeout
  window.setTimeout = (run, ms, ...rest) => {
    if (ms !== 1000 || window.isLimitDropped) return original(run, ms, ...rest)
    window.isLimitDropped = true
  }
}`

describe('the dashboard of a mocked network', { skip: WITHOUT_BROWSER }, () => {
  let browser: Browser

  before(async () => {
    browser = await openBrowser()
  })

  const open = async (t: TestContext, world: SampleNetwork, context = {}): Promise<OpenedDashboard> =>
    openDashboard(t, { browser, world, context })

  /** Opens the view for operators with its link. */
  const openNetwork = async (t: TestContext, world: SampleNetwork): Promise<OpenedDashboard> => {
    const opened = await open(t, world)
    await opened.page.locator('#summary').click()
    await opened.page.locator('#network').waitFor()
    assert.match(opened.page.url(), /#network$/)
    return opened
  }

  it('shows the proposals of a round with their proofs', async (t) => {
    const { page } = await open(t, new SampleNetwork())
    await page.locator('#rounds tbody button').nth(1).click()
    const dialog = page.locator('dialog[open]')
    await dialog.locator('.verification.good').waitFor()
    assert.equal(await dialog.locator('details').count(), 5)
    const chosen = dialog.locator('details[open]')
    assert.match((await chosen.locator('summary').textContent()) ?? '', /price of the round/)
    assert.match((await chosen.locator('pre').textContent()) ?? '', /"primaryType": "Price"/)
    assert.deepEqual(await findAccessibilityProblems(page), [])
  })

  it('verifies the row that the user clicks before all other queued rows', async (t) => {
    const world = new SampleNetwork()
    const { page, hang, recover } = await open(t, world)
    await waitUntilAllChecked(page)
    const requested: string[] = []
    page.on('request', (request) => {
      const [, id] = /\/v1\/prices\/(0x\w+)$/.exec(request.url()) ?? []
      if (id !== undefined) requested.push(id)
    })
    hang()
    await page.getByRole('button', { name: 'Show older prices' }).click()
    const last = page.locator('#rounds tbody tr').nth(20)
    await last.click()
    recover()
    await page.locator('dialog[open] .verification.good').waitFor()
    const clicked = world.getRound('ETH-USD', world.newest - 20).id
    // One request was already in flight.
    assert.equal(requested.indexOf(clicked), 1)
  })

  it('detects that the newest price was changed while the page is open', async (t) => {
    const world = new SampleNetwork()
    const { page } = await open(t, world)
    await page.locator('#proof[data-check=valid]').waitFor()
    world.falsify(0)
    await page.locator('#newest[data-state=invalid]').waitFor({ timeout: 60_000 })
  })

  it('detects a node that hangs while the connection stays open', async (t) => {
    const world = new SampleNetwork({ rounds: 3 })
    const { page, hang, recover } = await open(t, world)
    await waitUntilAllChecked(page)
    hang()
    await page.locator('#newest[data-state=lost]').waitFor({ timeout: 60_000 })
    recover()
    await page.locator('#newest[data-state=current]').waitFor()
  })

  it('shows when the next price is expected instead of an empty chart', async (t) => {
    const { page } = await open(t, new SampleNetwork({ rounds: 1 }))
    await page
      .locator('#placeholder-message')
      .getByText(/ \d+ (?:min|s)\.$/)
      .waitFor()
    await page.locator('#placeholder-help').waitFor()
    assert.equal(await page.locator('#chart').isVisible(), false)
  })

  it('explains why no price can be signed, lists the rounds without a price, and hides the getting-started tips', async (t) => {
    const world = new SampleNetwork({ rounds: 5, nodes: 4 })
    world.stop(world.members.slice(2), { rounds: 3 })
    const { page } = await open(t, world)
    await page
      .locator('#placeholder-message')
      .getByText(/2 of 4 .* 0x/)
      .waitFor()
    await page.getByText('2 of 4 signers online').waitFor()
    await page.locator('#round').getByText('Waiting for signers').waitFor()
    await page.locator('#rounds').getByText('no price since').waitFor()
    assert.equal(await page.locator('#placeholder-help').isVisible(), false)
    assert.deepEqual(await findAccessibilityProblems(page), [])
    await page.locator('#rounds tbody button').first().click()
    await page.locator('dialog[open]').getByText('ETH-USD: too few signatures').waitFor()
  })

  it('says that the network is starting during the first minute', async (t) => {
    const world = new SampleNetwork({ rounds: 0, nodes: 4 })
    world.uptimeMs = 0
    for (const { peerId } of world.members.slice(2)) world.states.set(peerId, 'gone')
    const { page } = await open(t, world)
    await page.locator('#placeholder-message').getByText('starting').waitFor()
    await page.getByText('No price yet').waitFor()
    for (const id of ['placeholder-help', 'spreadsheet'])
      assert.equal(await page.locator(`#${id}`).isVisible(), false, id)
  })

  it('says that a price is too old, and why there is no newer one', async (t) => {
    const world = new SampleNetwork({ rounds: 20, nodes: 4 })
    world.stop([], { rounds: 3 })
    world.failure = 'coinbase did not respond'
    const { page } = await open(t, world)
    await page.locator('#newest[data-state=old]').waitFor()
    await page.locator('#notice').getByText(world.failure).waitFor()
    await page
      .locator('#proof')
      .getByText(/^Signed by \d of 4/)
      .waitFor()
  })

  it('updates the dialog of the round while it is open', async (t) => {
    const world = new SampleNetwork({ nodes: 4 })
    const [first, second] = world.members as [Member, Member]
    const { page } = await open(t, world)
    await page.locator('#round-details').click()
    const dialog = page.locator('dialog[open]')
    await dialog.locator('p').first().waitFor()
    const pending = world.show({ ...world.propose(first), round: world.newest + 1 })
    await dialog.getByText('1 of 4').waitFor()
    await dialog.getByText('Details from this node').waitFor()
    await dialog.locator('.round-signers button').first().focus()
    world.sign(pending, second)
    await dialog.getByText('2 of 4').waitFor()
    await dialog.locator('.round-signers button:focus').waitFor()
  })

  for (const price of ['0.00001234', '123456789.12'])
    it(`never truncates a price such as ${price}`, async (t) => {
      const { page } = await open(t, new SampleNetwork({ price, rounds: 20 }))
      for (const width of [320, 390, 1_024, 1_440]) {
        await page.setViewportSize({ width, height: 800 })
        assert.equal(await measureOverflow(page), 0, `${width} px`)
        const cut = await page.evaluate<string[]>(`[...document.querySelectorAll('#amount, td.number, #rounds td')]
          .filter((cell) => cell.scrollWidth > cell.clientWidth + 1 && cell.clientWidth > 0)
          .map((cell) => cell.textContent)`)
        assert.deepEqual(cut, [], `${width} px`)
      }
    })

  it('shows which days are signed, and that their prices can no longer change', async (t) => {
    const world = new SampleNetwork({ rounds: 400 })
    world.signDays()
    const { page } = await open(t, world)
    await page
      .locator('#signed-days')
      .getByText(/^✓ Prices before .*\d\d:\d\d cannot change$/)
      .waitFor()
    await page.locator('#signed-days').click()
    const dialog = page.locator('dialog[open]')
    await dialog
      .getByRole('button', { name: /^\d+ \w+ \d{4}: daily record signed/ })
      .first()
      .waitFor()
    assert.deepEqual(await findAccessibilityProblems(page), [])
    await page.keyboard.press('Escape')
    await page.getByLabel('all prices').check()
    await page.locator('#chart').focus()
    await page.keyboard.press('Home')
    await page.keyboard.press('Enter')
    await dialog.getByText('nobody can').waitFor()
  })

  it('does not announce the selected day again when earlier months are loaded', async (t) => {
    const { page } = await open(t, new SampleNetwork({ rounds: 3 }))
    await page.route('**/v1/prices/daily?*', async (route) => {
      const from = new URL(route.request().url()).searchParams.get('from') ?? ''
      const nextDay = new Date(Date.parse(from) + 86_400_000).toISOString().slice(0, 10)
      const prices = { open: '1', high: '1', low: '1', close: '1', closeId: null }
      const summary = { ...prices, rounds: 1, missing: 0, final: true, signed: true }
      await route.fulfill({
        json: {
          days: [
            { day: nextDay, ...summary },
            { day: from, ...summary },
          ],
        },
      })
    })
    await page.locator('#past').click()
    const heading = await page.locator('.day h3').elementHandle()
    await page.getByRole('button', { name: 'Show earlier months' }).click()
    await page.locator('.months section').nth(1).waitFor()
    assert.equal(await heading?.evaluate(({ isConnected }) => isConnected), true)
  })

  it('reports a signed day that contains an invalid price', async (t) => {
    const world = new SampleNetwork({ rounds: 400 })
    world.signDays()
    const signed = world.table.storedDays[0]?.rounds.findLast(({ ids }) => ids.length > 0) ?? assert.fail()
    world.falsify(world.newest - signed.round)
    const { page } = await open(t, world)
    await page
      .locator('#signed-days')
      .getByText(/contains an invalid price$/)
      .click()
    await page.locator('dialog[open] .verification.bad').waitFor()
  })

  it('shows the latest price of each exchange, or why there is none', async (t) => {
    const { page } = await open(t, new SampleNetwork({ rounds: 3 }))
    await page.locator('#sources tr', { hasText: 'kraken' }).getByText('3,021.4').waitFor()
    await page.locator('#sources tr', { hasText: 'coinbase' }).getByText('unreachable').waitFor()
  })

  it('explains why a signer has not signed', async (t) => {
    const world = new SampleNetwork({ nodes: 4 })
    world.signVersion(['oslo', 'lima', 'Wertpapierverwahrung Nord AG', 'quito'])
    const [, lima] = world.members as [Member, Member]
    world.stop([lima], { rounds: 4 })
    const { page } = await open(t, world, { viewport: PHONE })
    const signer = page.locator('#signers tr', { hasText: 'lima' })
    await signer.getByText('offline').waitFor()
    await signer.click()
    const dialog = page.locator('dialog[open]')
    await dialog
      .getByText(/lima\W+did not respond/)
      .first()
      .waitFor()
    await dialog
      .getByText(/too few signatures.*lima/)
      .first()
      .waitFor()
    assert.deepEqual(await findAccessibilityProblems(page), [])
  })

  it('shows the network while the database is down, and the prices when it is back', async (t) => {
    const world = new SampleNetwork({ rounds: 3 })
    world.table.isDown = true
    const { page, problems } = await open(t, world)
    await page.locator('#notice').getByText('database').waitFor()
    await page.getByText('6 of 6 signers online').waitFor()
    world.stopDatabase({ rounds: 3 })
    await page.locator('#proof').getByText('not in the database').click()
    await page.locator('dialog[open] .verification.good').waitFor()
    assert.equal(await page.getByText('Save receipt').count(), 0)
    assert.deepEqual(await findAccessibilityProblems(page), [])
    await page.keyboard.press('Escape')
    world.startDatabase()
    await page.locator('#proof[data-check=valid]').waitFor()
    assert.deepEqual(
      problems.splice(0).filter((problem) => !problem.includes('503')),
      [],
    )
  })

  it('shows operators the state and connection of each node', async (t) => {
    const world = new SampleNetwork()
    const [, relayed, indirect, apart] = world.members as [Member, Member, Member, Member]
    world.connections.set(relayed.peerId, 'relayed').set(indirect.peerId, 'indirect').set(apart.peerId, 'none')
    const { page } = await openNetwork(t, world)
    await page.locator('#nodes-section').getByText('5 of 6 signers online').waitFor()
    assert.equal(await page.locator('.link.relayed').count(), 1)
    assert.equal(await page.locator('.node.indirect').count(), 1)
    await page.locator('.node.bootstrap.connected').getByText('bootstrap', { exact: true }).waitFor()
    const line = page.locator('#nodes tr[data-state=unconnected]')
    await line.locator('button').focus()
    await page.locator('#network-hint').getByText('not connected').waitFor()
    await page.keyboard.press('Enter')
    const dialog = page.locator('dialog[open]')
    await dialog.locator('tbody tr').nth(5).waitFor()
    await page.keyboard.press('Escape')
    world.setState(relayed, 'gone')
    await page.locator('.node.gone').getByText('offline', { exact: true }).waitFor()
    await page.locator('#nodes tr[data-state=gone]').waitFor()
    await page.getByText('5 of 6 signers online').waitFor({ state: 'detached' })
    assert.deepEqual(await findAccessibilityProblems(page), [])
    await takeScreenshot(page, 'network')
  })

  it('keeps the connections of a node highlighted while the diagram changes', async (t) => {
    const world = new SampleNetwork({ rounds: 3 })
    const [, pointed, other] = world.members as [Member, Member, Member]
    const { page } = await openNetwork(t, world)
    await page.mouse.move(0, 0)
    const button = page.locator(`#nodes [data-key="${pointed.address}"] button`)
    await button.focus()
    const links = await page.locator(`.link[data-key*="${pointed.address}"]`).count()
    world.setState(other, 'gone')
    await page.locator('.node.gone').waitFor()
    assert.ok(links > 0)
    assert.equal(await page.locator('.has-highlight .link.highlighted').count(), links)
    assert.equal(await page.locator('.has-highlight .node.highlighted').count(), links + 1)
    await button.blur()
    assert.equal(await page.locator('.has-highlight, .highlighted').count(), 0)
  })

  it('shows operators why the node is not ready, and lists individual statements', async (t) => {
    const world = new SampleNetwork({ rounds: 3 })
    const [first, second] = world.members as [Member, Member]
    const { page } = await openNetwork(t, world)
    const messages = ['The disk is full.', 'No price for 22 min.']
    world.setHealth(...messages)
    for (const reason of messages) await page.getByText(reason).waitFor()
    await page.locator('#summary').getByText('This node needs attention').waitFor()
    const pending = world.propose(first)
    const line = page.locator(`#statements tr[data-key="${pending.id}"]`)
    await line.getByText('needs 2 more signatures').waitFor()
    await line.locator('button').click()
    await page.locator('dialog[open]').getByText('Needed for a quorum').waitFor()
    await page.keyboard.press('Escape')
    world.commit(world.sign(pending, second))
    await line.getByText("below today's quorum").waitFor()
    await page.getByRole('link', { name: 'Price', exact: true }).click()
    await page.locator('#price').waitFor()
  })

  it('shows only the network on a bootstrap node', async (t) => {
    const world = new SampleNetwork({ role: 'bootstrap' })
    const { page } = await open(t, world)
    await page.locator('.node.bootstrap').getByText('this node, bootstrap', { exact: true }).waitFor()
    assert.equal(await page.locator('.node.here').count(), 6)
    for (const id of ['price', 'statements', 'use']) assert.equal(await page.locator(`#${id}`).isVisible(), false, id)
  })

  it('escapes untrusted text', async (t) => {
    const world = new SampleNetwork({ rounds: 3 })
    const [first, second] = world.members as [Member, Member]
    world.falsify(0, { source: HOSTILE, proposer: HOSTILE as Address })
    const source = { name: HOSTILE, pair: 'ETH-USD', price: HOSTILE, time: HOSTILE, problem: HOSTILE }
    world.described = { sources: [source] }
    const { page } = await open(t, world)
    await page.locator('#sources').getByText(HOSTILE).first().waitFor()
    await page.locator('#summary').click()
    world.emit({ kind: 'node', data: { ...world.getNode(second), agent: HOSTILE, signer: HOSTILE } })
    world.show({ ...world.propose(first), pair: HOSTILE, price: HOSTILE, phase: HOSTILE as 'quorum' })
    world.setHealth(HOSTILE)
    await page.locator('#health').getByText(HOSTILE).waitFor()
    await page.locator('#statements').getByText(HOSTILE).first().waitFor()
    await page.locator('#statements tr[data-state=invalid] button').click()
    await page.locator('dialog[open] .verification.bad').waitFor()
    assert.equal(await page.locator('img:not(.brand > img)').count(), 0)
    assert.notEqual(await page.title(), 'taken')
  })

  it('shows signer names as plain text, and verifies prices against a pinned network version', async (t) => {
    const world = new SampleNetwork({ rounds: 20 })
    const names = ['lagos', 'שלום', HOSTILE.slice(0, 40), '=1+1', 'a name of forty characters that is long!']
    world.signVersion(names)
    const { page } = await openNetwork(t, world)
    for (const name of names) await page.locator('#nodes').getByText(name).waitFor()
    await page.locator('#pin').getByText('Pin this fingerprint').click()
    await page.locator('#pin').getByText('Your fingerprint: 0x').waitFor()
    await page.getByRole('link', { name: 'Price', exact: true }).click()
    await page.locator('#signers').getByText('lagos').waitFor()
    await waitUntilAllChecked(page)
    assert.equal(
      await page.locator('#rounds tr[data-state=valid]').count(),
      await page.locator('#rounds tbody tr').count(),
    )
    await page.locator('#proof').click()
    await page.locator('dialog[open]').getByText('that you pinned').waitFor()
    assert.equal(await page.locator('img:not(.brand > img)').count(), 0)

    await page.goto(`${new URL('/', page.url()).href}?pin=0x${'12'.repeat(32)}`)
    await page.locator('#proof[data-check=unchecked]').waitFor()
  })

  it('verifies a price against the network version that was in effect in its round', async (t) => {
    const world = new SampleNetwork()
    world.signVersion([])
    world.minimum = 6
    const { page } = await open(t, world)
    await waitUntilAllChecked(page)
    assert.equal(await page.locator('#rounds tr[data-state=invalid]').count(), 0)
  })

  it('zooms into the chart on drag, and opens a price on click', async (t) => {
    const { page } = await open(t, new SampleNetwork())
    const chart = page.locator('#chart')
    await chart.hover({ position: { x: 100, y: 100 } })
    await page
      .locator('#readout')
      .getByText(/\d\d:\d\d:\d\d UTC\S*: [\d,.]+$/)
      .waitFor()
    await page.mouse.down()
    await chart.hover({ position: { x: 260, y: 100 } })
    await page.mouse.up()
    const reset = page.getByRole('button', { name: 'Reset zoom' })
    assert.equal(await page.locator('dialog[open]').count(), 0)
    await reset.click()
    await reset.waitFor({ state: 'hidden' })
    await chart.click({ position: { x: 100, y: 100 } })
    await page.locator('dialog[open] .verification.good').waitFor()
  })

  it('switches to another pair', async (t) => {
    const { page } = await open(t, new SampleNetwork({ pairs: ['ETH-USD', 'BTC-USD'], rounds: 20 }))
    await page.locator('#proof[data-check=valid]').waitFor()
    await page.getByLabel('Pair').selectOption('BTC-USD')
    await page.locator('#amount').getByText(/^9\d,/).waitFor()
    await page.locator('#rounds tbody tr').first().getByText(/^9\d,/).waitFor()
    assert.equal(new URL(page.url()).search, '?pair=BTC-USD')
    await page.goBack()
    await page.locator('#amount').getByText(/^3,/).waitFor()
    await page.goForward()
    await page.reload()
    await page.locator('#amount').getByText(/^9\d,/).waitFor()
    assert.equal(await page.getByLabel('Pair').inputValue(), 'BTC-USD')
  })

  it('includes the date and the whole chart when printed', async (t) => {
    const { page } = await open(t, new SampleNetwork({ rounds: 20 }))
    await waitUntilAllChecked(page)
    await page.evaluate(`addEventListener('beforeprint', () => {
      const chart = document.querySelector('#chart')
      const right = Math.max(...Array.from(chart.querySelectorAll('text'), (text) => text.getBoundingClientRect().right))
      window.printed = { text: document.querySelector('#printed').textContent, width: chart.clientWidth, right: right - chart.getBoundingClientRect().left }
    })`)
    await page.pdf()
    const { text, width, right } = await page.evaluate<{ text: string; width: number; right: number }>('window.printed')
    assert.match(text, /^\d+ \w+ \d{4} at \d\d:\d\d:\d\d UTC/)
    assert.ok(right <= width && width < 720, `${right} of ${width} px`)
  })

  for (const colorScheme of ['light', 'dark'] as const)
    it(`is accessible in the ${colorScheme} color scheme, and respects reduced motion`, async (t) => {
      const { page } = await open(t, createBusyNetwork(), { colorScheme, reducedMotion: 'reduce' })
      await waitUntilAllChecked(page)
      assert.equal(await page.evaluate('document.getAnimations().length'), 0)
      assert.deepEqual(await findAccessibilityProblems(page), [])
      t.diagnostic(await takeScreenshot(page, `mocked-${colorScheme}`))
      await page.setViewportSize(PHONE)
      assert.deepEqual(await findAccessibilityProblems(page), [])
      t.diagnostic(await takeScreenshot(page, `mocked-phone-${colorScheme}`))
    })

  it('can be operated with the keyboard alone', async (t) => {
    const { page } = await open(t, createBusyNetwork())
    await waitUntilAllChecked(page)
    await checkTabStops(page)

    await page.locator('#chart').focus()
    await page.keyboard.press('ArrowLeft')
    const newest = await page.locator('#announcer').textContent()
    await page.keyboard.press('ArrowLeft')
    assert.notEqual(await page.locator('#announcer').textContent(), newest)
    const read = await page.locator('#readout').textContent()
    await page.keyboard.press('+')
    await page.locator('#zoom-reset').waitFor()
    await page.locator('#chart .crosshair').waitFor()
    assert.equal(await page.locator('#readout').textContent(), read, 'zooming loses nothing of what is read')
    await page.keyboard.press('Escape')
    await page.locator('#zoom-reset').waitFor({ state: 'hidden' })
    await page.keyboard.press('Enter')
    await page.locator('dialog[open] .verification.good').waitFor()
    await page.keyboard.press('Escape')
    await page.locator('#chart:focus').waitFor()
    await page.locator('#summary').focus()
    await page.keyboard.press('Enter')
    await page.locator('#network').waitFor()
    await checkTabStops(page)
  })

  it('draws no focus outline around the page when a dialog closes after its row has left the table', async (t) => {
    const world = new SampleNetwork()
    const { page } = await open(t, world)
    const last = page.locator('#rounds tbody tr').last()
    const opened = page.locator(`#rounds [data-key="${await last.getAttribute('data-key')}"]`)
    await opened.click()
    await page.locator('dialog[open] .verification.good').waitFor()
    world.commitNext('3123.455')
    await opened.waitFor({ state: 'detached' })
    await page.keyboard.press('Escape')
    await page.locator('dialog[open]').waitFor({ state: 'hidden' })
    // The browser fires the dialog's `close` event only after it has hidden the dialog.
    await page.locator('#price:focus').waitFor()
    assert.equal(await page.locator('#price').evaluate((main) => getComputedStyle(main).outlineStyle), 'none')
  })

  it('fits on one screen', async (t) => {
    const { page } = await open(t, createBusyNetwork())
    await waitUntilAllChecked(page)
    for (const viewport of [DESKTOP, { width: 1_920, height: 1_080 }, { width: 3_840, height: 2_160 }]) {
      await page.setViewportSize(viewport)
      const height = await page.evaluate<number>('document.documentElement.scrollHeight')
      assert.equal(height, viewport.height, `${viewport.width} px`)
    }
  })

  it('needs no horizontal scrolling at any viewport width', async (t) => {
    const { page } = await open(t, createBusyNetwork())
    await waitUntilAllChecked(page)
    for (const hash of ['#price', '#network']) {
      await page.goto(new URL(hash, page.url()).href)
      for (const width of [360, 390, 768, 1_024, 1_280, 1_600]) {
        await page.setViewportSize({ width, height: 800 })
        assert.equal(await measureOverflow(page), 0, `${hash} at ${width} px`)
      }
    }
  })

  for (const [name, viewport] of Object.entries({ desktop: DESKTOP, phone: PHONE }))
    it(`shows the status of 30 signers next to long names: ${name}`, async (t) => {
      const world = new SampleNetwork({ nodes: 30, rounds: 1 })
      world.signVersion(world.members.map((_, at) => (at % 2 === 0 ? 'x'.repeat(40) : 'ש'.repeat(40))))
      const { page } = await open(t, world, { viewport })
      const isInView = async (selector: string): Promise<boolean> =>
        page
          .locator(selector)
          .evaluateAll(
            (cells, width) => cells.length > 0 && cells.every((cell) => cell.getBoundingClientRect().right <= width),
            viewport.width,
          )
      assert.ok(await isInView('#signers td.state'))
      await page.evaluate('scrollTo(0, document.documentElement.scrollHeight)')
      await page.locator('#summary').click()
      await page.locator('#nodes tbody tr').nth(29).waitFor()
      assert.ok(await isInView('#nodes td.state'))
      assert.equal(await page.evaluate('scrollY'), 0)
    })

  for (const signerCount of [1, 4, 31])
    it(`fits the mesh and the network page of ${signerCount} signers with long names on a phone`, async (t) => {
      const world = new SampleNetwork({ nodes: signerCount, rounds: 3 })
      world.minimum = Math.min(3, signerCount)
      world.signVersion(world.members.map((_, index) => `${index} Wertpapierverwahrung`))
      const { page } = await open(t, world, { viewport: PHONE })
      const findCutOff = (selector: string) =>
        page
          .locator(selector)
          .evaluateAll(
            (elements, width) =>
              elements
                .filter(
                  (element) =>
                    element.getBoundingClientRect().left < 0 || element.getBoundingClientRect().right > width,
                )
                .map((element) => element.textContent),
            PHONE.width,
          )
      await page.locator('#round[data-phase=written]').waitFor()
      assert.equal(await page.getByRole('group', { name: 'Signers' }).getByRole('button').count(), signerCount)
      assert.deepEqual(await findCutOff('#mesh text, #round-steps span'), [])
      assert.deepEqual(await findAccessibilityProblems(page), [])

      await page.getByRole('link', { name: 'Network', exact: true }).click()
      const oldestRound = page.locator('#statements > li').nth(2)
      await oldestRound.getByRole('button', { expanded: false }).click()
      await oldestRound.locator('tr[data-state=valid]').first().waitFor()
      assert.deepEqual(await findCutOff('#network :is(th, td)'), [])
    })

  for (const [name, viewport] of Object.entries({ desktop: DESKTOP, phone: PHONE }))
    it(`has no unexpected layout shifts: ${name}`, async (t) => {
      const world = new SampleNetwork({ network: 'local-simulated' })
      const { page } = await openDashboard(t, { browser, world, context: { viewport }, script: WITHOUT_LOADING_LIMIT })
      assert.equal(await page.evaluate('window.isLimitDropped'), true)
      await waitUntilAllChecked(page)
      const [first, second] = world.members as [Member, Member]
      world.propose(first)
      world.setState(second, 'gone')
      await page.getByText('5 of 6 signers online').waitFor()
      world.commitNext('3123.455')
      await page.locator('#amount').getByText('3,123.46').waitFor()
      await waitUntilAllChecked(page)
      const shifts = await getLayoutShifts(page)
      const total = shifts.reduce((sum, { value }) => sum + value, 0)
      assert.ok(total < 0.02, JSON.stringify(shifts, null, 2))
    })

  it('remembers the selected color scheme', async (t) => {
    const { page } = await open(t, new SampleNetwork({ rounds: 3 }), { colorScheme: 'light' })
    const getBackgroundColor = async (): Promise<string> =>
      page.evaluate('getComputedStyle(document.documentElement).backgroundColor')
    const light = await getBackgroundColor()
    await page.getByRole('button', { name: 'Dark theme', pressed: false }).click()
    assert.notEqual(await getBackgroundColor(), light)
    await page.reload()
    await page.getByRole('button', { name: 'Dark theme', pressed: true }).waitFor()
    assert.notEqual(await getBackgroundColor(), light)
  })
})

/** Every kind of element that the page can show at the same time. */
function createBusyNetwork(): SampleNetwork {
  const world = new SampleNetwork({ network: 'local-simulated', pairs: ['ETH-USD', 'BTC-USD'] })
  const [first, second, third, fourth, fifth, sixth] = world.members as [Member, Member, Member, Member, Member, Member]
  const pending = world.propose(second)
  for (const signer of [first, third, fifth]) world.sign(pending, signer)
  world.refuse(world.propose(third), fourth)
  world.states.set(fourth.peerId, 'behind')
  world.states.set(sixth.peerId, 'gone')
  world.falsify(3)
  return world
}
