import assert from 'node:assert/strict'
import { it } from 'node:test'
import { toPriceJson, toProvedPriceJson } from '../../../../src/api/formats/price-json.ts'
import { createDatabase, getId, rowAt } from '../../../helpers/db/short-history.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceReader, openPriceTable } from '../../../helpers/db/price-tables.ts'
import { alice, bob, carol, dave, price } from '../../../helpers/protocol/statements.ts'

it('lists without signatures have the same JSON as those with them, also if rows are malformed', async (t) => {
  const changedRows = [rowAt(1, [dave, alice]), rowAt(2, [carol]), rowAt(3, [bob, dave, carol, alice]), rowAt(4)]
  const database = await createDatabase(t, [rowAt(0), rowAt(0, [bob, carol]), ...changedRows])
  await openPriceTable(database).write([priceRow({ price: price('1') })])
  const reader = openPriceReader(database)

  async function compareLists(limit: number): Promise<number> {
    const [whole, short] = [await reader.listPrices({ limit }), await reader.listPriceSummaries({ limit })]
    assert.deepEqual([short.prices.map(toPriceJson), short.next], [whole.prices.map(toPriceJson), whole.next])
    return short.prices.length
  }
  const { prices } = await reader.listPriceSummaries({ limit: 1 })
  assert.ok(prices.every((row) => 'signers' in row))
  // @ts-expect-error -- a row without signatures must not get into a proof
  const signatures = prices.flatMap((row) => toProvedPriceJson(row).proof.signatures)
  assert.deepEqual(signatures, [])
  assert.deepEqual([await compareLists(2), await compareLists(10)], [2, 6])

  await database.query(`
    ALTER TABLE prices DISABLE TRIGGER USER, DROP CONSTRAINT sign_data_format, DROP CONSTRAINT signer_count_exact`)
  const changes = [
    `'7'`,
    `jsonb_set(sign_data, '{0,signature}', '"no hex"')`,
    // This row is still readable, although its signers are neither sorted nor unique.
    `jsonb_build_array(sign_data -> 2) || sign_data`,
  ]
  for (const [index, change] of changes.entries()) {
    await database.query(`UPDATE prices SET sign_data = ${change} WHERE id = $1`, [changedRows.map(getId)[index]])
  }
  assert.equal(await compareLists(10), 4)
  await database.query('ALTER TABLE prices ADD CONSTRAINT sign_data_format CHECK (is_sign_data(sign_data)) NOT VALID')
  assert.equal(await compareLists(10), 4)
})
