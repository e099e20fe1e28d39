import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { Client } from 'pg'
import { getDayOfRound } from '../../../../src/protocol/days/day-record.ts'
import { query } from '../../../helpers/db/postgres-server.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { INTERVAL_MS, OBSERVED_AT, bob, round } from '../../../helpers/protocol/statements.ts'

const FIRST_ROUND = round(OBSERVED_AT / INTERVAL_MS)
const END_ROUND = round(FIRST_ROUND + 144)
const GENUINE = priceRow()
const FORGED_ID = `0x${'1'.repeat(64)}`
const SERIALIZATION_FAILURE = '40001'

const CREATE_FORGED_ROW = `
CREATE TEMPORARY TABLE forged AS TABLE prices;
UPDATE forged SET id = '${FORGED_ID}', price = 1`

/** Inserts a record of day 1, which claims the given rounds and lists the forged row. */
function buildForgedRecordSql(firstRound: number, endRound: number, listedRound: number): string {
  const rounds = JSON.stringify([{ pair: 'ETH-USD', round: listedRound, ids: [FORGED_ID] }])
  return `
    INSERT INTO signed_days
    SELECT network, 1, id, ${firstRound}, ${endRound}, document, history_days, signatures, '${rounds}' FROM signed_days`
}

/** Creates a database with one price, and a role with the privileges of a node. */
async function openDatabase(t: TestContext) {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  await table.write([GENUINE])
  const { role, url } = await database.createRole()
  await database.query(`GRANT SELECT, INSERT ON prices, equivocations, signed_days TO ${role}`)

  async function storeGenuineRecord(): Promise<void> {
    const day = getDayOfRound(FIRST_ROUND, { network: 'test-network', intervalMs: INTERVAL_MS })
    const signedDay = signDay(day, [{ pair: 'ETH-USD', round: FIRST_ROUND, ids: [GENUINE.attestation.id] }])
    await table.days.saveDay(signedDay, { from: FIRST_ROUND, before: END_ROUND })
  }

  async function listShownIds(): Promise<readonly string[]> {
    const rows = await database.query<{ id: string }>('SELECT id FROM undisputed_prices')
    return rows.map(({ id }) => id)
  }
  return { database, writerUrl: url, storeGenuineRecord, listShownIds }
}

/** Signs a day with one price, runs SQL with the privileges of a node, and returns the ids that the views show afterward. */
async function listShownIdsAfter(t: TestContext, sql: string): Promise<readonly string[]> {
  const { writerUrl, storeGenuineRecord, listShownIds } = await openDatabase(t)
  await storeGenuineRecord()
  await query(writerUrl, sql)
  return listShownIds()
}

describe("a writer's forged record of another day", () => {
  it('cannot replace a price of a signed day', async (t) => {
    const sql = `${CREATE_FORGED_ROW};
      INSERT INTO equivocations TABLE forged;
      ${buildForgedRecordSql(FIRST_ROUND - 1, END_ROUND, FIRST_ROUND)}`
    assert.deepEqual(await listShownIdsAfter(t, sql), [GENUINE.attestation.id])
  })

  it('cannot add a price to a signed day', async (t) => {
    const sql = `${CREATE_FORGED_ROW}, first_signer = '${bob.address}';
      INSERT INTO prices TABLE forged;
      ${buildForgedRecordSql(144, 288, 144)}`
    assert.deepEqual(await listShownIdsAfter(t, sql), [GENUINE.attestation.id])
  })

  it('is not stored if it ends before it starts, which would make daily_prices fail', async (t) => {
    const { database, writerUrl, storeGenuineRecord } = await openDatabase(t)
    await storeGenuineRecord()
    await query(writerUrl, buildForgedRecordSql(10, 5, 10))
    assert.deepEqual(await database.query('SELECT day FROM signed_days WHERE day = 1'), [])
  })
})

/** Takes the snapshot, lets `storeRecord` run, and expects every forgery to fail. */
async function assertForgeriesFail(
  { database, writerUrl, listShownIds }: Awaited<ReturnType<typeof openDatabase>>,
  storeRecord: () => Promise<unknown>,
): Promise<void> {
  const writer = new Client({ connectionString: writerUrl })
  await writer.connect()
  database.defer(() => writer.end())
  await writer.query(`BEGIN ISOLATION LEVEL REPEATABLE READ; ${CREATE_FORGED_ROW}, first_signer = '${bob.address}'`)
  await storeRecord()

  const forgeries = [
    'INSERT INTO prices TABLE forged',
    'INSERT INTO equivocations TABLE forged',
    `INSERT INTO signed_days
      SELECT network, 1, id, ${FIRST_ROUND}, ${END_ROUND}, '{}', '[]', sign_data, '[]' FROM forged`,
  ]
  await writer.query('SAVEPOINT before_forgery')
  for (const sql of forgeries) {
    await assert.rejects(writer.query(sql), { code: SERIALIZATION_FAILURE }, sql)
    await writer.query('ROLLBACK TO before_forgery')
  }
  await writer.query('COMMIT')
  assert.deepEqual(await listShownIds(), [GENUINE.attestation.id])
}

describe("a writer whose snapshot is older than a day's record", () => {
  it('cannot change a day that a node has stored', async (t) => {
    const opened = await openDatabase(t)
    await assertForgeriesFail(opened, opened.storeGenuineRecord)
  })

  it('cannot change a day that a longer transaction has stored, such as the merge of a backup', async (t) => {
    const opened = await openDatabase(t)
    const rounds = JSON.stringify([{ pair: 'ETH-USD', round: FIRST_ROUND, ids: [GENUINE.attestation.id] }])
    await assertForgeriesFail(opened, async () => {
      // After these steps, Postgres records the trigger's update of the network as one that foreign keys ignore.
      await opened.database.query('UPDATE networks SET interval_seconds = interval_seconds')
      await opened.database.query(`BEGIN; SELECT FROM networks FOR KEY SHARE; SAVEPOINT before_record;
        INSERT INTO signed_days
        SELECT network, 2, id, ${FIRST_ROUND}, ${END_ROUND}, '{}', '[]', sign_data, '${rounds}' FROM prices;
        COMMIT`)
    })
  })
})
