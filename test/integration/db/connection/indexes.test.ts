import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Client } from 'pg'
import { buildIndexes } from '../../../../src/db/connection/indexes.ts'
import { runCli } from '../../../helpers/cli/run-cli.ts'
import { WITHOUT_POOLER, startPooler } from '../../../helpers/db/pgbouncer.ts'
import { query } from '../../../helpers/db/postgres-server.ts'
import { type TestDatabase, createTestDatabase } from '../../../helpers/db/postgres.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'
import { until } from '../../../helpers/until.ts'

interface IndexState {
  readonly name: string
  readonly oid: number
  readonly valid: boolean
}

function listIndexes(database: TestDatabase): Promise<IndexState[]> {
  return database.query(`
    SELECT indexrelid::regclass::text AS name, indexrelid AS oid, indisvalid AS valid
    FROM pg_index WHERE indrelid = 'prices'::regclass
    ORDER BY name`)
}

/** Removes one index, and leaves another as a server does that was stopped while it was building it. */
async function damage(database: TestDatabase): Promise<void> {
  await database.query('DROP INDEX prices_created')
  await database.query(`UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'prices_round'::regclass`)
}

it('concurrent processes build each missing or unfinished index only once', async (t) => {
  const database = await createTestDatabase(t)
  const before = await listIndexes(database)
  await damage(database)
  const logger = new RecordingLogger()
  await Promise.all([1, 2, 3].map(() => buildIndexes({ logger }, { url: database.url })))
  const after = await listIndexes(database)
  assert.deepEqual(
    after.map(({ name, valid }) => [name, valid]),
    before.map(({ name }) => [name, true]),
  )
  const replaced = after.filter(({ name, oid }) => before.find((index) => index.name === name)?.oid !== oid)
  assert.deepEqual(
    replaced.map(({ name }) => name),
    ['prices_created', 'prices_round'],
  )
  assert.equal(logger.at('info').length, 2)
})

it('an upgrade adds the index by pair and time to the database of release 1.5', async (t) => {
  const database = await createTestDatabase(t)
  await database.query('DROP INDEX prices_of_pair')
  await buildIndexes({ logger: new RecordingLogger() }, { url: database.url })
  assert.equal((await listIndexes(database)).find(({ name }) => name === 'prices_of_pair')?.valid, true)
})

it('`migrate` does not wait for a reader that never commits, a node warns about it, and the index is finished afterwards', async (t) => {
  const database = await createTestDatabase(t)
  await database.query('DROP INDEX prices_of_pair')
  const reader = new Client(database.url)
  await reader.connect()
  database.defer(() => reader.end())
  await reader.query('BEGIN ISOLATION LEVEL REPEATABLE READ')
  const { rows } = await reader.query('SELECT pg_backend_pid() AS pid, count(*) FROM prices WHERE pair = $1', [
    'ETH-USD',
  ])
  const namesReader = new RegExp(`connection ${rows[0].pid} `)

  const { stdout, stderr } = await runCli(['migrate', '--json', '--database', database.url], {
    directory: await temporaryDirectory(t),
  })
  assert.deepEqual(JSON.parse(stdout), { applied: [] })
  assert.match(stderr, namesReader)

  const logger = new RecordingLogger()
  const building = buildIndexes({ logger }, { url: database.url })
  assert.match(await until(() => logger.at('warn')[0], 'the node warns'), namesReader)
  await reader.query('COMMIT')
  await building
  assert.equal((await listIndexes(database)).find(({ name }) => name === 'prices_of_pair')?.valid, true)
  assert.deepEqual(logger.at('info'), [], "the command's build has finished, so the node has started none")
})

it('a role that does not own the tables builds no indexes', async (t) => {
  const database = await createTestDatabase(t)
  await damage(database)
  const before = await listIndexes(database)
  const { url } = await database.createRole()
  await buildIndexes({ logger: new RecordingLogger() }, { url })
  assert.deepEqual(await listIndexes(database), before)
})

it(
  'behind a pooler, the settings of an index build do not leak to other clients',
  { skip: WITHOUT_POOLER },
  async (t) => {
    const database = await createTestDatabase(t)
    await damage(database)
    await database.query(`DO $$ BEGIN
    EXECUTE format('ALTER DATABASE %I SET statement_timeout = 50000', current_database());
  END $$`)
    const url = await startPooler(t, database.url, { mode: 'transaction' })
    await buildIndexes({ logger: new RecordingLogger() }, { url })
    assert.ok((await listIndexes(database)).every(({ valid }) => valid))
    // At the same time, so that each gets another connection of the pooler.
    const timeouts = await Promise.all(
      [1, 2, 3].map(() => query(url, `SELECT current_setting('statement_timeout') AS timeout, pg_sleep(0.1)::text`)),
    )
    assert.deepEqual(new Set(timeouts.flat().map((row) => (row as { timeout: string }).timeout)), new Set(['50s']))
  },
)
