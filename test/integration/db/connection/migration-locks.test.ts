import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { runner } from 'node-pg-migrate'
import { Client } from 'pg'
import { MIGRATIONS_DIRECTORY } from '../../../../src/db/connection/migration-status.ts'
import { migrate } from '../../../../src/db/connection/migrations.ts'
import { type TestDatabase, createTestDatabase } from '../../../helpers/db/postgres.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { until } from '../../../helpers/until.ts'

const FIND_AWAITED_LOCKS = `
SELECT relation::regclass::text AS name FROM pg_locks
WHERE NOT granted AND mode = 'AccessExclusiveLock' AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`

/** Creates a database with only the first `count` migrations. */
async function createOldDatabase(t: TestContext, count: number): Promise<TestDatabase> {
  const database = await createTestDatabase(t, { migrated: false })
  const options = { dir: MIGRATIONS_DIRECTORY, migrationsTable: 'pgmigrations', log: () => undefined }
  await runner({ ...options, databaseUrl: database.url, direction: 'up', count })
  return database
}

async function connect(database: TestDatabase): Promise<Client> {
  const client = new Client(database.url)
  await client.connect()
  database.defer(() => client.end())
  return client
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
