import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Client } from 'pg'
import { READ_LATEST_ROUNDS } from '../../../../src/db/read/price-reader-sql.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { addRarePairs, fillLargeTable } from '../../../helpers/db/unsigned-rows.ts'

/** Nearly empty pages give the indexes of a small table the sizes and depths that decide the plans for a large one. */
const INFLATE_INDEXES = `
DO $$
DECLARE name regclass;
BEGIN
  FOR name IN SELECT indexrelid FROM pg_index WHERE indrelid = 'prices'::regclass LOOP
    EXECUTE format('ALTER INDEX %s SET (fillfactor = 10); REINDEX INDEX %1$s', name);
  END LOOP;
END $$`

const READ_PAIR = 'SELECT time FROM current_price WHERE network = $1 AND pair = $2'
const QUERIES = [
  { text: 'SELECT time FROM current_price', values: [], maxPages: 70 },
  { text: READ_PAIR, values: ['old-simulated', 'ETH-USD'], maxPages: 50 },
  { text: READ_PAIR, values: ['large', 'ETH-USD'], maxPages: 50 },
  { text: 'SELECT * FROM price_of($1, $2)', values: ['large', 'NEW-USD'], maxPages: 50 },
  { text: READ_LATEST_ROUNDS, values: ['large', 'OLD-USD'], maxPages: 40 },
  { text: READ_LATEST_ROUNDS, values: ['large', 'ETH-USD'], maxPages: 40 },
]

it("the newest round of a pair is found without reading any pair's history", async (t) => {
  const database = await createTestDatabase(t)
  await fillLargeTable(database.url, { rows: 2_000 })
  await addRarePairs(database.url)
  await database.query(INFLATE_INDEXES)
  const client = new Client(database.url)
  await client.connect()
  database.defer(() => client.end())

  type Plan = Record<'Shared Hit Blocks' | 'Shared Read Blocks', number>
  for (const { text, values, maxPages } of QUERIES) {
    // The first run also reads the catalog.
    await client.query(text, values)
    const { rows } = await client.query<{ 'QUERY PLAN': [{ Plan: Plan }] }>(
      `EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) ${text}`,
      values,
    )
    const [{ Plan: plan }] = rows[0]?.['QUERY PLAN'] ?? assert.fail()
    const pages = plan['Shared Hit Blocks'] + plan['Shared Read Blocks']
    assert.ok(pages <= maxPages, `${pages} pages for ${JSON.stringify(values)} of ${text}`)
  }
})
