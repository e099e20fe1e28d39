import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { pathToFileURL } from 'node:url'
import {
  type ExpectedVerdict,
  FORGED_FILES,
  FORGED_PRICE,
  TRUSTED_SIGNERS,
} from '../helpers/addons/receipts/forged-files.ts'
import { assertLooksRight, checkFiles, openPage } from '../helpers/browser/check-page.ts'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import { runCli } from '../helpers/cli/run-cli.ts'
import { defer } from '../helpers/defer.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'

/** The class of the file's card. No forged file gets `good`. */
const STATES: Readonly<Record<ExpectedVerdict, string>> = {
  invalid: 'bad',
  'not-proven': 'warn',
  'not-a-proof': 'unknown',
  'valid-json': 'neutral',
  'valid-old-layout': 'warn',
  'valid-other-extension': 'warn',
  'valid-other-offsets': 'warn',
  'valid-invented-names': 'warn',
  'valid-invented-record': 'warn',
}

const CLIENT = { network: 'test-network', signers: TRUSTED_SIGNERS, minimum: 3 }

describe('forged files', { skip: WITHOUT_BROWSER }, () => {
  it('get their expected verdicts on the check page', async (t) => {
    const { page, url } = await openPage(t, { client: CLIENT })
    const directory = await temporaryDirectory(t)
    await runCli(['check-page', '--url', url], { directory })
    const seenTitles = new Set<string>()
    for (const { name, reason, verdict, create } of FORGED_FILES) {
      // The page remembers the records that it has seen, and the files have different ones for the same day.
      await page.goto(pathToFileURL(join(directory, 'check.html')).href)
      const [card = ''] = await checkFiles(page, { [name]: create() })
      assert.equal(await page.locator('article').getAttribute('class'), STATES[verdict], `${name}, ${reason}: ${card}`)
      if (verdict === 'valid-json' || verdict === 'valid-old-layout') assert.match(card, /3,021\.455|3,000\.25/, name)

      const title = await page.locator('article h2').innerText()
      if (!seenTitles.has(title)) await assertLooksRight(page, `check-${name}`)
      seenTitles.add(title)
    }
  })

  it('really show the forged price in a browser', async (t) => {
    const directory = await temporaryDirectory(t)
    const browser = await openBrowser()
    const context = await browser.newContext({ offline: true })
    defer(t, () => context.close())
    for (const { name, create } of FORGED_FILES.filter(({ foolsBrowser }) => foolsBrowser)) {
      const path = join(directory, name)
      await writeFile(path, create())
      const page = await context.newPage()
      await page.goto(pathToFileURL(path).href)
      const text = await page.evaluate('document.body.innerText')
      assert.ok(String(text).includes(FORGED_PRICE), name)
      await page.close()
    }
  })
})
