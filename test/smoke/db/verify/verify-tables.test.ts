import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createRowReader } from '../../../../src/db/verify/row-reader.ts'
import { verifyTables } from '../../../../src/db/verify/verify-tables.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { INTERVAL_MS, OBSERVED_AT } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const MOVE_ROUND = 'round = round - 1000'
const MOVE_TIME = `observed_time = observed_time - interval '1 year'`

function sqlInsertCopies(changes: string, count = 1): string {
  return `
    CREATE TEMPORARY TABLE changed AS TABLE original;
    UPDATE changed SET ${changes};
    INSERT INTO prices SELECT changed.* FROM changed, generate_series(1, ${count});
    DROP TABLE changed;`
}

it('an audit of a period skips the blocks of other days, but finds forged rows that no index lists', async (t) => {
  const database = await createTestDatabase(t)
  await openPriceTable(database).write([priceRow()])
  const setIndexing = (isOn: boolean) =>
    database.query(`UPDATE pg_index SET indisready = ${isOn} WHERE indrelid = 'prices'::regclass`)

  // With this fill factor, each row takes a block. Every forged row is thus alone in its batch, between skipped batches.
  await database.query(
    'ALTER TABLE prices DISABLE TRIGGER USER, SET (fillfactor = 10); CREATE TABLE original AS TABLE prices',
  )
  const insertOtherDays = sqlInsertCopies(`round = round - 2000, ${MOVE_TIME}`, 127)
  await setIndexing(false)
  for (const changes of ['price = 1', `price = 2, ${MOVE_ROUND}`, `price = 3, ${MOVE_TIME}`]) {
    await database.query(insertOtherDays + sqlInsertCopies(changes))
  }
  await database.query(insertOtherDays)
  await setIndexing(true)

  const source = createRowReader({ logger: new RecordingLogger() }, { url: database.url })
  const pricesByBatch: number[][] = []
  const conflicts: string[] = []
  try {
    await verifyTables({
      source,
      range: await source.select({ fromMs: OBSERVED_AT, toMs: OBSERVED_AT + INTERVAL_MS }),
      concurrency: 1,
      validate: async (rows) => {
        pricesByBatch.push(rows.map(({ price }) => Number(price)))
        return []
      },
      onInvalidRow: ({ faults }) => conflicts.push(...faults.map(({ code }) => code)),
    })
  } finally {
    await source.close()
  }

  // The first batch has the genuine row, and the last one is always read.
  assert.deepEqual(pricesByBatch.slice(1), [[1], [2], [3], []])
  assert.deepEqual(conflicts, ['slot-taken', 'slot-taken', 'slot-taken'])
})
