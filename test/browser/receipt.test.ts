import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { pathToFileURL } from 'node:url'
import type { BrowserContextOptions, Page } from 'playwright-core'
import { toSignedVersionJson } from '../../src/protocol/members/version-json.ts'
import { createReceipt } from '../../src/addons/receipts/write-file.ts'
import { getVerdict } from '../helpers/addons/receipts/check-files.ts'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import {
  PHONE,
  findAccessibilityProblems,
  measureOverflow,
  takeScreenshot,
} from '../helpers/browser/dashboard-browser.ts'
import { defer } from '../helpers/defer.ts'
import { type SampleFileName, getSampleFile } from '../helpers/addons/receipts/price-files.ts'
import { proveByDay } from '../helpers/protocol/signed-days.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { createCommittedRow, startApi } from '../helpers/api/test-api.ts'
import { TIMEOUT_MS } from '../helpers/until.ts'
import { HOSTILE_NAMES, TEST_CHAIN } from '../helpers/agreements/members/version-chains.ts'

/** Opens a file in a browser without a connection. Any error or request fails the test. */
async function openFile(t: TestContext, html: string, options: BrowserContextOptions = {}): Promise<Page> {
  const file = join(await temporaryDirectory(t), 'receipt.html')
  await writeFile(file, html)
  const context = await (await openBrowser()).newContext({ offline: true, viewport: PHONE, ...options })
  context.setDefaultTimeout(TIMEOUT_MS)
  const page = await context.newPage()
  const { href } = pathToFileURL(file)
  const problems: string[] = []
  page.on('console', (message) => problems.push(message.text()))
  page.on('pageerror', (error) => problems.push(error.message))
  page.on('request', (request) => request.url() === href || problems.push(`requested ${request.url()}`))
  defer(t, async () => {
    await context.close()
    assert.deepEqual(problems, [])
  })
  await page.goto(href)
  return page
}

describe('a proof file in a browser', { skip: WITHOUT_BROWSER }, () => {
  it('is returned by the API, with the record of its day', async (t) => {
    const { attestation } = createCommittedRow()
    const { request } = await startApi(t)
    const { headers, body } = await request(`/v1/prices/${attestation.id}/receipt`)
    assert.equal(headers['content-disposition'], 'attachment; filename="eth-usd-2025-01-01T00-00Z.html"')
    assert.equal(body, createReceipt(attestation, { disputed: false, signedDay: proveByDay(attestation) }))
  })

  it('fits on the first screen of a phone along with its warnings, and needs no JavaScript', async (t) => {
    const page = await openFile(t, getSampleFile('simulated-and-disputed'), { javaScriptEnabled: false })
    assert.equal(
      await page.locator('h1').innerText(),
      'Simulated: 1 ETH was 3,021.455 USD on 1 January 2025 at 00:00 UTC',
    )
    assert.equal(await page.locator('.mark:visible').count(), 2)
    assert.match(await page.locator('.instruction').innerText(), /\/check/)
    const { y, height } = (await page.locator('summary').boundingBox()) ?? assert.fail()
    assert.ok(y + height < PHONE.height)
  })

  it('is accessible, does not overflow, and stays valid when the browser saves it', async (t) => {
    const names: readonly SampleFileName[] = ['price-with-many-names', 'closes-of-first-year', 'payments']
    for (const [index, name] of names.entries()) {
      const page = await openFile(t, getSampleFile(name), { colorScheme: index === 0 ? 'dark' : 'light' })
      await page.locator('summary').click()
      assert.equal(await page.locator('.details').isVisible(), true)
      assert.equal(await getVerdict(await page.content()), 'valid', name)
      assert.deepEqual([await findAccessibilityProblems(page), await measureOverflow(page)], [[], 0], name)
      await takeScreenshot(page, `file-${name}`)
    }
  })

  it('prints on one page, with the signatures and a note that only the .html file can be checked', async (t) => {
    const page = await openFile(t, getSampleFile('price-with-names'))
    assert.doesNotMatch(await page.locator('main').innerText(), /0x[0-9a-f]{130}|printout/)
    // Not all browsers can print the content of a closed details element.
    assert.equal(await page.locator('details .signature').count(), 0)
    await page.emulateMedia({ media: 'print' })
    assert.equal(await page.evaluate('document.querySelector(".signature").checkVisibility()'), true)
    assert.match(await page.locator('.printed:visible').innerText(), /Only the original \.html file can be checked/)
    for (const format of ['A4', 'Letter']) {
      assert.equal((await page.pdf({ format })).toString('latin1').match(/\/Type \/Page\n/g)?.length, 1, format)
    }
  })

  it('displays markup in names as text', async (t) => {
    const html = createReceipt(createCommittedRow().attestation, {
      disputed: false,
      versions: TEST_CHAIN.map(toSignedVersionJson),
    })
    const page = await openFile(t, html)
    const names = await page.locator('.status bdi').allTextContents()
    assert.deepEqual(names.toSorted(), Object.values(HOSTILE_NAMES).toSorted())
  })
})
