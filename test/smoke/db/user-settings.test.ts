// Settings of the user's Postgres and psql that differ from the defaults. The slower tests are in test/integration/db.

import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { Client } from 'pg'
import { PostgresPriceHistory } from '../../../src/db/read/price-history.ts'
import { migrate } from '../../../src/db/schema/migrations.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import type { UtcDay } from '../../../src/protocol/history.ts'
import { setForDatabase } from '../../helpers/db/database-settings.ts'
import { network } from '../../helpers/db/old-rows.ts'
import { query } from '../../helpers/db/postgres-server.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { readHistoryRoot } from '../../helpers/db/price-history-contract.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { defer } from '../../helpers/defer.ts'
import { listPackagedFiles, readRepositoryFile } from '../../helpers/documents.ts'
import { INTERVAL_MS, OBSERVED_AT, price } from '../../helpers/protocol/statements.ts'
import { RecordingCounters, RecordingLogger } from '../../helpers/recorders.ts'

const DISPUTED_ROWS = [priceRow({ price: price('1') }), priceRow({ price: price('2') })]

describe('session_replication_role = replica', () => {
  it('makes a migration warn, with the remedy', async (t) => {
    const database = await createTestDatabase(t)
    await setForDatabase(database, 'session_replication_role = replica')
    const logger = new RecordingLogger()
    await migrate({ logger }, database)
    assert.match(logger.at('warn').join(), /ALTER DATABASE \S+ RESET session_replication_role.*restart the nodes/)
  })
})

describe('AUTOCOMMIT off in .psqlrc', () => {
  it('cannot affect the files in sql/ that change data, because they commit or turn it on', () => {
    const paths = listPackagedFiles('sql').filter((path) => path.endsWith('.sql') && !path.endsWith('queries.sql'))
    assert.notEqual(paths.length, 0)
    assert.deepEqual(
      paths.filter((path) => !/^(?:COMMIT;|\\set AUTOCOMMIT on)$/m.test(readRepositoryFile(path))),
      [],
    )
  })
})

describe('an SQL editor, which sends a whole file at once', () => {
  for (const file of ['prices-migrator', 'prices-writer', 'prices-reader', 'rate']) {
    it(`can still use its connection after ${file}.sql has failed`, async (t) => {
      const database = await createTestDatabase(t, { migrated: false })
      const client = new Client((await database.createRole()).url)
      await client.connect()
      database.defer(() => client.end())
      await assert.rejects(client.query(readRepositoryFile(`sql/${file}.sql`)))
      assert.equal((await client.query('SELECT 1')).rowCount, 1)
    })
  }
})

async function createReader(t: TestContext) {
  const database = await createTestDatabase(t, { migrated: false })
  await database.query(`
    CREATE FUNCTION secure_new_tables() RETURNS event_trigger LANGUAGE plpgsql AS $$
    DECLARE created text;
    BEGIN
      FOR created IN SELECT object_identity FROM pg_event_trigger_ddl_commands() WHERE object_type = 'table' LOOP
        EXECUTE format('ALTER TABLE %s ENABLE ROW LEVEL SECURITY', created);
      END LOOP;
    END $$;
    CREATE EVENT TRIGGER secure ON ddl_command_end WHEN TAG IN ('CREATE TABLE') EXECUTE FUNCTION secure_new_tables();
    CREATE TABLE orders ()`)
  await openPriceTable(database).write([priceRow()])
  const reader = await database.createRole()

  const client = new Client(database.url)
  await client.connect()
  database.defer(() => client.end())
  const hints: string[] = []
  client.on('notice', ({ severity, hint }) => severity === 'WARNING' && hints.push(hint ?? ''))
  /** Returns the hints of the file's warnings. */
  async function runRoleFile(): Promise<string[]> {
    await client.query(readRepositoryFile('sql/prices-reader.sql').replaceAll('prices_reader', reader.role))
    return hints.splice(0)
  }
  return { database, reader, runRoleFile }
}

describe('row-level security on new tables', () => {
  it("makes the reader's file warn, with the statements that turn it off for all our tables", async (t) => {
    const { database, reader, runRoleFile } = await createReader(t)
    const [hint = ''] = await runRoleFile()
    assert.deepEqual(await query(reader.url, 'TABLE prices'), [])

    await database.query(hint.slice(hint.indexOf('ALTER')))
    assert.equal((await query(reader.url, 'TABLE prices')).length, 1)
    assert.deepEqual(await database.query('SELECT relname FROM pg_class WHERE relrowsecurity'), [{ relname: 'orders' }])
    assert.deepEqual(await runRoleFile(), [])
  })

  it('is not reported where a policy shows all rows to the reader, or if that role bypasses it', async (t) => {
    const { database, reader, runRoleFile } = await createReader(t)
    await database.query(`
      CREATE POLICY everything ON prices FOR SELECT TO ${reader.role} USING (true);
      CREATE POLICY everything ON signed_days USING (true);
      CREATE POLICY everything ON networks TO pg_monitor USING (true)`)
    const [hint = ''] = await runRoleFile()
    assert.doesNotMatch(hint, /public\.(prices|signed_days) /)
    assert.match(hint, /public\.networks /)

    await database.query(`ALTER ROLE ${reader.role} BYPASSRLS`)
    assert.deepEqual(await runRoleFile(), [])
  })
})

describe('standard_conforming_strings = off', () => {
  const SETTING = 'standard_conforming_strings = off'

  it("does not change a node's history", async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write([...DISPUTED_ROWS, priceRow({ pair: 'BTC-USD' })])
    async function readRoot(): Promise<unknown> {
      const components = { clock: systemClock, counters: new RecordingCounters(), logger: new RecordingLogger() }
      const history = new PostgresPriceHistory(components, { url: database.url, network, intervalMs: INTERVAL_MS })
      defer(t, () => history.close())
      return readHistoryRoot(history, { fromDay: 0 as UtcDay, untilMs: OBSERVED_AT + DAY_MS })
    }
    const expected = await readRoot()
    await setForDatabase(database, SETTING)
    assert.deepEqual(await readRoot(), expected)
  })

  it('does not apply to migrations, whose patterns have backslashes', async (t) => {
    const database = await createTestDatabase(t, { migrated: false })
    await database.query(`
      CREATE FUNCTION require_standard_strings() RETURNS event_trigger LANGUAGE plpgsql
        AS $$ BEGIN ASSERT current_setting('standard_conforming_strings') = 'on'; END $$;
      CREATE EVENT TRIGGER standard_strings ON ddl_command_end EXECUTE FUNCTION require_standard_strings()`)
    await setForDatabase(database, SETTING)
    assert.notDeepEqual(await migrate({ logger: new RecordingLogger() }, database), [])
  })

  it('cannot affect the files in sql/, whose plain strings have no backslash', () => {
    const tokens = /--.*|E'[^']*'|'[^']*'/g
    for (const path of listPackagedFiles('sql').filter((name) => name.endsWith('.sql'))) {
      const plainStrings =
        readRepositoryFile(path)
          .match(tokens)
          ?.filter((token) => token.startsWith("'")) ?? []
      assert.deepEqual(
        plainStrings.filter((text) => text.includes('\\')),
        [],
        path,
      )
    }
  })
})
