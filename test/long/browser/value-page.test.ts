import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Page } from 'playwright-core'
import { WITHOUT_BROWSER } from '../../helpers/browser/chromium.ts'
import * as fc from '../../helpers/fast-check.ts'
import {
  LAYOUTS,
  arbitraryLedger,
  chooseAnswers,
  getRightTotal,
} from '../../helpers/addons/payments/generated-ledgers.ts'
import { DAY_MS, createUpload, openPhone, serve } from '../../helpers/browser/value-page.ts'

/** Returns the questions that the page has added since the last call, or an empty list once it shows the review. */
async function waitForQuestions(page: Page) {
  const newFieldsets = page.locator('#questions fieldset:not([data-seen])')
  await newFieldsets.or(page.locator('#review:visible')).first().waitFor()
  return newFieldsets.evaluateAll((fieldsets) =>
    fieldsets.map((fieldset) => {
      fieldset.dataset['seen'] = ''
      const choices = Array.from(fieldset.querySelectorAll('input'), ({ value }) => value)
      return {
        name: fieldset.dataset['name'] ?? '',
        legend: fieldset.querySelector('legend')?.textContent ?? '',
        choices,
      }
    }),
  )
}

describe('the payments page', { skip: WITHOUT_BROWSER }, () => {
  it('leads from the offered answers to the right total, for generated ledgers', async (t) => {
    const { url } = await serve(t)
    const page = await openPhone(t, url)
    const day = new Date(Date.now() - 3 * DAY_MS).toISOString().slice(0, 10)

    for (const layout of Object.values(LAYOUTS)) {
      const property = fc.asyncProperty(arbitraryLedger({ day, layouts: [layout] }), async (ledger) => {
        await page.reload()
        await page.setInputFiles('#file', createUpload(ledger.name, ledger.text))
        const seenLegends = new Set<string>()
        for (
          let fieldsets = await waitForQuestions(page);
          fieldsets.length > 0;
          fieldsets = await waitForQuestions(page)
        ) {
          for (const { name, legend, choices } of fieldsets) {
            assert.ok(!seenLegends.has(legend), `asked again: ${legend}`)
            seenLegends.add(legend)
            const [option = ''] = name.split(' ')
            for (const answer of chooseAnswers([ledger], option, choices))
              await page.check(`[name="${name}"][value="${answer}"]`)
          }
          await page.click('#continue')
        }
        await page.click('#confirm')
        const total = await page.locator('#result[data-state=good] strong').innerText()
        assert.ok(total.includes(`, ${getRightTotal([ledger])} ETH`), total)
      })
      await fc.assert(property, { numRuns: layout === LAYOUTS.unsigned ? 2 : 1, endOnFailure: true })
    }
  })

  it('says why a question comes back, and keeps the earlier answers', async (t) => {
    const { url } = await serve(t)
    const page = await openPhone(t, url)
    const table = 'Time (UTC),Type,Status,ETH\n2026-01-05 10:05,gift,paid,-1\n2026-01-06 10:05,quote,pending,2'
    await page.click('#more summary')
    await page.fill('#types', 'paid')
    await page.setInputFiles('#file', createUpload('a.csv', table))
    assert.match((await waitForQuestions(page))[0]?.legend ?? '', /"paid".*"Type"/)
    assert.deepEqual([await page.isChecked('[name=types][value=paid]'), await page.inputValue('#types')], [true, ''])

    await page.uncheck('[name=types][value=paid]')
    await page.click('#continue')
    await page.locator('#questions .bad').waitFor()
    await page.check('[name=types][value=paid]')
    await page.check('[name=types][value=gift]')
    assert.equal(await page.locator('#questions .bad').count(), 0)
    await page.click('#continue')
    await page.locator('#review').waitFor()
  })

  it('offers another column if the amounts look like money, and asks again if that one does too', async (t) => {
    const { url } = await serve(t)
    const page = await openPhone(t, url)
    const table = 'Time (UTC),Amount,Balance change,Gross,Asset\n2026-01-05 10:05,6100.50,2,6200.50,ETH'
    await page.setInputFiles('#file', createUpload('a.csv', table))
    assert.deepEqual((await waitForQuestions(page))[0]?.choices, ['ETH', 'Balance change', 'Gross'])
    await page.check('#questions [value=Gross]')
    await page.click('#continue')
    assert.match((await waitForQuestions(page))[0]?.legend ?? '', /"Gross"/)
    await page.locator('#questions [value="Balance change"]').last().check()
    await page.click('#continue')
    assert.match(await page.locator('#review:visible').innerText(), /amount "Balance change"/i)
  })

  it('points to the field to fill in when a file is ambiguous', async (t) => {
    const { url } = await serve(t)
    const page = await openPhone(t, url)
    const buffer = Buffer.from('Date,Amount\n01/02/2026 10:00,1.5\n')
    await page.setInputFiles('#file', { name: 'a.csv', mimeType: 'text/csv', buffer })
    await page.check('#questions [value=day-first]')
    assert.match(await page.locator('#questions').innerText(), /"01\/02\/2026 10:00" in row 2/)
  })
})
