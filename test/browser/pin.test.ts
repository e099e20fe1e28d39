import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import type { Page } from 'playwright-core'
import { createReceipt } from '../../src/addons/receipts/write-file.ts'
import type { SignedVersion } from '../../src/protocol/members/version-chain.ts'
import { toSignedVersionJson } from '../../src/protocol/members/version-json.ts'
import { toStatusSettings } from '../../src/protocol/network.ts'
import { parseReportedSigners } from '../../src/protocol/signer-set.ts'
import { computeSettingsDigest } from '../../src/protocol/typed-data.ts'
import { firstVersion, nextVersion } from '../helpers/agreements/members/version-chains.ts'
import { checkFiles } from '../helpers/browser/check-page.ts'
import { WITHOUT_BROWSER } from '../helpers/browser/chromium.ts'
import {
  DESKTOP,
  PHONE,
  findAccessibilityProblems,
  measureOverflow,
  takeScreenshot,
  waitUntilAllChecked,
} from '../helpers/browser/dashboard-browser.ts'
import { SampleNetwork } from '../helpers/browser/sample-network.ts'
import { findNavigation, openSite } from '../helpers/browser/site.ts'
import { runCli } from '../helpers/cli/run-cli.ts'
import { attest, statement, testSigner } from '../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'

const WRONG_PIN = `0x${'12'.repeat(32)}`

/** Returns a network with four members, and its fingerprint. */
function createMemberNetwork(): { world: SampleNetwork; pin: string } {
  const world = new SampleNetwork({ nodes: 4, rounds: 8 })
  world.signVersion(['lagos', 'oslo', 'pune', 'lima'])
  return { world, pin: reportNewestVersion(world) }
}

function reportNewestVersion(world: SampleNetwork): string {
  const pin = world.chain.at(-1)?.id ?? assert.fail()
  world.described = { pin, client: { pin } }
  return pin
}

/** Adds a fifth member, and returns the new fingerprint. */
function addMember(world: SampleNetwork): string {
  const [first] = world.chain as [SignedVersion]
  const members = [...first.version.members, { signer: testSigner(9).address, name: 'quito' }]
  world.chain = [first, nextVersion(first, { members, firstRound: world.newest + 5 }, world.members)]
  return reportNewestVersion(world)
}

function createStaticNetwork(): { world: SampleNetwork; pin: string } {
  const world = new SampleNetwork({ nodes: 4, rounds: 8 })
  const { network, constants, signers } = world.describe()
  assert.ok(constants && signers)
  const settings = { ...constants, network, maxDeviation: 12_500_000n, signers: parseReportedSigners(signers) }
  const pin = computeSettingsDigest(toStatusSettings(settings))
  world.described = { pin, client: { network, signers, minimum: 3, intervalMs: constants.intervalMs } }
  return { world, pin }
}

function createGenuineReceipt({ members, chain }: SampleNetwork): string {
  const signed = attest(statement({ proposer: members[0]?.address ?? assert.fail() }), ...members)
  return createReceipt(signed, { disputed: false, versions: chain.map(toSignedVersionJson) })
}

async function follow(page: Page, name: string): Promise<void> {
  await findNavigation(page).getByRole('link', { name }).click()
  await findNavigation(page).locator('[aria-current=page]', { hasText: name }).waitFor()
  // The page's buttons do nothing until its script has run.
  await page.waitForLoadState('domcontentloaded')
}

function waitForTrust(page: Page, state: string): Promise<void> {
  return page.locator(`#signer-trust[data-state=${state}]`).waitFor()
}

async function assertOneBanner(page: Page): Promise<void> {
  await waitForTrust(page, 'unconfirmed')
  const banners = await page.locator('.problem:visible').allInnerTexts()
  assert.equal(banners.length, 1, page.url())
  assert.match(banners.join(), /match(es)? the fingerprint/)
}

async function assertPrices(page: Page, state: 'valid' | 'unchecked'): Promise<void> {
  await page.locator(`#proof[data-check=${state}]`).waitFor()
  await waitUntilAllChecked(page)
  assert.equal(await page.locator(`#rounds tbody tr:not([data-state=${state}])`).count(), 0)
  if (state === 'unchecked') assert.doesNotMatch(await page.locator('#price').innerText(), /✓|✕|verified|invalid/i)
}

async function readSnippets(page: Page): Promise<string> {
  await page.getByRole('button', { name: 'Use this price' }).click()
  await page.locator('dialog[open] .usage-panel').waitFor()
  const text = await page.locator('dialog[open]').textContent()
  await page.keyboard.press('Escape')
  return text ?? ''
}

async function valueSample(page: Page): Promise<string | null> {
  await page.getByRole('button', { name: 'Try a sample' }).click()
  await page.getByRole('button', { name: 'Confirm and value' }).click()
  return page.locator('#result:is([data-state=good], [data-state=bad])').getAttribute('data-state')
}

describe("a reader's fingerprint", { skip: WITHOUT_BROWSER }, () => {
  it('counts if it is appended to an address that ends in #price, until the reader goes back', async (t) => {
    const { page, url } = await openSite(t, createMemberNetwork().world)
    await page.goto(url)
    await follow(page, 'Price')
    await assertPrices(page, 'valid')
    await waitForTrust(page, 'reported')

    await page.evaluate(`location.href += '?pin=${WRONG_PIN}'`)
    await assertOneBanner(page)
    await assertPrices(page, 'unchecked')
    assert.equal(page.url(), `${url}?pin=${WRONG_PIN}#price`)
    assert.ok((await page.locator('#pin-problem').innerText()).includes(WRONG_PIN))

    for (const colorScheme of ['light', 'dark'] as const) {
      for (const viewport of [DESKTOP, PHONE]) {
        await page.emulateMedia({ colorScheme })
        await page.setViewportSize(viewport)
        assert.deepEqual(await findAccessibilityProblems(page), [])
        await takeScreenshot(page, `wrong-pin-${colorScheme}-${viewport.width}`)
      }
    }
    assert.equal(await measureOverflow(page), 0)

    await page.goBack()
    await assertPrices(page, 'valid')
  })

  it('is kept by the links between all pages', async (t) => {
    const { world } = createMemberNetwork()
    const { page, url } = await openSite(t, world)
    await page.goto(`${url}no-such-page?pin=${WRONG_PIN}`)
    await page.getByRole('link', { name: 'Go to the dashboard' }).click()
    await assertOneBanner(page)
    for (const name of ['Payments', 'API', 'Network', 'Check']) {
      await follow(page, name)
      await assertOneBanner(page)
    }
    const [card = ''] = await checkFiles(page, { 'price.html': createGenuineReceipt(world) })
    assert.match(card, /\? Not checked/)
    await takeScreenshot(page, 'wrong-pin-check')
    await follow(page, 'Price')
    await assertPrices(page, 'unchecked')
  })

  it("gets no verdict, price or total from another network's pages", async (t) => {
    const { world } = createMemberNetwork()
    const { page, url } = await openSite(t, world)
    const { id: pin } = firstVersion([5, 6, 7].map((index) => [testSigner(index), '']))

    await page.goto(`${url}check?pin=${pin}`)
    await assertOneBanner(page)
    assert.match((await checkFiles(page, { 'price.html': createGenuineReceipt(world) })).join(), /\? Not checked/)

    for (const path of [`peer?pin=${pin}`, `peer#${pin}`]) {
      await page.goto(`${url}${path}`)
      await assertOneBanner(page)
      assert.equal(await page.locator('#proof').innerText(), '')
    }

    await page.goto(`${url}value?pin=${pin}`)
    await assertOneBanner(page)
    await page.locator('#form').waitFor({ state: 'hidden' })
    await takeScreenshot(page, 'wrong-pin-value')
    await page.evaluate(`{
      const dataTransfer = new DataTransfer()
      dataTransfer.items.add(new File(['Time,ETH\\n${new Date().toISOString()},1.5\\n'], 'april.csv'))
      document.querySelector('h1').dispatchEvent(new DragEvent('drop', { dataTransfer, bubbles: true }))
    }`)
    await page.locator('#result', { hasText: 'fingerprint' }).waitFor({ state: 'attached' })
    assert.equal(await page.locator('#review').isVisible(), false)
  })

  it('leaves "Use this price" without code if it is wrong', async (t) => {
    const { page, url } = await openSite(t, createMemberNetwork().world)
    await page.goto(`${url}?pin=${WRONG_PIN}`)
    await page.getByRole('button', { name: 'Use this price' }).click()
    await page.locator('dialog[open]', { hasText: 'match the fingerprint' }).waitFor()
    assert.equal(await page.locator('dialog[open] :is(pre, a)').count(), 0)
  })

  it('verifies a static network on every page, whatever else the node says about its signers', async (t) => {
    const { world, pin } = createStaticNetwork()
    const stranger = testSigner(9).address
    world.described = { ...world.described, client: { network: world.network, signers: [stranger], minimum: 1 } }
    const { page, url } = await openSite(t, world)
    await page.goto(`${url}#network`)
    await page.locator('#fingerprint-line', { hasText: pin }).getByText('these pages').waitFor()
    await page.getByRole('link', { name: 'Pin this fingerprint' }).click()
    await waitForTrust(page, 'pinned')
    await takeScreenshot(page, 'static-pin-network')

    await follow(page, 'Price')
    await assertPrices(page, 'valid')
    const snippets = await readSnippets(page)
    assert.ok(world.members.every(({ address }) => snippets.includes(address)))
    assert.ok(!snippets.includes(stranger) && !snippets.includes(pin))

    await follow(page, 'Check')
    await waitForTrust(page, 'pinned')
    assert.match((await checkFiles(page, { 'price.html': createGenuineReceipt(world) })).join(), /✓ Genuine/)
    await follow(page, 'Payments')
    await waitForTrust(page, 'pinned')
    assert.equal(await valueSample(page), 'good')
    await page.goto(`${url}peer#${pin}`)
    await waitForTrust(page, 'pinned')
  })

  it('verifies through the signed changes if it is older, and is the one in the snippets', async (t) => {
    const { world, pin } = createMemberNetwork()
    const newerPin = addMember(world)
    const { page, url } = await openSite(t, world)
    await page.goto(`${url}?pin=${pin}`)
    await waitForTrust(page, 'pinned')
    await assertPrices(page, 'valid')
    const snippets = await readSnippets(page)
    assert.deepEqual([snippets.includes(pin), snippets.includes(newerPin)], [true, false])
    assert.ok(snippets.includes(`PIN=${pin}`))
    await follow(page, 'Payments')
    assert.equal(await valueSample(page), 'good')

    await follow(page, 'Check')
    await page.locator('footer', { hasText: newerPin }).locator('#earlier-pin', { hasText: pin }).waitFor()
    await takeScreenshot(page, 'check-earlier-pin')
    for (const otherPin of [newerPin, WRONG_PIN]) {
      await page.goto(`${url}check?pin=${otherPin}`)
      await page.locator('#drop').waitFor()
      assert.equal(await page.locator('#earlier-pin').isVisible(), false)
    }
  })

  it('leaves red for changed prices and for the receipts of strangers', async (t) => {
    const { world, pin } = createMemberNetwork()
    world.falsify(0)
    const { page, url } = await openSite(t, world)
    await page.goto(`${url}?pin=${pin}`)
    await page.locator('#proof[data-check=invalid]').waitFor()

    const strangers = [7, 8, 9].map((index) => testSigner(index))
    const signed = attest(statement({ proposer: testSigner(7).address }), ...strangers)
    const versions = [toSignedVersionJson(firstVersion(strangers.map((signer) => [signer, ''])))]
    await follow(page, 'Check')
    const [card = ''] = await checkFiles(page, { 'price.html': createReceipt(signed, { disputed: false, versions }) })
    assert.match(card, /✕ Invalid: not signed by enough/)
  })

  it('makes no price invalid if it is mistyped or cut short', async (t) => {
    const { world, pin } = createMemberNetwork()
    world.signDays()
    const { page, url } = await openSite(t, world)
    const mistyped = `${pin.slice(0, -1)}${pin.endsWith('0') ? '1' : '0'}`
    for (const text of [mistyped, pin.slice(0, 40)]) {
      await page.goto(`${url}?pin=${text}`)
      await assertOneBanner(page)
      await assertPrices(page, 'unchecked')
      await page.locator('#proof').click()
      await page.locator('dialog[open] details').first().waitFor()
      assert.equal(await page.locator('dialog[open] :is(.good, .bad)').count(), 0)
    }
  })

  it('does not make a receipt invalid if it is newer than the receipt and the saved check page', async (t) => {
    const { world, pin } = createMemberNetwork()
    const { page, url } = await openSite(t, world)
    const directory = await temporaryDirectory(t)
    const oldReceipt = createGenuineReceipt(world)
    await writeFile(join(directory, 'price.html'), oldReceipt)
    await writeFile(join(directory, 'check.html'), await (await fetch(`${url}check`)).text())
    const newerPin = addMember(world)

    await page.goto(`file://${join(directory, 'check.html')}`)
    await page.locator('#trust > summary').click()
    await page.fill('#list', newerPin)
    assert.match((await checkFiles(page, { 'price.html': oldReceipt })).join(), /\? Not checked/)
    await assertOneBanner(page)
    await takeScreenshot(page, 'newer-pin-check')
    assert.match((await checkFiles(page, { 'price.html': createGenuineReceipt(world) })).join(), /! .*later changes/)
    await waitForTrust(page, 'pasted')

    await page.goto(`file://${join(directory, 'check.html')}#${pin}`)
    await waitForTrust(page, 'pinned')

    const { exitCode, stdout } = await runCli(['verify', 'price.html', '--pin', newerPin], { directory })
    assert.equal(exitCode, 1)
    assert.match(stdout, /^price\.html: NOT CHECKED: /)
  })

  it("is not blamed on a bootstrap node that doesn't know the signers", async (t) => {
    const world = new SampleNetwork({ nodes: 4, rounds: 0, role: 'bootstrap' })
    world.described = { constants: null, pin: null, client: null }
    const { page, url } = await openSite(t, world)
    await page.goto(`${url}peer#${WRONG_PIN}`)
    assert.match(await page.locator('#pin-problem:visible').innerText(), /^This node doesn't know .* signing node/)
  })
})
