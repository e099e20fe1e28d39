import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ConnectionPool } from '../../../../src/db/connection/connection-pool.ts'
import { leaveWaitingBuild, openTransaction, waitUntilQueued } from '../../../helpers/db/locks.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

it('an insert that times out names the reader that holds up an index build, and through it an ALTER TABLE', async (t) => {
  const database = await createTestDatabase(t)
  const { role, url } = await database.createRole()
  await database.query(`GRANT INSERT ON prices TO ${role}`)
  const reader = await leaveWaitingBuild(database)
  const bystander = await openTransaction(database, `INSERT INTO networks VALUES ('other', 1)`)
  const altering = database.query('ALTER TABLE prices DISABLE TRIGGER prices_append_only')
  const alteringPid = await waitUntilQueued(database, 'ALTER TABLE')

  const pool = new ConnectionPool({ logger: new RecordingLogger() }, { url, size: 1 })
  database.defer(() => pool.close())
  // A canceled statement has the same error code as one that has timed out.
  const cancel = (pid: number) => database.query('SELECT pg_cancel_backend($1)', [pid])
  await Promise.all([
    assert.rejects(pool.query('INSERT INTO prices DEFAULT VALUES'), { message: reader.pattern }),
    waitUntilQueued(database, 'INSERT INTO prices').then(cancel),
  ])

  await Promise.all([assert.rejects(altering), cancel(alteringPid)])
  await Promise.all([reader.commit(), bystander.commit()])
})
