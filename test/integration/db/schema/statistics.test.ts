import assert from 'node:assert/strict'
import { it } from 'node:test'
import { collectMissingStatistics } from '../../../../src/db/schema/statistics.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

/** Makes the table large enough to need statistics. With this fill factor, every row takes a page. */
const COPY_ROW = `
ALTER TABLE prices SET (fillfactor = 10);
INSERT INTO prices
SELECT (jsonb_populate_record(prices, jsonb_build_object('id', '0x' || lpad(to_hex(copy), 64, '0'), 'pair', 'T' || copy || '-USD'))).*
FROM prices, generate_series(1, 150) AS copy`

it('a large table without statistics is analyzed once, and a role that may not do that warns', async (t) => {
  const database = await createTestDatabase(t)
  const reader = await database.createRole()
  await database.query(`GRANT SELECT ON prices TO ${reader.role}`)
  const collect = async (url: string) => {
    const logger = new RecordingLogger()
    await collectMissingStatistics({ logger }, { url, signal: t.signal })
    const statistics = await database.query(`SELECT FROM pg_stats WHERE tablename = 'prices'`)
    return { logged: logger.lines.map(({ level }) => level), hasStatistics: statistics.length > 0 }
  }

  await openPriceTable(database).write([priceRow()])
  assert.deepEqual(await collect(reader.url), { logged: [], hasStatistics: false })

  await database.query(COPY_ROW)
  assert.deepEqual(await collect(reader.url), { logged: ['warn'], hasStatistics: false })
  assert.deepEqual(await collect(database.url), { logged: ['info'], hasStatistics: true })
  assert.deepEqual(await collect(database.url), { logged: [], hasStatistics: true })
  assert.deepEqual(await collect(reader.url), { logged: [], hasStatistics: true })
})
