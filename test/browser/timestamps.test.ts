import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { Page } from 'playwright-core'
import { DAY_MS } from '../../src/lib/time.ts'
import { toBase64 } from '../../src/protocol/hex.ts'
import { createReceipt } from '../../src/addons/receipts/write-file.ts'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import { defer } from '../helpers/defer.ts'
import { proveByDay } from '../helpers/protocol/signed-days.ts'
import { alice, attest, bob, carol, statement } from '../helpers/protocol/statements.ts'
import { FakeNode, startApi } from '../helpers/api/test-api.ts'
import { type TimeStampAuthority, WITHOUT_OPENSSL, createAuthority } from '../helpers/protocol/timestamp-authority.ts'
import { TIMEOUT_MS } from '../helpers/until.ts'

const SIGNERS = [alice, bob, carol].map(({ address }) => address)
const EXISTED =
  /^The prices of the day existed on \d+ \w+ \d{4} at \d\d:\d\d UTC, according to a timestamp from Local Trust GmbH\.$/
const NOT_CLAIMED = /Without an independent timestamp, all signers together could have written/

async function openPage(t: TestContext): Promise<Page> {
  const context = await (await openBrowser()).newContext()
  context.setDefaultTimeout(TIMEOUT_MS)
  defer(t, () => context.close())
  return context.newPage()
}

// All receipts share this time. Two different prices would give the day two conflicting records.
const OBSERVED_AT = Date.now() - 2 * DAY_MS

function createStampedReceipt(authority: TimeStampAuthority): string {
  const price = attest(statement({ observedAt: OBSERVED_AT }), alice, bob, carol)
  const proof = proveByDay(price)
  const stamp = { ...authority.stampText(JSON.stringify(proof.signed)), historyPath: [] }
  return createReceipt(price, { disputed: false, signedDay: { ...proof, stamp } })
}

describe('the timestamp of a receipt', { skip: WITHOUT_BROWSER || WITHOUT_OPENSSL }, () => {
  it("is verified offline by the check page, using the timestamp authorities of the page's node", async (t) => {
    const [authority, other] = [await createAuthority(t), await createAuthority(t, { curve: 'P-256' })]
    const described = { client: { signers: SIGNERS, minimum: 3 }, stampRoots: [toBase64(authority.root)] }
    const { server } = await startApi(t, { components: { view: Object.assign(new FakeNode(), { described }) } })
    const page = await openPage(t)
    await page.goto(`${server.url}/check`)
    await page.context().setOffline(true)
    const receipts = [authority, other].map(createStampedReceipt)
    await page.setInputFiles(
      '#files',
      receipts.map((html, index) => ({ name: `${index}.html`, mimeType: '', buffer: Buffer.from(html) })),
    )
    await page.locator('#summary:focus').waitFor()
    const [known = '', unknown = ''] = await page
      .locator('article.good li:has-text("timestamp"):not(:has-text("was not accepted"))')
      .allInnerTexts()
    assert.match(known, EXISTED)
    assert.match(unknown, NOT_CLAIMED)
  })
})
