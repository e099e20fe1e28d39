import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import { PHONE, findAccessibilityProblems, openDashboard } from '../helpers/browser/dashboard-browser.ts'
import { SampleNetwork } from '../helpers/browser/sample-network.ts'
import { readRepositoryFile } from '../helpers/documents.ts'

describe('the dialog "Use this price"', { skip: WITHOUT_BROWSER }, () => {
  it("offers examples that contain the node's URL and are ready to copy", async (t) => {
    const world = new SampleNetwork({ rounds: 3 })
    const { page } = await openDashboard(t, { browser: await openBrowser(), world, context: { viewport: PHONE } })
    await page.getByRole('button', { name: 'Use this price' }).click()
    const dialog = page.locator('dialog[open]')
    const choose = (name: string) => dialog.getByRole('radio', { name }).check()
    const readBlock = (label: string) => dialog.locator(`pre[aria-label="${label}"]`).first().textContent()
    const listVisibleBlocks = () => dialog.locator('.copy-block:visible h3').allInnerTexts()

    await t.test('shows one language at a time, with the command that installs its client', async () => {
      assert.match((await readBlock('Install')) ?? '', /npm install/)
      assert.deepEqual(await listVisibleBlocks(), ['Install', 'price.mjs'])
      assert.deepEqual(await findAccessibilityProblems(page), [])
      await choose('Python')
      assert.match((await readBlock('Install')) ?? '', /pip install/)
      assert.deepEqual(await listVisibleBlocks(), ['Install', 'price.py'])
      await choose('SQL')
      assert.match((await readBlock('SQL')) ?? '', /^SELECT [^]*ETH-USD/)
    })

    await t.test('contains the longer programs and their variables', async () => {
      for (const [language, file] of [
        ['JavaScript', 'invoice.js'],
        ['JavaScript', 'feed.test.js'],
        ['Shell', 'receipt.sh'],
      ] as const) {
        await choose(language)
        assert.equal(await readBlock(file), readRepositoryFile(`examples/${file}`).trim())
        assert.ok((await readBlock('Variables'))?.startsWith(`export NODES=${new URL(page.url()).origin} `))
      }
    })

    await t.test('copies a block, and links to the API reference', async () => {
      await choose('Shell')
      await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
      await dialog.getByRole('button', { name: 'Copy: curl' }).click()
      await dialog.getByText('Copied').waitFor()
      assert.equal(
        await page.evaluate('navigator.clipboard.readText()'),
        `curl --max-time 30 '${page.url()}v1/prices/latest?pair=ETH-USD'`,
      )
      assert.equal(await dialog.getByRole('link', { name: 'API reference' }).getAttribute('href'), 'docs')
    })
  })

  for (const [intervalMs, quietPeriodMs, maxAge] of [
    [3_600_000, 30_000, 5_400],
    [10_000, 2_000, 15],
  ] as const) {
    it(`passes the page's maximum age to the clients, with rounds of ${intervalMs / 1_000} s`, async (t) => {
      const world = new SampleNetwork({ rounds: 0 })
      const constants = world.describe().constants ?? assert.fail()
      world.described = { constants: { ...constants, intervalMs, quietPeriodMs } }
      const { page } = await openDashboard(t, { browser: await openBrowser(), world })
      await page.getByRole('button', { name: 'Use this price' }).click()
      const panel = page.locator('dialog[open] .usage-panel')
      assert.match((await panel.textContent()) ?? '', new RegExp(`"maxAgeMs": ${maxAge}000\\n[^]*MAX_AGE=${maxAge}\\n`))
      await page.getByRole('radio', { name: 'Python' }).check()
      assert.match(await panel.innerText(), new RegExp(`max_age=${maxAge},`))
    })
  }
})
