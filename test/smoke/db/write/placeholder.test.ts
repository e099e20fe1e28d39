import assert from 'node:assert/strict'
import { it } from 'node:test'
import { PLACEHOLDER_SIGNER } from '../../../../src/db/write/prepared-database.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { alice } from '../../../helpers/protocol/statements.ts'

it('a placeholder keeps the rounds of an unused network open, reopens no others, and holds up no node', async (t) => {
  const database = await createTestDatabase(t)
  await openPriceTable(database, { network: 'empty' }).write([])
  await openPriceTable(database, { network: 'used' }).write([priceRow({ network: 'used' })])
  const quietPeriod = { signer: PLACEHOLDER_SIGNER, durationMs: 30_000 }
  for (const network of ['new', 'empty', 'used']) {
    await openPriceTable(database, { network, quietPeriod }).write([priceRow({ network })])
  }
  assert.deepEqual(await database.query('SELECT network FROM price_rounds WHERE final'), [{ network: 'used' }])

  const node = openPriceTable(database, { network: 'new', quietPeriod: { ...quietPeriod, signer: alice.address } })
  const progress = await node.reportFinality(undefined)
  assert.deepEqual([progress?.firstOpenRound, progress?.blockingNodes], [0, []])
})
