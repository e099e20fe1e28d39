import assert from 'node:assert/strict'
import { readFile, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { pathToFileURL } from 'node:url'
import { gunzipSync } from 'node:zlib'
import { readReceiptAssets } from '../../src/api/receipt-assets.ts'
import { readHtmlFile } from '../../src/protocol/proofs/html-file.ts'
import { codeHashes, foreignPart, hashOfPart, isKnownPart, pageParts } from '../../src/protocol/proofs/page-parts.ts'
import { WITHOUT_BROWSER, closeBrowser, openBrowser } from '../helpers/chromium.ts'
import { trustSigners } from '../helpers/dashboard-browser.ts'
import { defer } from '../helpers/defer.ts'
import { VERSION, priceFiles } from '../helpers/price-files.ts'
import { alice, bob, carol } from '../helpers/statements.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { TIMEOUT_MS } from '../helpers/until.ts'

const RELEASED = join(import.meta.dirname, '../vectors/files')
const SIGNERS = [alice, bob, carol].map(({ address }) => address).join()
const PAGE_CODE = codeHashes(await readReceiptAssets())

/** What a page has that is not known: undefined for an honest one. */
function foreignIn(html: string): string | undefined {
  return foreignPart(html, readHtmlFile(html)?.signed ?? new Map(), PAGE_CODE)
}

/** What saves copies of a file as a browser does: when it was opened, and when its signers were compared. */
async function openSaver(t: TestContext): Promise<(html: string) => Promise<readonly string[]>> {
  const browser = await openBrowser()
  const context = await browser.newContext({ offline: true })
  defer(t, async () => {
    await context.close()
    closeBrowser()
  })
  context.setDefaultTimeout(TIMEOUT_MS)
  const file = join(await temporaryDirectory(t), 'file.html')
  const page = await context.newPage()
  return async (html) => {
    await writeFile(file, html)
    await page.goto(pathToFileURL(file).href)
    const dated = page.locator('#stamps:not(:empty)')
    await dated.waitFor()
    const opened = await page.content()
    const isPinned = (await page.locator('#minimum').count()) === 0
    await trustSigners(page, isPinned ? VERSION.id : SIGNERS)
    await dated.waitFor()
    // Chromium names the address, and writes the encoding in its own way.
    const saved = (await page.content())
      .replace('<!DOCTYPE html>', '$&\n<!-- saved from url=(0014)about:internet -->')
      .replace('<head>', '$&<meta http-equiv="Content-Type" content="text/html; charset=UTF-8">')
    return [opened, saved]
  }
}

describe('the page of a file', () => {
  it('has only known parts, also in copies that a browser saves', { skip: WITHOUT_BROWSER }, async (t) => {
    const unknown = new Map<string, string>()
    const copiesOf = await openSaver(t)
    for (const html of (await priceFiles()).values()) {
      for (const each of [html, ...(await copiesOf(html))]) {
        if (foreignIn(each) === undefined) continue
        for (const forms of pageParts(each, readHtmlFile(each)?.signed ?? new Map())) {
          const named = forms.at(-1) ?? ''
          if (!isKnownPart(forms, PAGE_CODE)) unknown.set(hashOfPart(named), named)
        }
      }
    }
    const hashes = [...unknown.keys()].join(' ')
    const advice = `If you have changed a page, add to src/protocol/proofs/known-parts.ts: ${hashes}`
    assert.equal(unknown.size, 0, [...unknown.values(), advice].join('\n'))
  })

  it('is known when a released version has written it', async () => {
    const names = await readdir(RELEASED)
    assert.ok(names.length > 5)
    for (const name of names) {
      const html = gunzipSync(await readFile(join(RELEASED, name))).toString('utf8')
      assert.equal(foreignIn(html), undefined, name)
    }
  })
})
