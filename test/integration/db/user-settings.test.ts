// Settings of the user's Postgres and psql that differ from the defaults. The quick tests are in test/smoke/db.

import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { migrate } from '../../../src/db/schema/migrations.ts'
import { openShell, skip as withoutPgDump } from '../../helpers/db/backup-shell.ts'
import { setForDatabase } from '../../helpers/db/database-settings.ts'
import { startHostedPostgres } from '../../helpers/db/hosted-postgres.ts'
import { createHistory, network, skip } from '../../helpers/db/old-rows.ts'
import { query } from '../../helpers/db/postgres-server.ts'
import { createTestDatabase, startOwnPostgres } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { runSqlFile, verifyDatabase } from '../../helpers/db/sql-files.ts'
import { price } from '../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'
import { until } from '../../helpers/until.ts'

const DISPUTED_ROWS = [priceRow({ price: price('1') }), priceRow({ price: price('2') })]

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

async function openShellWithPsqlrc(t: TestContext) {
  const shell = await openShell(t)
  await writeFile(join(shell.directory, 'psqlrc'), '\\set AUTOCOMMIT off\n')
  return (commands: string, url: string) => shell.succeed(`export PSQLRC=psqlrc; ${commands}`, url)
}

describe('an administrator without ADMIN on prices_reader', { skip }, () => {
  it("gets an error for the role's settings, but only after the privileges have been granted", async (t) => {
    const { adminUrl, superuserUrl } = await startHostedPostgres(t, 'rds')
    await migrate({ logger: new RecordingLogger() }, { url: adminUrl })
    await query(superuserUrl, 'CREATE ROLE prices_reader LOGIN')
    const { exitCode, stderr } = await runSqlFile(adminUrl, 'prices-reader.sql', { variables: ['ON_ERROR_STOP=1'] })
    assert.equal(exitCode, 3)
    assert.match(stderr, /permission denied to alter role/)
    const granted = await query(adminUrl, "SELECT WHERE has_table_privilege('prices_reader', 'prices', 'SELECT')")
    assert.equal(granted.length, 1)
  })
})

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
        await succeed('gossip-price merge prices.dump --unchecked', restored.url)
        assert.deepEqual(await restored.query('TABLE day_stamps'), await original.query('TABLE day_stamps'))
      },
    )
  }
})
