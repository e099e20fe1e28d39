import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import { repairTables } from '../../../src/db/schema/table-repair.ts'
import { getFirstAdvice } from '../../../src/db/verify/audit-findings.ts'
import type { InvalidRow } from '../../../src/db/verify/validate-row.ts'
import { createForgedRow } from '../../helpers/db/foreign-rows.ts'
import { skip } from '../../helpers/db/old-rows.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { runSqlFile, verifyDatabase } from '../../helpers/db/sql-files.ts'
import { alice, bob, carol, dave, price } from '../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'

const GENUINE = priceRow()
const SECOND_IN_SLOT = priceRow({ price: price('1') })

/** Writes rows after an ORM has dropped the keys and the default. */
async function openDamagedDatabase(t: TestContext, rows: readonly PriceRow[]) {
  const database = await createTestDatabase(t)
  await database.query(`
    ALTER TABLE prices DROP CONSTRAINT prices_slot, DROP CONSTRAINT prices_pkey,
      ALTER created_time DROP DEFAULT, ALTER created_time DROP NOT NULL, ALTER lastsigned_time DROP NOT NULL;
    ALTER TABLE equivocations DROP CONSTRAINT equivocations_pkey, ALTER created_time DROP NOT NULL`)
  const table = openPriceTable(database)
  for (const row of rows) await table.write([row])

  const { url } = database
  const readIds = async () =>
    (await database.query<{ id: string }>('SELECT id FROM prices UNION ALL SELECT id FROM equivocations')).map(
      ({ id }) => id,
    )

  async function followAdviceAndExpect(expected: readonly PriceRow[]): Promise<void> {
    const deletion = await runSqlFile(url, 'delete-invalid-rows.sql', { input: (await verifyDatabase(t, url)).stdout })
    const repair = await runSqlFile(url, 'repair-rows.sql')
    assert.deepEqual([deletion.exitCode, repair.exitCode], [0, 0], deletion.stderr + repair.stderr)
    assert.deepEqual((await repairTables(new RecordingLogger(), url)).missing, [])
    assert.deepEqual((await readIds()).toSorted(), expected.map(({ attestation }) => attestation.id).toSorted())
    assert.equal((await verifyDatabase(t, url)).exitCode, 0)
  }
  return { database, readIds, followAdviceAndExpect }
}

describe('deleting invalid rows and then repairing the others', { skip }, () => {
  it('keeps genuine rows without created_time, or in a shared slot', async (t) => {
    const rows = [createForgedRow(GENUINE.attestation), GENUINE, GENUINE, SECOND_IN_SLOT]
    const { followAdviceAndExpect } = await openDamagedDatabase(t, rows)
    await followAdviceAndExpect([GENUINE, SECOND_IN_SLOT])
  })

  it('keeps one copy of a statement that is twice in equivocations', async (t) => {
    const { database, followAdviceAndExpect } = await openDamagedDatabase(t, [GENUINE, SECOND_IN_SLOT])
    await runSqlFile(database.url, 'repair-rows.sql')
    await database.query('INSERT INTO equivocations TABLE equivocations')
    await followAdviceAndExpect([GENUINE, SECOND_IN_SLOT])
  })

  it('keeps genuine rows that have lost both of their unsigned times', async (t) => {
    const { database, followAdviceAndExpect } = await openDamagedDatabase(t, [GENUINE, SECOND_IN_SLOT])
    await database.query('SET session_replication_role = replica; UPDATE prices SET lastsigned_time = NULL')
    await followAdviceAndExpect([GENUINE, SECOND_IN_SLOT])
  })

  it('leaves no row behind that has an infinite time', async (t) => {
    const { database, followAdviceAndExpect } = await openDamagedDatabase(t, [GENUINE])
    await database.query(`SET session_replication_role = replica; UPDATE prices SET created_time = 'infinity'`)
    await followAdviceAndExpect([])
  })

  for (const field of ['statement', 'signatures'] as const) {
    it(`keeps the genuine row if an earlier one has its id, but a forged field ${field}`, async (t) => {
      const forged = { ...GENUINE, attestation: { ...GENUINE.attestation, [field]: SECOND_IN_SLOT.attestation[field] } }
      const { database, readIds, followAdviceAndExpect } = await openDamagedDatabase(t, [forged, GENUINE])
      const tooEarly = await runSqlFile(database.url, 'repair-rows.sql')
      assert.deepEqual([tooEarly.exitCode, (await readIds()).length], [3, 2])
      assert.ok(tooEarly.stderr.includes(GENUINE.attestation.id))
      await followAdviceAndExpect([GENUINE])
    })
  }

  it('keeps the genuine row if an earlier copy has no quorum', async (t) => {
    const { followAdviceAndExpect } = await openDamagedDatabase(t, [priceRow({}, [alice, bob]), GENUINE])
    await followAdviceAndExpect([GENUINE])
  })

  it('removes a copy that only has more signers', async (t) => {
    const { database, readIds } = await openDamagedDatabase(t, [GENUINE, priceRow({}, [alice, bob, carol, dave])])
    await runSqlFile(database.url, 'repair-rows.sql')
    assert.deepEqual(await readIds(), [GENUINE.attestation.id])
  })
})

const advise = (...codes: string[]) =>
  getFirstAdvice({ faults: codes.map((code) => ({ code })) } as unknown as InvalidRow)

it('a node advises the repair only for faults that it corrects', () => {
  assert.match(advise('writing-time', 'slot-taken'), /If rows are in the way/)
  assert.doesNotMatch(advise('writing-time', 'wrong-id'), /repair-rows\.sql/)
})
