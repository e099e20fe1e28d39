import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import type { DayNumber } from '../../../src/protocol/days/day-record.ts'
import { createForgedRow, createUnlistedRow } from '../../helpers/db/foreign-rows.ts'
import { skip } from '../../helpers/db/old-rows.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { runSqlFile, verifyDatabase } from '../../helpers/db/sql-files.ts'
import { signDay } from '../../helpers/protocol/signed-days.ts'
import { INTERVAL_MS, OBSERVED_AT, round } from '../../helpers/protocol/statements.ts'

const DAY = (OBSERVED_AT / DAY_MS) as DayNumber
const RANGE = { from: round(OBSERVED_AT / INTERVAL_MS), before: round((OBSERVED_AT + DAY_MS) / INTERVAL_MS) }
const GENUINE = priceRow()
const FORGED = createForgedRow(GENUINE.attestation)
const UNLISTED = createUnlistedRow(GENUINE.attestation)

async function openDatabase(t: TestContext, rows: readonly PriceRow[]) {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  for (const row of rows) await table.write([row])

  async function run(file: string, variables: readonly string[] = [], input = ''): Promise<string> {
    const { exitCode, stderr } = await runSqlFile(database.url, file, { variables, input })
    assert.equal(exitCode, 0, stderr)
    return stderr
  }

  return {
    database,
    run,
    deleteInvalid: async (...variables: readonly string[]) =>
      run('delete-invalid-rows.sql', variables, (await verifyDatabase(t, database.url)).stdout),
    undo: (number: number) => run('restore-deleted-rows.sql', [`run=${number}`]),
    sign: ({ attestation: { id } }: PriceRow) =>
      table.days.saveDay(signDay(DAY, [{ pair: 'ETH-USD', round: RANGE.from, ids: [id] }]), RANGE),
  }
}

describe('the copy of deleted rows', { skip }, () => {
  it("brings back the rows and the record unchanged, with the user's columns", async (t) => {
    const { database, deleteInvalid, undo, sign } = await openDatabase(t, [GENUINE, FORGED, UNLISTED])
    await database.query(`ALTER TABLE prices
      ADD content integer GENERATED ALWAYS AS IDENTITY, ADD cents numeric GENERATED ALWAYS AS (price * 100) STORED`)
    await sign(UNLISTED)
    const tables = ['prices', 'equivocations', 'signed_days', 'excluded_statements']
    const selects = tables.map((name) => `SELECT '${name}' || ${name}::text AS row FROM ${name}`)
    const readRows = () => database.query(`${selects.join(' UNION ALL ')} ORDER BY 1`)
    const before = await readRows()

    assert.match(await deleteInvalid(`day=${DAY}`), /gossip_price_deleted_rows, as run 1/)
    await deleteInvalid()
    assert.equal((await readRows()).length, 1)
    await assert.rejects(undo(3), /1 \(test-network/)
    for (const number of [2, 1, 1]) await undo(number)
    assert.deepEqual(await readRows(), before)
  })

  it('brings back a row whose slot is taken, and warns about what another record has displaced', async (t) => {
    const { database, deleteInvalid, undo, sign } = await openDatabase(t, [FORGED, GENUINE, UNLISTED])
    await sign(FORGED)
    await deleteInvalid(`day=${DAY}`)
    await sign(GENUINE)
    assert.match(await undo(1), /WARNING: .*copy.*: 1\.[^]*WARNING: .*hide.*: 1\./)
    assert.deepEqual(await database.query('SELECT id FROM equivocations'), [{ id: FORGED.attestation.id }])
    assert.deepEqual(await database.query('SELECT id FROM undisputed_prices'), [{ id: GENUINE.attestation.id }])
  })

  it('belongs to the owner of prices, is read-only for its readers, and is deleted with its network', async (t) => {
    const { database, deleteInvalid, run } = await openDatabase(t, [UNLISTED])
    // Built-in roles stand in for the user's, because all tests share the server's roles.
    await database.query('ALTER TABLE prices OWNER TO pg_database_owner')
    await database.query('GRANT SELECT, INSERT ON prices TO pg_monitor')
    await database.query('ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO PUBLIC, pg_monitor')
    await deleteInvalid()
    const grants = await database.query(`
      SELECT relowner::regrole::text AS owner, grantee::regrole::text, privilege_type FROM pg_class, aclexplode(relacl)
      WHERE relname = 'gossip_price_deleted_rows' AND grantee <> relowner`)
    assert.deepEqual(grants, [{ owner: 'pg_database_owner', grantee: 'pg_monitor', privilege_type: 'SELECT' }])

    await run('delete-network.sql')
    assert.deepEqual(await database.query('SELECT run FROM gossip_price_deleted_rows'), [])
  })

  it('is required, so an owner that cannot create it deletes nothing', async (t) => {
    const { database } = await openDatabase(t, [UNLISTED])
    for (const table of ['networks', 'prices', 'equivocations', 'signed_days', 'excluded_statements']) {
      await database.query(`ALTER TABLE ${table} OWNER TO pg_monitor`)
    }
    await database.query('GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO pg_monitor')
    const { stdout: input } = await verifyDatabase(t, database.url)
    const deleteAsOwner = () =>
      runSqlFile(`${database.url}?options=-crole%3Dpg_monitor`, 'delete-invalid-rows.sql', { input })

    assert.match((await deleteAsOwner()).stderr, /GRANT CREATE ON SCHEMA public TO pg_monitor/)
    assert.deepEqual(await database.query('SELECT id FROM prices'), [{ id: UNLISTED.attestation.id }])
    await database.query('GRANT CREATE ON SCHEMA public TO pg_monitor')
    assert.match((await deleteAsOwner()).stderr, /as run 1/)
  })

  it('is never read or written if another role has created a table with its name', async (t) => {
    const { database, deleteInvalid, undo, run } = await openDatabase(t, [UNLISTED])
    await database.query(`
      CREATE TABLE gossip_price_deleted_rows AS
      SELECT 1 AS run, now() AS deleted_time, network, 'prices' AS table_name, to_jsonb(prices) AS content FROM prices`)
    await database.query('ALTER TABLE gossip_price_deleted_rows OWNER TO pg_monitor')

    await assert.rejects(deleteInvalid(), /audit-database\.md/)
    assert.deepEqual(await database.query('SELECT id FROM prices'), [{ id: UNLISTED.attestation.id }])
    await assert.rejects(undo(1), /audit-database\.md/)
    assert.match(await run('delete-network.sql'), /WARNING: .*gossip_price_deleted_rows/)
    assert.deepEqual(await database.query('SELECT run FROM gossip_price_deleted_rows'), [{ run: 1 }])
  })
})
