import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { WITHOUT_BROWSER } from '../helpers/browser/chromium.ts'
import { takeScreenshot } from '../helpers/browser/dashboard-browser.ts'
import { DAY_MS, createUpload, openPhone, serve } from '../helpers/browser/value-page.ts'
import { testSigner } from '../helpers/protocol/statements.ts'

const DAY = new Date(Date.now() - 3 * DAY_MS).toISOString().slice(0, 10)
const LEDGER = createUpload('april.csv', `Time,Amount\n${DAY}T10:05:00Z,2 ETH\n`)

describe('the network of the payments page', { skip: WITHOUT_BROWSER }, () => {
  it('is loaded again at each Confirm, which keeps the form', async (t) => {
    const { url, files } = await serve(t)
    const realNetwork = files.get('v1/network') ?? assert.fail()
    const client = { network: 'test-simulated', signers: [testSigner(9).address], minimum: 1 }
    files.set('v1/network', JSON.stringify({ simulated: true, client, constants: { pairs: ['ETH-USD', 'BTC-USD'] } }))
    const page = await openPhone(t, url)
    await page.locator('#simulated').waitFor()
    await page.click('#more summary')
    await page.selectOption('#rule', 'close')
    await page.setInputFiles('#file', LEDGER)
    await page.locator('#review').waitFor()

    files.set('v1/network', realNetwork)
    await page.click('#confirm')
    assert.equal(await page.locator('#result:not([data-state=working]):has(p)').getAttribute('data-state'), 'good')
    assert.equal(await page.inputValue('#rule'), 'close')
    assert.deepEqual(await page.locator('#pair option').allTextContents(), ['ETH-USD'])
    assert.ok(await page.locator('#simulated').isHidden())
  })

  it('can be loaded at the next Confirm if the node was restarting', async (t) => {
    const page = await openPhone(t, (await serve(t)).url)
    await page.setInputFiles('#file', LEDGER)
    await page.locator('#review').waitFor()
    await page.route('**/v1/network', (route) => route.fulfill({ status: 502 }))
    await page.click('#confirm')
    await page.locator('#result[data-state=bad] p').waitFor()

    await page.unrouteAll()
    await page.click('#confirm')
    await page.locator('#result[data-state=good] a').first().waitFor()
  })

  it('needs a file of rates for another currency, and says which field takes it', async (t) => {
    const page = await openPhone(t, (await serve(t)).url)
    await page.click('#more summary')
    await page.fill('#currency', 'gbp')
    await page.setInputFiles('#file', LEDGER)
    const advice = await page.locator('#result[data-state=bad] p').innerText()
    assert.match(advice, /GBP.*“Exchange rates[^”]*”$/)
    assert.doesNotMatch(advice, /EUR|--/)
    await takeScreenshot(page, 'payments-missing-rates')
  })
})
