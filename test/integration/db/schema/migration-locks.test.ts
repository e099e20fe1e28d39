import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { runner } from 'node-pg-migrate'
import { Client } from 'pg'
import { buildIndexes } from '../../../../src/db/schema/indexes.ts'
import { migrate } from '../../../../src/db/schema/migrations.ts'
import { leaveWaitingBuild } from '../../../helpers/db/locks.ts'
import { type TestDatabase, createTestDatabase } from '../../../helpers/db/postgres.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { until } from '../../../helpers/until.ts'
import { OUR_MIGRATIONS } from '../../../helpers/db/legacy-migrator.ts'

const FIND_AWAITED_LOCKS = `
SELECT relation::regclass::text AS name FROM pg_locks
WHERE NOT granted AND mode = 'AccessExclusiveLock' AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`

/** Creates a database with only the first `count` migrations. */
async function createOldDatabase(t: TestContext, count: number): Promise<TestDatabase> {
  const database = await createTestDatabase(t, { migrated: false })
  const options = { ...OUR_MIGRATIONS, migrationsTable: 'pgmigrations', log: () => undefined }
  await runner({ ...options, databaseUrl: database.url, direction: 'up', count })
  return database
}

async function connect(database: TestDatabase): Promise<Client> {
  const client = new Client(database.url)
  await client.connect()
  database.defer(() => client.end())
  return client
}

async function startReading(database: TestDatabase, relation: string): Promise<{ client: Client; pid: number }> {
  const client = await connect(database)
  await client.query(`BEGIN; SELECT * FROM ${relation}`)
  const { rows } = await client.query<{ pid: number }>('SELECT pg_backend_pid() AS pid')
  return { client, pid: rows[0]?.pid ?? 0 }
}

describe('an upgrade under readers', () => {
  const VIEWS = [
    { count: 8, view: 'daily_prices' },
    { count: 15, view: 'price_finality' },
    { count: 16, view: 'price_finality' },
  ]
  for (const { count, view } of VIEWS) {
    it(`from migration ${count} locks ${view} before its tables, and no query fails`, async (t) => {
      const database = await createOldDatabase(t, count)
      const [slowReader, busyReader] = [await connect(database), await connect(database)]
      await slowReader.query(`BEGIN; SELECT * FROM ${view}`)

      const finished = new AbortController()
      const migrating = migrate({ logger: new RecordingLogger() }, database).finally(() => finished.abort())
      async function keepReading(): Promise<void> {
        while (!finished.signal.aborted) await busyReader.query(`SELECT * FROM ${view}`)
      }
      async function releaseAwaitedLocks(): Promise<object[]> {
        let awaited: object[] = []
        await until(async () => {
          awaited = await database.query(FIND_AWAITED_LOCKS)
          return awaited.length > 0
        }, 'the migration waits for the slow reader')
        await slowReader.query('COMMIT')
        return awaited
      }

      const [applied, awaited] = await Promise.all([migrating, releaseAwaitedLocks(), keepReading()])
      assert.ok(applied.includes('0017_final_when_reported'))
      assert.deepEqual(awaited, [{ name: view }])
    })
  }

  it('names the reader for which an index build of release 1.6 is waiting, and succeeds once it has ended', async (t) => {
    const database = await createOldDatabase(t, 19)
    const reader = await leaveWaitingBuild(database)
    const logger = new RecordingLogger()
    const migrating = migrate({ logger }, database)
    const warning = await until(() => logger.at('warn')[0], 'the migration warns')
    await reader.commit()

    assert.ok((await migrating).includes('0020_large_days'))
    assert.match(warning, reader.pattern)
    assert.equal(await buildIndexes({ logger }, database), 'complete')
  })

  it('gives way to a transaction that reads a table before its view', async (t) => {
    const database = await createOldDatabase(t, 16)
    const reader = await connect(database)
    // On a busy machine, the reader's own check for deadlocks could otherwise come first.
    await reader.query(`SET deadlock_timeout = '1min'; BEGIN; SELECT FROM signer_quiet_periods`)
    const migrating = migrate({ logger: new RecordingLogger() }, database)
    await until(async () => (await database.query(FIND_AWAITED_LOCKS)).length > 0, 'the migration waits')
    await reader.query('SELECT * FROM price_finality; COMMIT')
    assert.ok((await migrating).includes('0017_final_when_reported'))
  })
})

describe('an upgrade from release 1.5 under readers that never commit', () => {
  const MIGRATIONS_OF_1_5 = 18

  it("doesn't wait for a reader of a table that it leaves alone", async (t) => {
    const database = await createOldDatabase(t, MIGRATIONS_OF_1_5)
    await database.query(`INSERT INTO networks VALUES ('test-network', 600)`)
    await startReading(database, 'networks')
    const logger = new RecordingLogger()
    assert.ok((await migrate({ logger }, database)).includes('0019_readers'))
    assert.deepEqual(logger.at('warn'), [])
  })

  it('names a reader of prices, whose lock keeps a trigger from being dropped', async (t) => {
    const database = await createOldDatabase(t, MIGRATIONS_OF_1_5)
    const reader = await startReading(database, 'prices')
    const logger = new RecordingLogger()
    const migrating = migrate({ logger }, database)
    const warning = await until(() => logger.at('warn')[0], 'the migration warns')
    await reader.client.query('COMMIT')
    assert.ok((await migrating).includes('0032_drop_clock_functions'))
    assert.deepEqual(warning.match(/(?<=connection )\d+/g), [`${reader.pid}`])
  })

  for (const relation of ['current_price', 'price_finality', 'daily_prices_scaled']) {
    it(`names the reader of ${relation} and not an older reader of another table, and closes neither`, async (t) => {
      const database = await createOldDatabase(t, MIGRATIONS_OF_1_5)
      const tableReader = await startReading(database, 'networks')
      const viewReader = await startReading(database, relation)
      const logger = new RecordingLogger()
      const migrating = migrate({ logger }, database)
      const warning = await until(() => logger.at('warn')[0], 'the migration warns')
      await viewReader.client.query(`SELECT * FROM ${relation}; COMMIT`)
      assert.ok((await migrating).includes('0019_readers'))

      assert.deepEqual(warning.match(/(?<=connection )\d+/g), [`${viewReader.pid}`])
      await tableReader.client.query('SELECT * FROM current_price')
    })
  }

  it("keeps retrying if its role can't look up who holds the lock", async (t) => {
    const database = await createTestDatabase(t, { migrated: false })
    const owner = await database.createRole()
    await database.query(
      `GRANT CREATE ON SCHEMA public TO ${owner.role}; REVOKE SELECT ON pg_stat_activity FROM PUBLIC`,
    )
    const options = { ...OUR_MIGRATIONS, migrationsTable: 'pgmigrations', log: () => undefined }
    await runner({ ...options, databaseUrl: owner.url, direction: 'up', count: MIGRATIONS_OF_1_5 })
    const reader = await startReading(database, 'current_price')

    const logger = new RecordingLogger()
    async function commitAfterWarning(): Promise<void> {
      await until(() => logger.at('warn')[0], 'the migration warns')
      await reader.client.query('COMMIT')
    }
    const [applied] = await Promise.all([migrate({ logger }, owner), commitAfterWarning()])
    assert.ok(applied.includes('0019_readers'))
  })

  it('keeps the options and grants that an administrator has given the views', async (t) => {
    const database = await createOldDatabase(t, MIGRATIONS_OF_1_5)
    await database.query(`
      ALTER VIEW current_price SET (security_invoker = on, security_barrier = on);
      GRANT SELECT ON current_price TO PUBLIC`)
    const read = (): Promise<object[]> =>
      database.query(`SELECT reloptions, relacl FROM pg_class WHERE relname = 'current_price'`)
    const before = await read()
    await migrate({ logger: new RecordingLogger() }, database)
    assert.deepEqual(await read(), before)
  })
})

describe('an upgrade from release 1.6', () => {
  const MIGRATIONS_OF_1_6 = 19

  it('needs no new grant', async (t) => {
    const database = await createOldDatabase(t, MIGRATIONS_OF_1_6)
    const { role } = await database.createRole()
    await database.query(`
      ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
      GRANT SELECT ON ALL TABLES IN SCHEMA public TO ${role}`)
    const reader = await connect(database)
    const read = `SELECT FROM current_price, daily_prices; SELECT FROM daily_prices('Japan')`
    await reader.query(`SET ROLE ${role}; ${read}`)

    const logger = new RecordingLogger()
    assert.ok((await migrate({ logger }, database)).includes('0021_advice'))
    assert.deepEqual(logger.at('warn'), [])
    await reader.query(read)
  })
})
