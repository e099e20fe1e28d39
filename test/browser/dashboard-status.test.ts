import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { formatApiTime } from '../../src/api/formats/price-json.ts'
import { toChecksumAddress } from '../../src/protocol/address.ts'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import {
  PHONE,
  measureOverflow,
  openDashboard,
  takeScreenshot,
  waitUntilAllChecked,
} from '../helpers/browser/dashboard-browser.ts'
import { moveClockEarlyIntoRound } from '../helpers/browser/round-clock.ts'
import { SampleNetwork } from '../helpers/browser/sample-network.ts'
import { findNavigation } from '../helpers/browser/site.ts'
import { INTERVAL_MS } from '../helpers/protocol/statements.ts'

const OVERDUE = { code: 'overdue', pairs: ['ETH-USD'], sentence: 'ETH-USD is overdue.' } as const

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

  it('names the time of a signed change, and keeps the old signers with the old quorum until the node reports both', async (t) => {
    const script = moveClockEarlyIntoRound(t)
    const world = new SampleNetwork({ nodes: 5, rounds: 3 })
    const signers = world.members.map(({ address }, index) => (index < 4 ? address : `${address}@${world.newest}-`))
    const startTime = formatApiTime(world.newest * INTERVAL_MS)
    // The node describes its network just before the change begins, and the page shows it afterwards.
    const sentTime = formatApiTime(world.newest * INTERVAL_MS - 1)
    const nodes = world.members.map((member) => Object.assign(world.getNode(member), { sentTime }))
    const applicant = toChecksumAddress(world.members[4]?.address ?? assert.fail())
    const message = `The network changes at ${startTime}, to add ${applicant}. Signed by ${signers[0]} "oslo".`
    world.described = {
      signers,
      nodes,
      clockOffsetMs: Date.now() - Date.parse(sentTime) + 5_000,
      waitingChanges: [message, 'A change to the network is waiting.'],
    }
    const { page } = await openDashboard(t, {
      browser: await openBrowser(),
      world,
      script,
      context: { viewport: PHONE },
    })
    assert.match(
      await page.locator('#waiting-changes').innerText(),
      new RegExp(`at [^T]*\\d:\\d\\d.*, to add ${applicant}. Signed by .oslo`),
    )
    assert.match(await page.locator('#waiting-changes').innerText(), /\nA change/)
    await takeScreenshot(page, 'waiting-changes')
    assert.equal(await measureOverflow(page), 0)
    assert.match(await page.locator('#round-steps').innerText(), /5 of 5/)
    await takeScreenshot(page, 'signed-change')
    await page.locator('#summary').click()
    assert.match(await page.locator('#settings').innerText(), /3 of 4 signers/)
  })

  it('calls no round missing while it has no connection', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 6 })
    const { page, hang, breakStream } = await openDashboard(t, { browser: await openBrowser(), world })
    await waitUntilAllChecked(page)
    hang()
    breakStream()
    await page.locator('#summary', { hasText: 'No connection' }).waitFor()
    await page.evaluate(`{ const { now } = Date; Date.now = () => now() + ${12 * INTERVAL_MS} }`)
    await page.locator('#age', { hasText: '2 h' }).waitFor()
    assert.doesNotMatch(await page.locator('body').innerText(), /no (new )?price/i)
  })

  it('blames the database instead of saying that prices have stopped', async (t) => {
    const script = moveClockEarlyIntoRound(t)
    const world = new SampleNetwork({ nodes: 4, rounds: 6 })
    world.stopDatabase({ rounds: 3 })
    world.problems = [OVERDUE]
    const { page } = await openDashboard(t, { browser: await openBrowser(), world, script })
    await page.locator('#proof[data-check=valid]').waitFor()
    assert.match(await page.locator('#summary').innerText(), /^Database/)
    await takeScreenshot(page, 'database-down')
  })

  it("doesn't repeat the node's report of overdue prices beside a new price", async (t) => {
    const script = moveClockEarlyIntoRound(t)
    const world = new SampleNetwork({ nodes: 4, rounds: 6 })
    world.stop([], { rounds: 1 })
    world.problems = [OVERDUE]
    const { page } = await openDashboard(t, { browser: await openBrowser(), world, script })
    await page.locator('#summary', { hasText: 'stopped' }).waitFor()
    const proposal = world.propose(world.members[0] ?? assert.fail())
    for (const member of world.members.slice(1)) world.sign(proposal, member)
    world.commit(proposal)
    await page.locator('#newest[data-state=current]').waitFor()
    assert.doesNotMatch(await page.locator('body').innerText(), /stopped|overdue/)
  })

  it('counts the connections of a bootstrap node before the network starts', async (t) => {
    const world = new SampleNetwork({ nodes: 5, rounds: 0, role: 'bootstrap' })
    const links = world.members.map(({ peerId }) => ({ from: world.bootstrapPeer, to: peerId }))
    world.described = { constants: null, pin: null, client: null, nodes: [], links }
    const { page } = await openDashboard(t, { browser: await openBrowser(), world })
    await page.locator('#summary', { hasText: '5 nodes connected' }).waitFor()
    assert.doesNotMatch(await page.locator('#network').innerText(), /0 of 0|No nodes/)
    await takeScreenshot(page, 'bootstrap-before-start')
  })

  it('does not call a bootstrap node healthy while its peers belong to another network', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 0 })
    world.described = {
      role: 'bootstrap',
      self: null,
      nodes: [],
      requests: ['Restart this node with GP_NETWORK=acme.'],
    }
    const { page } = await openDashboard(t, { browser: await openBrowser(), world })
    await page.locator('#health .warn', { hasText: 'GP_NETWORK=acme' }).waitFor()
    assert.doesNotMatch(await page.locator('#health').innerText(), /healthy/)
    await takeScreenshot(page, 'bootstrap-other-network')
  })

  it('counts nodes instead of signers on a bootstrap node without a list', async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 0, role: 'bootstrap' })
    world.described = { constants: null, pin: null, client: null }
    const { page } = await openDashboard(t, { browser: await openBrowser(), world })
    await page.locator('#summary', { hasText: '4 of 4 nodes online' }).waitFor()
    assert.doesNotMatch(await page.locator('#network').innerText(), /signer/i)
  })

  it("doesn't call a signer offline on a bootstrap node, which only knows its own connections", async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 0, role: 'bootstrap' })
    world.stop(world.members.slice(0, 1), { rounds: 0 })
    const { page } = await openDashboard(t, { browser: await openBrowser(), world })
    await page.locator('#nodes').getByText('not connected to this node').waitFor()
    assert.doesNotMatch((await page.locator('#network').textContent()) ?? '', /offline/)
    await takeScreenshot(page, 'bootstrap-not-connected')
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
