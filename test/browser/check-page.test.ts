import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { edit } from '../helpers/addons/receipts/check-files.ts'
import { WITHOUT_BROWSER } from '../helpers/browser/chromium.ts'
import { VERSION, getSampleFile } from '../helpers/addons/receipts/price-files.ts'
import { runCli } from '../helpers/cli/run-cli.ts'
import { alice, bob, dave } from '../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import {
  PINNED,
  SIGNERS,
  assertLooksRight,
  checkFiles,
  getOverallSign,
  openPage,
} from '../helpers/browser/check-page.ts'

describe('the check page', { skip: WITHOUT_BROWSER }, () => {
  it('shows the signed price for each kind of verdict, and one overall verdict', async (t) => {
    const { page, url } = await openPage(t, PINNED)
    await assertLooksRight(page, 'check-empty')
    const receipt = getSampleFile('price-with-names')
    const [genuine = '', changed = '', banner = '', newer = '', closes = '', simulated = ''] = await checkFiles(page, {
      'march.html': receipt,
      'april.html': edit(receipt, '3,021.455', '3,121.455'),
      'may.html': edit(receipt, '<header>', '<p>External sender</p><header>'),
      'june.html': edit(receipt, '"format":1', '"format":99'),
      'closes.html': getSampleFile('closes'),
      'simulated.html': getSampleFile('simulated'),
    })
    assert.match(genuine, /✓ Genuine.*3,021\.455 USD.*1 January 2025.*oslo/s)
    assert.match(changed, /✕ Invalid.*"3,121\.455 USD".*"3,021\.455 USD"/s)
    assert.match(banner, /! Not proven.*"External sender".*3,021\.455 USD/s)
    assert.match(newer, /! Not proven: newer.*3,021\.455 USD/s)
    assert.match(closes, /✓ .*2025-02-03\s+3,005\.25.*\(not signed\)/s)
    assert.match(simulated, /\? .*test-simulated/s)
    assert.match(await page.locator('#summary.bad').innerText(), /2 of 6 .*april\.html.*may\.html, june\.html and sim/)
    await assertLooksRight(page, 'check-verdicts')

    const directory = await temporaryDirectory(t)
    const { exitCode, stdout } = await runCli(['check-page', '--url', url], { directory })
    assert.deepEqual([exitCode, stdout], [0, 'check.html\n'])
    const html = await readFile(join(directory, 'check.html'), 'utf8')
    assert.ok(html.includes(VERSION.id))
    assert.ok(html.includes('font-display:block'), 'the page waits for its embedded font')
    await page.goto(`file://${join(directory, 'check.html')}`)
    assert.match((await checkFiles(page, { 'march.html': receipt })).join(), /✓ Genuine/)
  })

  it('checks files of any network against a pasted fingerprint or list of signers', async (t) => {
    const { page } = await openPage(t, { network: 'other', client: { network: 'other', signers: [dave.address] } })
    await checkFiles(page, { 'price.html': getSampleFile('price-with-names') })
    assert.equal(await getOverallSign(page), '?')
    await page.locator('#trust > summary').click()
    const paste = async (text: string, expected: RegExp): Promise<void> => {
      await page.fill('#list', text)
      await page.locator('article', { hasText: expected }).waitFor()
    }
    await paste(`Fingerprint: ${VERSION.id.toUpperCase()}`, /✓ Genuine.*oslo/s)
    await paste(`0x${'1'.repeat(64)}`, /✕ .*different fingerprint/s)
    await paste(`GP_SIGNERS=${SIGNERS.join(',\n')}`, /✓ Genuine.*3 signers.*names are unconfirmed/s)
    await paste(`${alice.address}@0- ${bob.address}`, /✕ .*your signers/s)
    await page.fill('#minimum', '2')
    await page.locator('article.good').waitFor()
    await page.fill('#list', bob.address.slice(0, -1))
    assert.ok((await page.locator('#trust-error').innerText()).startsWith(`${bob.address.slice(0, -1)} `))
    assert.equal(await page.locator('article').count(), 0)
    await assertLooksRight(page, 'check-pasted')
  })
})
