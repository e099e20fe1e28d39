import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import type { Browser } from 'playwright-core'
import { createHealth } from '../helpers/api/test-api.ts'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import { DESKTOP, findAccessibilityProblems, openDashboard } from '../helpers/browser/dashboard-browser.ts'
import { moveClockEarlyIntoRound } from '../helpers/browser/round-clock.ts'
import { type Member, SampleNetwork } from '../helpers/browser/sample-network.ts'

describe('the dashboard', { skip: WITHOUT_BROWSER }, () => {
  let browser: Browser

  before(async () => {
    browser = await openBrowser()
  })

  it('lists commands to copy for a node that has no peer to contact', async (t) => {
    const world = new SampleNetwork({ rounds: 0, nodes: 1 })
    const health = { ...createHealth(['This node has no peer to contact.']), codes: ['isolated'] }
    world.described = { signers: null, links: [], health }
    const { page } = await openDashboard(t, { browser, world })
    const advice = page.locator('#placeholder-advice')
    await advice.waitFor()
    assert.deepEqual(await findAccessibilityProblems(page), [])
    await page.context().grantPermissions(['clipboard-read'])
    await advice.getByRole('button').first().click()
    const address = world.members[0]?.address ?? assert.fail()
    assert.equal(
      await page.evaluate('navigator.clipboard.readText()'),
      `export GP_NETWORK=single-${address.slice(2, 8)}\nexport GP_MINIMUMSIGNERCOUNT=1\nexport GP_SIGNERS=${address}`,
    )

    // With a list of signers, a quorum of one would let each of them choose the price.
    world.described = { links: [], health }
    await page.reload()
    await advice.getByText('GP_BOOTSTRAPADDR').waitFor()
    assert.equal(await advice.getByRole('listitem').count(), 1)

    // A signer that has lost its key counts as an observer.
    world.described = { role: 'observer', links: [], health }
    await page.reload()
    await advice.getByText(new RegExp(`${address}.*GP_SIGNERS`)).waitFor()
  })

  it("shows the round's whole time on a narrow screen", async (t) => {
    const { page } = await openDashboard(t, { browser, world: new SampleNetwork({ nodes: 4, rounds: 3 }) })
    for (const [width, time, mustFit] of [
      [1_024, 'at 03:48:40', '.round-head *'],
      [360, 'at 03:48:40', '.round-head *'],
      // The title gives way to a date, and on the smallest screens.
      [360, 'at 28 Dec, 23:58:40', '#round-time, #round-next'],
      [320, 'at 03:48:40', '#round-time, #round-next'],
    ] as const) {
      await page.setViewportSize({ width, height: 740 })
      // One script sets and measures the text, so that the page can't render in between.
      const cut = await page.evaluate(`{
        const texts = { 'round-name': 'Latest round', 'round-time': '${time}', 'round-next': 'Next round starting' }
        for (const [id, text] of Object.entries(texts)) document.getElementById(id).textContent = text
        const getRight = (element) => element.getBoundingClientRect().right
        const isCut = (element) =>
          element.scrollWidth > element.clientWidth || getRight(element) > getRight(element.parentElement) + 0.5
        Array.from(document.querySelectorAll('${mustFit}')).filter(isCut).map(({ id }) => id)
      }`)
      assert.deepEqual(cut, [], `${time} at ${width} pixels`)
    }
  })

  it('shows live updates, and marks invalid rows', async (t) => {
    const script = moveClockEarlyIntoRound(t)
    const world = new SampleNetwork({ network: 'test-simulated', nodes: 4, rounds: 3 })
    const [first, second, third, fourth] = world.members as [Member, Member, Member, Member]
    // The last round has no price yet.
    world.stop([third, fourth], { rounds: 0 })
    const context = { reducedMotion: 'reduce' } as const
    const { page, problems, breakStream } = await openDashboard(t, { browser, world, context, script })
    await page.evaluate('window.loadedOnce = true')
    const round = page.locator('#round')
    const findSigner = ({ address }: Member, status: string) =>
      round.locator(`.signer[data-key="${address}"][data-status=${status}]`)
    const currentStep = round.locator('[aria-current=step]')

    await t.test('has no inline scripts or styles, and a strict content security policy', async () => {
      const response = await fetch(page.url())
      const policy = response.headers.get('content-security-policy') ?? ''
      assert.match(policy, /^default-src 'none';/)
      for (const source of policy.split(/;? /)) assert.match(source, /^[a-z-]+$|^'(?:none|self)'$/)
      assert.doesNotMatch(await response.text(), /<style|<script>| (?:style|on\w+)=/)
    })

    await t.test('describes the network, and says that its prices are simulated', async () => {
      await page
        .locator('#intro')
        .getByText(/4 signers .* a simulated exchange.* at least 3 /)
        .waitFor()
      await page.locator('#simulated').waitFor()
    })

    await t.test('does not cut off the headers of the signers table', async () => {
      const findCutOffHeaders = `[...document.querySelectorAll('#signers thead th')]
        .filter((header) => header.scrollWidth > header.clientWidth).map((header) => header.textContent)`
      await page.locator('#signers').waitFor()
      // The last width is the one that the other tests use.
      for (const width of [1_101, 1_200, DESKTOP.width]) {
        await page.setViewportSize({ ...DESKTOP, width })
        assert.deepEqual(await page.evaluate(findCutOffHeaders), [], `at ${width} pixels`)
      }
    })

    await t.test('marks offline signers, and says that the round is waiting for them', async () => {
      await page.locator('#round[data-phase=blocked]').waitFor()
      await page.locator('#placeholder-message').getByText('2 of 4').waitFor()
      await findSigner(third, 'offline').click()
      await page.locator('dialog[open]').getByText('Its last status message arrived at').waitFor()
      await page.keyboard.press('Escape')
      world.setState(third, 'here')
      await page.locator('#round[data-phase=waiting]').waitFor()
    })

    await t.test('shows each step of a round as it happens, without animation if motion is reduced', async () => {
      const pending = world.propose(second)
      await findSigner(second, 'proposed').waitFor()
      await currentStep.getByText('1 of 4').waitFor()
      world.sign(pending, first)
      await currentStep.getByText('2 of 4').waitFor()
      await findSigner(first, 'co-signed').waitFor()
      world.sign(pending, third)
      await findSigner(second, 'quorum').waitFor()
      assert.equal(await page.evaluate('document.getAnimations().length'), 0)
      await currentStep.getByText(/^0:\d\d$/).waitFor()
      world.commit(pending)
      await page.locator('#round[data-phase=written]').waitFor()
      await findSigner(second, 'written').waitFor()
    })

    await t.test('marks a refused proposal, and lets keyboard users open the reason', async () => {
      const refused = world.propose(third)
      world.refuse(refused, first)
      await findSigner(third, 'no-quorum').waitFor()
      await round.getByRole('button', { name: /proposed .*, not signed$/ }).press('Enter')
      await page.locator('dialog[open]').getByText('saw 3,076.02').waitFor()
      assert.deepEqual(await findAccessibilityProblems(page), [])
      await page.keyboard.press('Escape')
    })

    await t.test('adds verified prices without a reload', async () => {
      await page.locator('#rounds tr[data-state=valid]').nth(2).waitFor()
      world.commitNext('3123.455')
      await page.locator('#amount').getByText('3,123.46').waitFor()
      await page.locator('#rounds tr[data-state=valid]', { hasText: '3,123.46' }).waitFor()
      await page.locator('#proof[data-check=valid]', { hasText: '3 of 4' }).waitFor()
      assert.equal(await page.title(), '$3,123.46 · ETH-USD')
      assert.match((await page.locator('#announcer').textContent()) ?? '', /ETH-USD \$3,123\.46/)
      assert.match((await page.locator('#chart .line').getAttribute('d')) ?? '', /^M[\d. ]+L/)
      assert.equal(await page.locator('#rounds tr[data-state=invalid]').count(), 0)
    })

    await t.test('keeps the focus on a table row when a new row is added above it', async () => {
      const line = page.locator('#rounds tr', { hasText: '3,123.46' })
      await line.locator('button').focus()
      world.commitNext('3153.455')
      await page.locator('#rounds tr[data-state=valid]', { hasText: '3,153.46' }).waitFor()
      assert.equal(await line.locator('button:focus').count(), 1)
    })

    await t.test(
      'stops showing the price as current while its node is down, and resumes when the node is back',
      async () => {
        assert.equal(problems.join('\n'), '')
        breakStream()
        await page.locator('#newest[data-state=lost]').waitFor()
        await page.locator('#round[data-phase=unknown]').waitFor()
        assert.doesNotMatch(await page.title(), /\d/)
        assert.deepEqual(await findAccessibilityProblems(page), [])
        world.commitNext('3223.455')
        await page.locator('#newest[data-state=current]', { hasText: '3,223.46' }).waitFor()
        // Chromium itself logs a lost connection to the console.
        assert.deepEqual(
          problems.splice(0).filter((problem) => !problem.includes('net::ERR_')),
          [],
        )
      },
    )

    await t.test('marks rows that were changed in the table as invalid', async () => {
      world.falsify(0)
      // The page loads the table again.
      world.setHealth()
      await page.locator('#newest[data-state=invalid]').waitFor()
      await page.locator('#rounds tr[data-state=invalid]').waitFor()
      await page.emulateMedia({ colorScheme: 'dark' })
      await page.locator('#summary').click()
      await page.locator('#statements [aria-expanded=true]', { hasText: '1 invalid' }).waitFor()
      const row = page.locator('#statements tr[data-state=invalid] button')
      await row.focus()
      await row.press('Enter')
      // The dialog also shows the reason.
      await page.locator('dialog[open] .verification.bad + p').waitFor()
      assert.deepEqual(await findAccessibilityProblems(page), [])
      await page.keyboard.press('Escape')
    })

    await t.test('shows a stopped node as offline', async () => {
      // The other members have just signed, so they would count as online for some more seconds.
      for (const state of ['here', 'gone'] as const) {
        world.setState(fourth, state)
        await page.locator(`#nodes tr[data-state=${state}]`, { hasText: fourth.address.slice(0, 6) }).waitFor()
      }
      await page.locator('.node.bootstrap.connected').waitFor()
    })
    assert.equal(await page.evaluate('window.loadedOnce'), true)
  })
})
