import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'

const createRow = (pair: string, time: string) => priceRow({ pair, observedAt: Date.parse(time) })

it('lists each day on which any pair of the network has a price', async (t) => {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  assert.deepEqual(await table.days.listStoredDays(), [])

  await table.write([
    createRow('BTC-USD', '2025-01-05T12:00:00Z'),
    createRow('ETH-USD', '2025-01-01T00:00:00Z'),
    createRow('ETH-USD', '2025-01-01T23:59:59Z'),
    createRow('ETH-USD', '2025-01-02T00:00:00Z'),
    createRow('ETH-USD', '2025-01-05T00:00:00Z'),
  ])
  await openPriceTable(database, { network: 'other' }).write([priceRow({ network: 'other', observedAt: 0 })])
  assert.deepEqual((await table.days.listStoredDays()).toSorted(), ['2025-01-01', '2025-01-02', '2025-01-05'])
})
