import assert from 'node:assert/strict'
import { readFile, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { gunzipSync } from 'node:zlib'
import type { Page } from 'playwright-core'
import { createClosesPage } from '../../src/api/price-list-page.ts'
import { readReceiptAssets } from '../../src/api/receipt-assets.ts'
import { createReceipt } from '../../src/api/receipt.ts'
import type { ApiJson } from '../../src/api/schemas.ts'
import type { SignedVersion, VersionChain } from '../../src/protocol/members/version-chain.ts'
import { signedVersionJson } from '../../src/protocol/members/version-json.ts'
import { WITHOUT_BROWSER, closeBrowser, openBrowser } from '../helpers/chromium.ts'
import { PHONE, accessibilityProblems, overflowOf } from '../helpers/dashboard-browser.ts'
import { defer } from '../helpers/defer.ts'
import { VERSION, closesOfYear, priceFiles } from '../helpers/price-files.ts'
import { runCli } from '../helpers/run-cli.ts'
import {
  type TestSigner,
  INTERVAL_MS,
  alice,
  attest,
  bob,
  carol,
  dave,
  statement,
  testSigner,
} from '../helpers/statements.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { FakeNode, startApi } from '../helpers/test-api.ts'
import { TIMEOUT_MS } from '../helpers/until.ts'
import { TEST_CHAIN, nextVersion } from '../helpers/version-chains.ts'

const RELEASED = join(import.meta.dirname, '../vectors/files')
const SIGNERS = [alice, bob, carol].map(({ address }) => address)

interface Options {
  readonly network?: string
  readonly client: ApiJson<'Network'>['client']
  readonly chain?: VersionChain
}

/** The page of a node, and then without a connection. */
async function openPage(
  t: TestContext,
  { network = 'test-network', client, chain = [] }: Options,
): Promise<{ page: Page; url: string }> {
  const view = Object.assign(new FakeNode(), { described: { network, client }, chain })
  const { server } = await startApi(t, { components: { view } })
  const browser = await openBrowser()
  const context = await browser.newContext({ viewport: PHONE })
  context.setDefaultTimeout(TIMEOUT_MS)
  const problems: string[] = []
  defer(t, async () => {
    await context.close()
    closeBrowser()
    assert.deepEqual(problems, [])
  })
  const page = await context.newPage()
  page.on('console', (message) => problems.push(message.text()))
  page.on('pageerror', (error) => problems.push(error.message))
  await page.goto(`${server.url}/check`)
  await context.setOffline(true)
  return { page, url: server.url }
}

/** What the page says of each file. */
async function resultsOf(page: Page, files: ReadonlyMap<string, Buffer | string>): Promise<readonly string[]> {
  const chosen = Array.from(files, ([name, content]) => ({ name, mimeType: '', buffer: Buffer.from(content) }))
  await page.setInputFiles('#files', chosen)
  await page.locator('#summary:focus').waitFor()
  return page.locator('article').allInnerTexts()
}

/** Files of a network, and copies of them that were changed in several ways. */
async function changedFiles(names: readonly string[], network: string): Promise<ReadonlyMap<string, Buffer | string>> {
  const files = new Map<string, Buffer | string>()
  for (const name of names) {
    const html = gunzipSync(await readFile(join(RELEASED, name))).toString('utf8')
    if (!html.includes(network)) continue
    const changed = {
      same: html,
      utf16: Buffer.from(`\uFEFF${html}`, 'utf16le'),
      price: html.replace(/>(\d+)\.(\d+)</, '>4$1.$2<'),
      shown: html.replace('</main>', '<p>4000.00</p></main>'),
      hidden: html.replace('</style>', 'main{display:none}</style>'),
      half: html.slice(0, html.length / 2),
    }
    for (const [change, content] of Object.entries(changed)) files.set(`${change}-${name.replace('.gz', '')}`, content)
  }
  return files
}

/** How the page begins the verdicts of the command. */
const SIGNS: Readonly<Record<string, string>> = { valid: '✓', 'NOT PROVEN': '!', INVALID: '✕' }

describe('the page that checks files', { skip: WITHOUT_BROWSER }, () => {
  it('judges files of all released versions, and changed ones, as the command does', async (t) => {
    const directory = await temporaryDirectory(t)
    const released = await readdir(RELEASED)
    let valid = 0
    for (const network of ['test-network', 'test-simulated']) {
      const files = await changedFiles(released, network)
      const { page } = await openPage(t, {
        network,
        client: { network, signers: SIGNERS, minimum: 3, intervalMs: INTERVAL_MS },
      })
      const titles = (await resultsOf(page, files)).map((text) => text.split('\n\n')[1] ?? '')
      for (const [name, content] of files) await writeFile(join(directory, name), content)
      const trust = ['--signers', SIGNERS.join(), '--network', network, '--interval', `${INTERVAL_MS / 1_000}`]
      const { stdout } = await runCli(['verify', ...files.keys(), ...trust], { directory })
      for (const [index, name] of [...files.keys()].entries()) {
        const [, verdict = ''] = new RegExp(`^${name}: (valid|NOT PROVEN|INVALID)`, 'm').exec(stdout) ?? []
        assert.equal(titles[index]?.[0], SIGNS[verdict] ?? '?', `${name}: ${verdict}, ${titles[index]}`)
        if (/^(?:same|utf16)-/.test(name) && verdict === 'valid') valid += 1
      }
    }
    // One day of a released file has no proof.
    assert.equal(valid, 2 * (released.length - 1))
  })

  it('names the price, the members who have signed it, and the file that was changed', async (t) => {
    const { page, url } = await openPage(t, { client: { pin: VERSION.id }, chain: [VERSION] })
    assert.deepEqual([await accessibilityProblems(page), await overflowOf(page)], [[], 0])
    const files = await priceFiles()
    const price = files.get('price with names') ?? assert.fail()
    const hidden = '<span id="price" hidden>3021.455</span><span>4000.00</span>'
    const [genuine, changed, hiding, year, simulated] = await resultsOf(
      page,
      new Map([
        ['march.html', price],
        ['april.html', price.replace('3021.455', '3121.455')],
        ['may.html', price.replace('<span id="price">3021.455</span>', hidden)],
        ['year.html', files.get('year') ?? ''],
        ['simulated.html', files.get('simulated price') ?? ''],
      ]),
    )
    assert.match(genuine ?? '', /✓ .*3,021\.455 USD.*1 January 2025.*\?.*oslo.*Nord AG/s)
    assert.match(changed ?? '', /✕/)
    assert.match(hiding ?? '', /! .*3,021\.455 USD/s)
    assert.match(year ?? '', /✓ .*2025-12-31\s+3,364\.25/s)
    assert.match(simulated ?? '', /\? .*test-simulated/s)
    assert.match(await page.locator('#summary').innerText(), /2 of 5 .*april\.html, may\.html and simulated\.html/)
    assert.deepEqual([await accessibilityProblems(page), await overflowOf(page)], [[], 0])

    const directory = await temporaryDirectory(t)
    const { exitCode, stdout } = await runCli(['check-page', '--url', url], { directory })
    assert.deepEqual([exitCode, stdout], [0, 'check.html\n'])
    assert.equal(await readFile(join(directory, 'check.html'), 'utf8'), await (await fetch(`${url}/check`)).text())
  })

  it('names a price that a file shows in place of the signed one', async (t) => {
    const { page } = await openPage(t, { client: { pin: VERSION.id }, chain: [VERSION] })
    const html = (await priceFiles()).get('price with names')?.replace('3,021.455', '3,121.455') ?? ''
    const [text] = await resultsOf(page, new Map([['price.html', html]]))
    assert.match(text ?? '', /! Changed.* 3,121\.455 USD.*signed.*3,021\.455 USD/s)
  })

  it('does not call a file changed whose days had no price', async (t) => {
    const { page } = await openPage(t, { client: { pin: VERSION.id }, chain: [VERSION] })
    const year = closesOfYear(5)
    const options = { nowMs: 0, versions: [], assets: await readReceiptAssets() }
    const html = createClosesPage({ ...year, days: year.days.slice(0, 5) }, options)
    assert.match((await resultsOf(page, new Map([['days.html', html]]))).join(), /\? No signed price/)
  })

  it('remains valid when members change, but knows no members that only a file names', async (t) => {
    const [first] = TEST_CHAIN as [SignedVersion]
    const joined = [dave, testSigner(5), testSigner(6)]
    const members = joined.map(({ address }) => ({ signer: address, name: `new ${address.slice(2, 6)}` }))
    const signed = attest(statement({ proposer: dave.address }), ...joined)
    const receiptOf = async (signers: readonly TestSigner[]): Promise<string> => {
      const next = nextVersion(first, { firstRound: 10, members }, signers)
      return createReceipt(signed, { disputed: false, versions: [first, next].map(signedVersionJson) })
    }
    const { page } = await openPage(t, { client: { pin: first.id }, chain: [first] })
    const files = new Map([
      ['genuine.html', await receiptOf([alice, bob, carol])],
      ['false.html', await receiptOf(joined)],
    ])
    const [genuine, forged] = await resultsOf(page, files)
    assert.match(genuine ?? '', /✓ /)
    assert.match(forged ?? '', /✕ .*0 of the signers/s)
    assert.deepEqual([await accessibilityProblems(page), await overflowOf(page)], [[], 0])
  })

  it('does not call a price genuine whose signers it does not know', async (t) => {
    const { page } = await openPage(t, { client: null })
    const [text] = await resultsOf(page, new Map([['price.html', (await priceFiles()).get('price') ?? '']]))
    assert.match(text ?? '', new RegExp(`! .*${alice.address}`, 's'))
  })
})
