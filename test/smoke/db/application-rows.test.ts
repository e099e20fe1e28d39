import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { migrate } from '../../../src/db/schema/migrations.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import type { DayNumber } from '../../../src/protocol/days/day-record.ts'
import { createForgedRow } from '../../helpers/db/foreign-rows.ts'
import { skip } from '../../helpers/db/old-rows.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { runSqlFile, verifyDatabase } from '../../helpers/db/sql-files.ts'
import { signDay } from '../../helpers/protocol/signed-days.ts'
import { OBSERVED_AT, round } from '../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'

const GENUINE = priceRow()
/** Each file removes this row from `prices`, because it is invalid, second in its slot, and in an old signed day. */
const REMOVED = createForgedRow(GENUINE.attestation)
const PSQL_ERROR = 3

async function openDatabase(t: TestContext, file: string, applicationSql: string) {
  const database = await createTestDatabase(t)
  await database.query('ALTER TABLE prices DROP CONSTRAINT prices_slot')
  const table = openPriceTable(database)
  for (const row of [GENUINE, REMOVED]) await table.write([row])
  const { id, statement } = GENUINE.attestation
  const day = signDay((OBSERVED_AT / DAY_MS) as DayNumber, [
    { pair: statement.pair, round: statement.round, ids: [id] },
  ])
  await table.days.saveDay(day, { from: statement.round, before: round(statement.round + 1) })
  await database.query(applicationSql)

  const input = file === 'delete-invalid-rows.sql' ? (await verifyDatabase(t, database.url)).stdout : ''
  return {
    run: (...variables: string[]) =>
      runSqlFile(database.url, file, { variables: ['keep_days=14', ...variables], input }),
    hasPrice: async () =>
      (await database.query('SELECT FROM prices WHERE id = $1', [REMOVED.attestation.id])).length > 0,
    countInvoices: async () => (await database.query('SELECT FROM invoices WHERE reference IS NOT NULL')).length,
  }
}

function createInvoice(target: string, value: string): string {
  return `CREATE TABLE invoices (reference text CONSTRAINT invoice_key REFERENCES ${target}); INSERT INTO invoices VALUES ('${value}')`
}

describe("an application's foreign key", { skip }, () => {
  for (const file of ['delete-network.sql', 'delete-old-days.sql', 'delete-invalid-rows.sql', 'repair-rows.sql']) {
    for (const target of ['prices ON DELETE CASCADE', 'excluded_statements ON DELETE SET NULL']) {
      it(`to ${target} stops ${file} by default, and on request causes only a warning`, async (t) => {
        const { run, hasPrice, countInvoices } = await openDatabase(
          t,
          file,
          createInvoice(target, REMOVED.attestation.id),
        )
        const stopped = await run()
        assert.deepEqual([stopped.exitCode, await hasPrice(), await countInvoices()], [PSQL_ERROR, true, 1])
        assert.match(stopped.stderr, /invoice_key/)

        const warned = await run('protect_app_rows=off')
        assert.deepEqual([warned.exitCode, await hasPrice(), await countInvoices()], [0, false, 0])
        assert.match(warned.stderr, /invoice_key/)
      })
    }

    it(`that affects no row doesn't stop ${file}, even if it is deferred`, async (t) => {
      const { run, hasPrice } = await openDatabase(
        t,
        file,
        'CREATE TABLE invoices (a text REFERENCES prices INITIALLY DEFERRED, b text REFERENCES prices ON DELETE CASCADE)',
      )
      const { exitCode, stderr } = await run()
      assert.deepEqual([exitCode, await hasPrice()], [0, false], stderr)
    })
  }

  it('to networks stops delete-network.sql', async (t) => {
    const { run, countInvoices } = await openDatabase(
      t,
      'delete-network.sql',
      createInvoice('networks ON DELETE CASCADE', 'test-network'),
    )
    assert.deepEqual([(await run()).exitCode, await countInvoices()], [PSQL_ERROR, 1])
  })
})

it("the migration at startup warns about an application's cascading key, and about no other", async (t) => {
  const database = await createTestDatabase(t)
  await database.query(
    'CREATE TABLE invoices (a text REFERENCES prices, b text CONSTRAINT invoice_key REFERENCES prices ON DELETE SET NULL)',
  )
  const logger = new RecordingLogger()
  await migrate({ logger }, database)
  assert.equal(logger.at('warn').length, 1)
  assert.match(logger.at('warn').join(), /invoice_key/)
})
