import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { describe, it } from 'node:test'
import { gunzipSync } from 'node:zlib'
import type { NamedBytes } from '../../../../src/addons/payments/files/open-spreadsheet.ts'
import { type Month, arbitraryMonthPair } from '../../../helpers/addons/payments/generated-months.ts'
import { type Books, createCsv, createWorkbook, keepBooks } from '../../../helpers/addons/payments/keep-books.ts'
import type { SavedPair } from '../../../helpers/addons/payments/save-earlier-mappings.ts'
import * as fc from '../../../helpers/fast-check.ts'

/** A refused row makes the command fail, so it may be missing. No other row may, and none may be wrong. */
function assertTrue({ payments, hasRefusedRows }: Books, month: Month): void {
  const expected = hasRefusedRows ? month.payments.filter((payment) => payments.includes(payment)) : month.payments
  assert.deepEqual(payments, expected)
}

async function assertTrueWith(mapping: string, file: NamedBytes, month: Month): Promise<void> {
  assertTrue(await keepBooks(file, month, { mapping }), month)
}

describe("November's mapping", () => {
  it("gives December's rows their true amounts, and asks nothing about November again", async () => {
    const property = fc.asyncProperty(arbitraryMonthPair, async ({ november, december }) => {
      const books = await keepBooks(createCsv(november), november)
      assertTrue(books, november)
      await assertTrueWith(books.mapping, createCsv(december), december)
      const repeated = await keepBooks(createCsv(november), november, { mapping: books.mapping })
      assert.deepEqual([repeated.payments, repeated.asked], [books.payments, []])
    })
    await fc.assert(property, { numRuns: 40 })
  })

  it("finds December's sheet in the same workbook", async () => {
    const property = fc.asyncProperty(arbitraryMonthPair, async ({ november, december }) => {
      const workbook = await createWorkbook(november, december)
      const { mapping } = await keepBooks(workbook, november, { answers: { sheet: november.name } })
      await assertTrueWith(mapping, workbook, december)
    })
    await fc.assert(property, { numRuns: 4 })
  })

  // Version 1 can't show that an unknown type has lost its minus sign. None of these shops has that change.
  it("gives December's rows their true amounts if release 5.0.0 has saved it", async (t) => {
    const bytes = await readFile(new URL('../../../vectors/mappings/e61bedcd1.json.gz', import.meta.url))
    const pairs = JSON.parse(gunzipSync(bytes).toString()) as readonly SavedPair[]
    assert.ok(pairs.length > 0)
    for (const [index, { november, december, isWorkbook, mapping }] of pairs.entries()) {
      const file = isWorkbook ? await createWorkbook(november, december) : createCsv(december)
      await assertTrueWith(mapping, file, december).catch((error: unknown) => {
        t.diagnostic(`pair ${index}: ${JSON.stringify(december.cells)}`)
        throw error
      })
    }
  })
})
