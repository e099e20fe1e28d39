import assert from 'node:assert/strict'
import { text } from 'node:stream/consumers'
import { describe, it } from 'node:test'
import { connectDatabase } from '../../../../src/db/connection/connection.ts'
import { hasSignedRows, writeDump } from '../../../../src/db/dump/write-dump.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { createDatabase, getId, rowAt, saveDay, writeRows } from '../../../helpers/db/short-history.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const connect = (url: string) => connectDatabase({ logger: new RecordingLogger() }, url)

describe('writeDump', () => {
  it('locks every table from the start, and reads one snapshot', async (t) => {
    const database = await createDatabase(t, [rowAt(0)])
    await using client = await connect(database.url)
    const chunks = writeDump(client)
    await chunks.next()

    await assert.rejects(database.query('BEGIN; LOCK TABLE day_stamps NOWAIT'), { code: '55P03' })
    await writeRows(database, [rowAt(144)])
    const day = await saveDay(database, rowAt(144))
    const dump = await text(chunks)
    assert.deepEqual(
      [getId(rowAt(0)), getId(rowAt(144)), day.id].map((id) => dump.includes(id)),
      [true, false, false],
    )
  })

  it("outlasts the role's timeouts, ignores its date style, and fails if a policy hides rows", async (t) => {
    const database = await createDatabase(t, [rowAt(0)])
    const { role, url } = await database.createRole()
    await database.query(`
      GRANT SELECT ON ALL TABLES IN SCHEMA public TO ${role};
      ALTER ROLE ${role} SET DateStyle = 'SQL, DMY';
      ALTER ROLE ${role} SET statement_timeout = '1h'`)
    await using client = await connect(url)
    const chunks = writeDump(client)
    await chunks.next()
    assert.deepEqual((await client.query('SHOW statement_timeout')).rows, [{ statement_timeout: '0' }])
    assert.doesNotMatch(await text(chunks), /\d\d\/\d\d\/\d{4}/)
    assert.deepEqual((await client.query('SHOW statement_timeout')).rows, [{ statement_timeout: '1h' }])

    await database.query('ALTER TABLE prices ENABLE ROW LEVEL SECURITY')
    await assert.rejects(text(writeDump(client)), { code: '42501' })
  })

  it('refuses a database without our tables, and counts one as used once any table has a signed row', async (t) => {
    await using client = await connect((await createTestDatabase(t, { migrated: false })).url)
    await assert.rejects(text(writeDump(client)), { code: 'no-prices' })

    await client.query('CREATE TABLE networks AS SELECT 1; CREATE TABLE signer_quiet_periods AS SELECT 1')
    for (const table of ['network_versions', 'prices', 'equivocations', 'signed_days', 'day_stamps']) {
      assert.equal(await hasSignedRows(client), false, table)
      await client.query(`CREATE TABLE ${table} AS SELECT 1`)
      assert.equal(await hasSignedRows(client), true, table)
      await client.query(`DELETE FROM ${table}`)
    }
  })
})
