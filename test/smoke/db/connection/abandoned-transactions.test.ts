import assert from 'node:assert/strict'
import { it } from 'node:test'
import { connectDatabase } from '../../../../src/db/connection/connection.ts'
import { ConnectionPool } from '../../../../src/db/connection/connection-pool.ts'
import { BEGIN_MIGRATION } from '../../../../src/db/schema/migration-locks.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

it('a pool lets the server end an abandoned transaction, and then opens a new connection', async (t) => {
  const database = await createTestDatabase(t)
  const pool = new ConnectionPool({ logger: new RecordingLogger() }, { url: database.url, size: 1 })
  database.defer(() => pool.close())
  const readSession = () =>
    pool.queryOne("SELECT pg_backend_pid() AS pid, current_setting('idle_in_transaction_session_timeout') AS timeout")

  const session = await readSession()
  assert.equal(session['timeout'], '10s')
  await assert.rejects(pool.query('DO $$ BEGIN RAISE idle_in_transaction_session_timeout; END $$'), {
    code: 'unreachable',
  })
  assert.notEqual((await readSession())['pid'], session['pid'])
})

it('the server ends an abandoned migration too', async (t) => {
  const { url } = await createTestDatabase(t)
  await using client = await connectDatabase({ logger: new RecordingLogger() }, url)
  await client.query(BEGIN_MIGRATION)
  const { rows } = await client.query('SHOW idle_in_transaction_session_timeout')
  assert.deepEqual(rows, [{ idle_in_transaction_session_timeout: '10s' }])
})
