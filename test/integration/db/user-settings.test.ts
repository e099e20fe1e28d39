// Settings of the user's Postgres and psql that differ from the defaults.

import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { Client } from 'pg'
import { PostgresPriceHistory } from '../../../src/db/read/price-history.ts'
import { migrate } from '../../../src/db/schema/migrations.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import type { UtcDay } from '../../../src/protocol/history.ts'
import { openShell, skip as withoutPgDump } from '../../helpers/db/backup-shell.ts'
import { createHistory, network, skip } from '../../helpers/db/old-rows.ts'
import { query } from '../../helpers/db/postgres-server.ts'
import { type TestDatabase, createTestDatabase, startOwnPostgres } from '../../helpers/db/postgres.ts'
import { readHistoryRoot } from '../../helpers/db/price-history-contract.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { runSqlFile, verifyDatabase } from '../../helpers/db/sql-files.ts'
import { defer } from '../../helpers/defer.ts'
import { listPackagedFiles, readRepositoryFile } from '../../helpers/documents.ts'
import { INTERVAL_MS, OBSERVED_AT, price } from '../../helpers/protocol/statements.ts'
import { RecordingCounters, RecordingLogger } from '../../helpers/recorders.ts'
import { until } from '../../helpers/until.ts'

const DISPUTED_ROWS = [priceRow({ price: price('1') }), priceRow({ price: price('2') })]

async function setForDatabase(database: TestDatabase, setting: string): Promise<void> {
  await database.query(`ALTER DATABASE ${new URL(database.url).pathname.slice(1)} SET ${setting}`)
}

async function listMigrationWarnings(url: string): Promise<readonly string[]> {
  const logger = new RecordingLogger()
  await migrate({ logger }, { url })
  return logger.at('warn')
}

function findStatement(warning: string | undefined): string {
  return /`(ALTER [^`]*)`/.exec(warning ?? '')?.[1] ?? assert.fail(`no statement in the warning ${warning}`)
}

describe('session_replication_role = replica', () => {
  it('makes a migration warn, with the statement that resets it wherever it was set', async (t) => {
    const { url } = await startOwnPostgres(t)
    const { username: role, pathname } = new URL(url)
    const database = pathname.slice(1)
    async function waitForValue(value: string): Promise<void> {
      await query(url, 'SELECT pg_reload_conf()')
      const hasValue = `SELECT WHERE current_setting('session_replication_role') = '${value}'`
      await until(async () => (await query(url, hasValue)).length === 1, `the setting is ${value}`)
    }

    assert.deepEqual(await listMigrationWarnings(url), [])
    const targets = [
      `DATABASE ${database}`,
      `ROLE ${role}`,
      `ROLE ${role} IN DATABASE ${database}`,
      'ROLE ALL',
      'SYSTEM',
    ]
    for (const target of targets) {
      await query(url, `ALTER ${target} SET session_replication_role = replica`)
      await waitForValue('replica')
      const [warning] = await listMigrationWarnings(url)
      await query(url, findStatement(warning))
      await waitForValue('origin')
    }
  })

  it('makes a node warn, and following that warning hides the disputed rows', { skip }, async (t) => {
    const database = await createTestDatabase(t)
    await setForDatabase(database, 'session_replication_role = replica')
    const logger = new RecordingLogger()
    await openPriceTable(database, { logger }).write(DISPUTED_ROWS)
    assert.equal((await database.query('TABLE undisputed_prices')).length, 1)

    await database.query(findStatement(logger.at('warn')[0]))
    const findings = await verifyDatabase(t, database.url)
    assert.equal(findings.exitCode, 1)
    const { exitCode, stderr } = await runSqlFile(database.url, 'delete-invalid-rows.sql', { input: findings.stdout })
    assert.equal(exitCode, 0, stderr)
    assert.deepEqual(await database.query('TABLE undisputed_prices'), [])
    assert.equal((await database.query('TABLE prices')).length, 1)
  })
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

async function openShellWithPsqlrc(t: TestContext) {
  const shell = await openShell(t)
  await writeFile(join(shell.directory, 'psqlrc'), '\\set AUTOCOMMIT off\n')
  return (commands: string, url: string) => shell.succeed(`export PSQLRC=psqlrc; ${commands}`, url)
}

describe('AUTOCOMMIT off in .psqlrc', { skip }, () => {
  it('does not undo the role files and rate.sql', async (t) => {
    const { url } = await startOwnPostgres(t)
    await migrate({ logger: new RecordingLogger() }, { url })
    const succeed = await openShellWithPsqlrc(t)
    for (const file of ['prices-migrator', 'prices-writer', 'prices-reader', 'rate']) {
      await succeed(`gossip-price psql -v ON_ERROR_STOP=1 -f sql/${file}.sql`, url)
    }
    assert.equal((await query(url, "SELECT FROM pg_roles WHERE starts_with(rolname, 'prices_')")).length, 3)
    await query(url, 'TABLE rate')
  })

  it('does not keep delete-old-days.sql from committing', async (t) => {
    const database = await createHistory(t)
    const succeed = await openShellWithPsqlrc(t)
    const before = await database.query('SELECT FROM prices')
    await succeed(`gossip-price psql -v network=${network} -v keep_days=90 -f sql/delete-old-days.sql`, database.url)
    assert.ok((await database.query('SELECT FROM prices')).length < before.length)
  })

  it('applies to gossip-price psql, unless it gets -X', async (t) => {
    const database = await createTestDatabase(t)
    const succeed = await openShellWithPsqlrc(t)
    await succeed(`gossip-price psql -c "INSERT INTO networks VALUES ('discarded', 1)"`, database.url)
    await succeed(`gossip-price psql -X -c "INSERT INTO networks VALUES ('kept', 1)"`, database.url)
    assert.deepEqual(await database.query('SELECT network FROM networks'), [{ network: 'kept' }])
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

  it('lets a file read its number', { skip }, async (t) => {
    const database = await createHistory(t)
    await setForDatabase(database, SETTING)
    const { exitCode, stderr } = await runSqlFile(database.url, 'delete-old-days.sql', { variables: ['keep_days= 90'] })
    assert.equal(exitCode, 0, stderr)
  })

  for (const side of ['original', 'restored'] as const) {
    it(
      `in the ${side} database keeps the backslashes of a dump with INSERT statements`,
      { skip: withoutPgDump },
      async (t) => {
        const databases = { original: await createTestDatabase(t), restored: await createTestDatabase(t) }
        const { original, restored } = databases
        await openPriceTable(original).write([priceRow()])
        const record = String.raw`{"note": "a\"b\\c"}`
        await original.query("INSERT INTO day_stamps VALUES ($1, 1, $2, 'token', now())", [network, record])
        await setForDatabase(databases[side], SETTING)

        const { succeed } = await openShell(t)
        await succeed('pg_dump --inserts --file=prices.dump "$GP_DATABASEURL"', original.url)
        await succeed('awk -f sql/restore-backup.awk prices.dump | gossip-price psql -X', restored.url)
        assert.deepEqual(await restored.query('TABLE day_stamps'), await original.query('TABLE day_stamps'))
      },
    )
  }
})
