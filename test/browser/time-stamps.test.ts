import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { pathToFileURL } from 'node:url'
import type { Page } from 'playwright-core'
import { createReceipt } from '../../src/api/receipt.ts'
import { DAY_MS } from '../../src/lib/moment.ts'
import { toBase64 } from '../../src/protocol/hex.ts'
import { stampRoots } from '../../src/protocol/stamps/authorities.ts'
import { WITHOUT_BROWSER, closeBrowser, openBrowser } from '../helpers/chromium.ts'
import { trustSigners } from '../helpers/dashboard-browser.ts'
import { defer } from '../helpers/defer.ts'
import { runCli } from '../helpers/run-cli.ts'
import { proveByDay } from '../helpers/signed-days.ts'
import { alice, attest, bob, carol, dave, statement } from '../helpers/statements.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { FakeNode, startApi } from '../helpers/test-api.ts'
import { type TimeStampAuthority, WITHOUT_OPENSSL, createAuthority } from '../helpers/time-stamp-authority.ts'
import { TIMEOUT_MS } from '../helpers/until.ts'

const SIGNERS = [alice, bob, carol].map(({ address }) => address)
const EXISTED =
  /^The prices of the day existed on \d+ \w+ \d{4} at \d\d:\d\d UTC, according to a timestamp from Local Trust GmbH\.$/
const NOT_CLAIMED = /Without an independent timestamp, all signers together could have written/

async function openPage(t: TestContext, options: { readonly bypassCSP?: boolean } = {}): Promise<Page> {
  const context = await (await openBrowser()).newContext(options)
  context.setDefaultTimeout(TIMEOUT_MS)
  defer(t, async () => {
    await context.close()
    closeBrowser()
  })
  return context.newPage()
}

/** The receipt of a price of two days ago. */
function stampedReceipt(authority: TimeStampAuthority): Promise<string> {
  const price = attest(statement({ observedAt: Date.now() - 2 * DAY_MS }), alice, bob, carol)
  const proof = proveByDay(price)
  const stamp = { ...authority.stampText(JSON.stringify(proof.signed)), historyPath: [] }
  return createReceipt(price, { disputed: false, signedDay: { ...proof, stamp } })
}

describe('the time-stamp of a receipt', { skip: WITHOUT_BROWSER || WITHOUT_OPENSSL }, () => {
  it('is verified by the page that checks files, with the authorities of its node, without a connection', async (t) => {
    const [authority, other] = [await createAuthority(t), await createAuthority(t, { curve: 'P-256' })]
    const described = { client: { signers: SIGNERS, minimum: 3 }, stampRoots: [toBase64(authority.root)] }
    const { server } = await startApi(t, { components: { view: Object.assign(new FakeNode(), { described }) } })
    const page = await openPage(t)
    await page.goto(`${server.url}/check`)
    await page.context().setOffline(true)
    const receipts = await Promise.all([authority, other].map(stampedReceipt))
    await page.setInputFiles(
      '#files',
      receipts.map((html, index) => ({ name: `${index}.html`, mimeType: '', buffer: Buffer.from(html) })),
    )
    await page.locator('#summary:focus').waitFor()
    const [known = '', unknown = ''] = await page.locator('article.good > p:last-of-type').allInnerTexts()
    assert.match(known, EXISTED)
    assert.match(unknown, NOT_CLAIMED)
  })

  it('is verified by the receipt itself, and a saved copy can claim no other one', async (t) => {
    const authority = await createAuthority(t)
    const [html, directory] = [await stampedReceipt(authority), await temporaryDirectory(t)]
    const page = await openPage(t, { bypassCSP: true })
    await page.context().setOffline(true)
    const line = page.locator('#stamps:not(:empty)')
    const open = async (text: string): Promise<string> => {
      await writeFile(join(directory, 'file.html'), text)
      await page.goto(pathToFileURL(join(directory, 'file.html')).href)
      return line.innerText()
    }
    assert.match(await open(html), NOT_CLAIMED)
    // As if the authority of the test were one that the program brings along.
    const start = toBase64(stampRoots()[0] ?? new Uint8Array()).slice(0, 40)
    const sentence = await open(html.replace(new RegExp(`${start}[^\`"]*`), toBase64(authority.root)))
    assert.match(sentence, EXISTED)
    await trustSigners(page, [alice, bob, dave].map(({ address }) => address).join())
    assert.match(await line.innerText(), NOT_CLAIMED)

    const verify = async (text: string): Promise<number | null> => {
      await writeFile(join(directory, 'saved.html'), html.replace('id="stamps">', `$&${text}`))
      const options = ['--signers', SIGNERS.join(), '--stamp-roots', authority.rootFile]
      return (await runCli(['verify', 'saved.html', ...options], { directory })).exitCode
    }
    assert.deepEqual([await verify(sentence), await verify(sentence.replace(/\d{4}/, '2020'))], [0, 2])
  })
})
