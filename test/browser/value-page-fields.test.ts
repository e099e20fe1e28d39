import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { type TestContext, describe, it } from 'node:test'
import type { Page } from 'playwright-core'
import { WITHOUT_BROWSER } from '../helpers/browser/chromium.ts'
import { findAccessibilityProblems, measureOverflow, takeScreenshot } from '../helpers/browser/dashboard-browser.ts'
import { DAY_MS, acceptUnreadText, createUpload, openPhone, serve } from '../helpers/browser/value-page.ts'

const DAY = new Date(Date.now() - 3 * DAY_MS).toISOString().slice(0, 10)

/** Opens the page in Berlin, and leads a file without time zones to the review. */
async function reviewInBerlin(t: TestContext): Promise<Page> {
  const page = await openPhone(t, (await serve(t)).url, { timezoneId: 'Europe/Berlin', hasTouch: true })
  await page.setInputFiles('#file', createUpload('a.csv', `Date,ETH\n${DAY} 10:05,1000\n`))
  await page.getByRole('button', { name: 'Use Europe/Berlin' }).click()
  await page.click('#continue')
  await page.locator('#review').waitFor()
  return page
}

async function readValuedTable(page: Page): Promise<string> {
  const [download] = await Promise.all([page.waitForEvent('download'), page.locator('#result a').first().click()])
  return readFile(await download.path(), 'utf8')
}

describe('the fields of the payments page', { skip: WITHOUT_BROWSER }, () => {
  it('decide the result if a button has filled them in', async (t) => {
    const page = await reviewInBerlin(t)
    await page.getByRole('button', { name: 'Use UTC' }).click()
    await page.click('#confirm')
    assert.match(await readValuedTable(page), /Price time \(UTC\)/)

    await page.getByRole('button', { name: 'Use Europe/Berlin' }).click()
    assert.equal(await page.locator('#result a').count(), 0)
  })

  it('are confirmed by the first tap or slow click after typing', async (t) => {
    const page = await reviewInBerlin(t)
    const zone = page.locator('#questions [name=timezone]')
    await zone.fill('Asia/Tokyo')
    await page.tap('#confirm')
    assert.match(await readValuedTable(page), /Price time \(Asia\/Tokyo\)/)

    await zone.fill('America/Argentina/Ushuaia')
    assert.equal(await page.locator('#result a').count(), 0)
    await page.click('#confirm', { delay: 50 })
    assert.match(await readValuedTable(page), /Price time \(America\/Argentina\/Ushuaia\)/)
  })

  it('never show two time zones', async (t) => {
    const page = await reviewInBerlin(t)
    await page.click('#more summary')
    await page.fill('#timezone', 'Asia/Tokyo')
    assert.equal(await page.locator('#questions [name=timezone]').count(), 0)
    await page.tap('#confirm')
    assert.match(await readValuedTable(page), /Price time \(Asia\/Tokyo\)/)
  })

  it('let the user remove a file of rates', async (t) => {
    const page = await reviewInBerlin(t)
    await page.click('#more summary')
    await page.setInputFiles('#rates', createUpload('rates.csv', `Date,USD\n${DAY},1.1\n`))
    await page.locator('#result[data-state=bad] p').waitFor()
    assert.deepEqual([await findAccessibilityProblems(page), await measureOverflow(page)], [[], 0])
    await takeScreenshot(page, 'payments-rates')

    await page.click('#remove-rates')
    await page.click('#continue')
    await page.click('#confirm')
    assert.doesNotMatch(await readValuedTable(page), /Rate source/)
    assert.ok(await page.locator('#remove-rates').isHidden())
  })

  it('skip an unread value even if one of its rows has its own direction', async (t) => {
    const page = await openPhone(t, (await serve(t)).url)
    const table = {
      time: 'Date',
      amounts: [{ column: 'ETH' }],
      rows: [{ row: 3, treat: 'out' }],
      ignore: { 'titles-and-sheets': [] },
    }
    const rows = ['1,Logo', '2,Flyer', '4,Flyer'].map((cells) => `${DAY}T10:05:00Z,${cells}`)
    await page.setInputFiles('#file', [
      createUpload('a.csv', ['Date,ETH,Info', ...rows].join('\n')),
      createUpload('mapping.json', JSON.stringify({ version: 1, tables: [table] })),
    ])
    await page.getByRole('combobox', { name: /Flyer/ }).selectOption('skip')
    await acceptUnreadText(page)
    await page.click('#confirm')
    const valuedRows = (await readValuedTable(page)).trim().split('\n').slice(1)
    const hasProofCodes = valuedRows.map((row) => row.split(',')[3] !== '')
    assert.deepEqual(hasProofCodes, [true, false, false])
  })

  it('ask for the encoding by showing how a cell reads', async (t) => {
    const page = await openPhone(t, (await serve(t)).url)
    const text = `Date (UTC);Client;Montant ETH;Statut\n${DAY} 11:05;Hélène Roy;1;payé\n${DAY} 12:05;Luc;4;annulé\n`
    await page.setInputFiles('#file', { name: 'a.csv', mimeType: '', buffer: Buffer.from(text, 'latin1') })
    await page.getByRole('radio', { name: '“Hélène Roy” (windows-1252)' }).check()
    await takeScreenshot(page, 'payments-encoding')
    await page.click('#continue')
    await acceptUnreadText(page)
    await page.click('#confirm')
    assert.match(await page.locator('#result strong').innerText(), /^1 payment, 1 ETH/)
  })
})
