import assert from 'node:assert/strict'
import { type TestContext, it } from 'node:test'
import { PostgresPriceHistory } from '../../../../src/db/read/price-history.ts'
import type { HistoryRange, UtcDay } from '../../../../src/protocol/history.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { INTERVAL_MS, OBSERVED_AT } from '../../../helpers/protocol/statements.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'

const ALL: HistoryRange = { fromDay: 0 as UtcDay, untilMs: OBSERVED_AT }

async function openHistory(t: TestContext) {
  const database = await createTestDatabase(t)
  const logger = new RecordingLogger()
  const history = new PostgresPriceHistory(
    { clock: new ManualClock(), counters: new RecordingCounters(), logger },
    { url: database.url, network: 'test-network', intervalMs: INTERVAL_MS },
  )
  database.defer(() => history.close())
  return { database, logger, history }
}

it('logs once that its queries time out, and once that they work again', async (t) => {
  const { database, logger, history } = await openHistory(t)
  // Every query on this view fails with the error code of a statement timeout.
  await database.query(`
    CREATE FUNCTION time_out() RETURNS boolean STABLE LANGUAGE plpgsql AS 'BEGIN RAISE query_canceled; END';
    ALTER TABLE equivocations RENAME TO working;
    CREATE VIEW equivocations AS SELECT * FROM working WHERE time_out()`)
  for (let attempt = 0; attempt < 2; attempt++) await assert.rejects(history.readDays(ALL), { code: 'other' })
  assert.equal(logger.at('warn').length, 1)

  await database.query('DROP VIEW equivocations; ALTER TABLE working RENAME TO equivocations')
  for (let attempt = 0; attempt < 2; attempt++) assert.deepEqual(await history.readDays(ALL), [])
  assert.deepEqual([logger.at('warn').length, logger.at('info').length], [1, 1])
})

it('logs nothing before the migrations have run, or when it is closed', async (t) => {
  const { database, logger, history } = await openHistory(t)
  await database.query('ALTER TABLE prices RENAME TO missing')
  await assert.rejects(history.readDays(ALL), { code: 'not-migrated' })
  await history.close()
  await assert.rejects(history.readDays(ALL), { code: 'other' })
  assert.deepEqual(logger.at('warn'), [])
})
