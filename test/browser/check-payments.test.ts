import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { type TestContext, describe, it } from 'node:test'
import type { Page } from 'playwright-core'
import { createFormulaLedger, replaceNumberFormat } from '../helpers/addons/payments/workbooks.ts'
import { SIGNERS, assertLooksRight, checkFiles, getOverallSign, openPage } from '../helpers/browser/check-page.ts'
import { WITHOUT_BROWSER } from '../helpers/browser/chromium.ts'
import { DAY_MS, acceptUnreadText, openPhone, serve } from '../helpers/browser/value-page.ts'
import { testSigner } from '../helpers/protocol/statements.ts'

const DAY = new Date(Date.now() - 3 * DAY_MS).toISOString().slice(0, 10)
const CLIENT = { network: 'test-network', signers: SIGNERS, minimum: 3 }

function createLedger(amount: number): Buffer {
  return Buffer.from(`Date (UTC),ETH\n${DAY} 10:05,-${amount}\n`)
}

function editAmount(table: Buffer): string {
  return table.toString().replace(/10:05,-\d/, '10:05,-9')
}

/** Values some files on the payments page, and returns the proof, followed by the tables. */
async function value(t: TestContext, files: Readonly<Record<string, Buffer>>): Promise<readonly Buffer[]> {
  const page = await openPhone(t, (await serve(t)).url)
  const uploads = Object.entries(files).map(([name, buffer]) => ({ name, mimeType: '', buffer }))
  await page.setInputFiles('#file', uploads)
  await page.locator('#review:visible, #questions:visible').first().waitFor()
  if (await page.isVisible('#questions')) await acceptUnreadText(page)
  await page.click('#confirm')
  await page.locator('#result a').first().waitFor()
  const results: Buffer[] = []
  for (const link of await page.locator('#result a').all()) {
    const [download] = await Promise.all([page.waitForEvent('download'), link.click()])
    results.push(await readFile(await download.path()))
  }
  return [...results.slice(-1), ...results.slice(0, -1)]
}

function listOrders<Item>(items: readonly Item[]): readonly (readonly Item[])[] {
  if (items.length === 0) return [[]]
  return items.flatMap((item, index) => listOrders(items.toSpliced(index, 1)).map((rest) => rest.toSpliced(0, 0, item)))
}

async function pasteSigners(page: Page): Promise<void> {
  await page.click('#trust summary')
  await page.fill('#list', SIGNERS.join())
  await page.locator('#summary', { hasText: 'Checking' }).waitFor({ state: 'detached' })
}

describe('payments on the check page', { skip: WITHOUT_BROWSER }, () => {
  it('are forgotten when the list is cleared', async (t) => {
    const [proof = assert.fail(), table = assert.fail()] = await value(t, { '1.csv': createLedger(1) })
    const { page } = await openPage(t, { network: CLIENT.network, client: CLIENT })
    await checkFiles(page, { '1-valued.csv': editAmount(table) })
    await checkFiles(page, { 'proof.html': proof })
    const signWithTable = await getOverallSign(page)

    await page.click('#clear button')
    assert.deepEqual([await page.textContent('#results'), await page.textContent('#summary')], ['', ''])
    assert.equal(await page.isVisible('#clear'), false)
    await checkFiles(page, { 'proof.html': proof })
    assert.notEqual(await getOverallSign(page), signWithTable)
  })

  it('are invalid if a table was edited, in every order of dropping and pasting', async (t) => {
    const [proof = assert.fail(), first = assert.fail(), second = assert.fail()] = await value(t, {
      '1.csv': createLedger(1),
      '2.csv': createLedger(2),
    })
    const otherClient = { network: 'other', signers: [testSigner(9).address], minimum: 1 }
    const { page } = await openPage(t, { network: 'other', client: otherClient })
    await page.context().setOffline(false)
    const steps = Object.entries({
      proof: () => checkFiles(page, { 'proof.html': proof }),
      edited: () => checkFiles(page, { '1-valued.csv': editAmount(first) }),
      untouched: () => checkFiles(page, { '2-valued.csv': second }),
      paste: () => pasteSigners(page),
    })

    for (const order of listOrders(steps)) {
      const names = order.map(([name]) => name).join()
      await page.reload()
      for (const [, step] of order) {
        await step()
        assert.notEqual(await getOverallSign(page), '✓', names)
      }
      const rows = await page.locator('article.bad .tables td:first-child').allInnerTexts()
      assert.deepEqual([rows, await page.locator('article').count()], [['✕\u{a0}changed', 'matches'], 1], names)
    }
    assert.doesNotMatch(await page.locator('#page-signers').innerText(), /\bother\b/)
    await page.fill('#list', '')
    assert.match(await page.locator('#page-signers').innerText(), /\bother\b/)
  })

  it('are incomplete while a table is missing, and make way for the next author', async (t) => {
    const [proof = assert.fail(), first = assert.fail(), second = assert.fail()] = await value(t, {
      '1.csv': createLedger(1),
      '2.csv': createLedger(2),
    })
    const { page } = await openPage(t, { client: CLIENT })
    assert.match((await checkFiles(page, { 'proof.html': proof })).join(), /^• .*table/m)
    await assertLooksRight(page, 'check-proof-alone')
    assert.match((await checkFiles(page, { 'a.csv': first })).join(), /^! [^]*2\.csv/m)
    await assertLooksRight(page, 'check-missing-table')
    await checkFiles(page, { 'b.csv': second })
    assert.equal(await getOverallSign(page), '•')

    const [nextProof = assert.fail(), nextTable = assert.fail()] = await value(t, { '3.csv': createLedger(3) })
    await checkFiles(page, { 'c.csv': nextTable })
    await checkFiles(page, { 'next.html': nextProof })
    assert.deepEqual(await page.locator('article .tables td:nth-child(2)').allInnerTexts(), ['c.csv, row 2'])
    assert.equal(await getOverallSign(page), '•')
  })

  it('say which table another copy has replaced', async (t) => {
    const [proof = assert.fail(), table = assert.fail()] = await value(t, { '1.csv': createLedger(1) })
    const { page } = await openPage(t, { client: CLIENT })
    await checkFiles(page, { 'proof.html': proof, 'edited.csv': editAmount(table) })
    await checkFiles(page, { 'untouched.csv': table })
    assert.match(await page.locator('#replaced:visible').innerText(), /edited\.csv/)
    await assertLooksRight(page, 'check-replaced-table')
  })

  it("are not proven if a workbook's format shows another value", async (t) => {
    const [proof = assert.fail(), table = assert.fail()] = await value(t, { 'a.xlsx': await createFormulaLedger(DAY) })
    const { page } = await openPage(t, { client: CLIENT })
    await checkFiles(page, { 'proof.html': proof })
    const expectedSigns = { '"1"0.00': '!', '#,##0.00': '•', '\\-0.00': '!', '0.00': '•', '#,##0.00,': '!' }
    for (const [format, sign] of Object.entries(expectedSigns)) {
      await checkFiles(page, { 'a-valued.xlsx': await replaceNumberFormat(table, '0.00', format) })
      assert.equal(await getOverallSign(page), sign, format)
    }
    await assertLooksRight(page, 'check-number-format')
  })
})
