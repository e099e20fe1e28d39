import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { dumpSchema } from '../../../../scripts/dump-schema.ts'
import { OUR_TABLES } from '../../../../src/db/connection/lock-holder.ts'
import { findMissingParts } from '../../../../src/db/schema/table-parts.ts'
import { repairTables } from '../../../../src/db/schema/table-repair.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import { readTables, skip } from '../../../helpers/db/backup-shell.ts'
import { openTransaction } from '../../../helpers/db/locks.ts'
import { createHistory, createShell } from '../../../helpers/db/old-rows.ts'
import { WITHOUT_POOLER, startPooler } from '../../../helpers/db/pgbouncer.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { getOutcomeKinds, openPriceTable } from '../../../helpers/db/price-tables.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { OBSERVED_AT, price, round } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

/** This reads the catalog, so it also drops any part that the repair has overlooked in schema.sql. */
const DROP_ALL_PARTS = `
DO $$
DECLARE
  tables oid[] := ARRAY(SELECT oid FROM pg_class WHERE relname IN ${OUR_TABLES});
  part record;
BEGIN
  FOR part IN SELECT * FROM pg_constraint WHERE conrelid = ANY (tables) ORDER BY contype = 'n', contype LOOP
    EXECUTE format('ALTER TABLE %s DROP CONSTRAINT %I', part.conrelid::regclass, part.conname);
  END LOOP;
  FOR part IN SELECT * FROM pg_index WHERE indrelid = ANY (tables) LOOP
    EXECUTE format('DROP INDEX %s', part.indexrelid::regclass);
  END LOOP;
  FOR part IN SELECT * FROM pg_attribute WHERE attrelid = ANY (tables) AND atthasdef LOOP
    EXECUTE format('ALTER TABLE %s ALTER %I DROP DEFAULT', part.attrelid::regclass, part.attname);
  END LOOP;
END
$$`

/** Leaves out the names that Postgres gives to NOT NULL constraints. */
async function dumpDefinitions(url: string): Promise<string> {
  return (await dumpSchema(url)).replaceAll(/ CONSTRAINT \w+(?= NOT NULL)/g, '')
}

describe('dropped constraints, indexes and defaults', { skip }, () => {
  it("are all restored by concurrent commands, and the rows and a user's additions stay", async (t) => {
    const database = await createHistory(t)
    const additions = `ALTER TABLE prices ADD CONSTRAINT mine CHECK (round > 1); CREATE INDEX my_index ON prices (price)`
    await database.query(additions)
    const before = [await dumpDefinitions(database.url), await readTables(database)]
    await database.query(`${DROP_ALL_PARTS}; ${additions}`)
    // Only now does pg_class say that the tables have no index.
    await database.query('VACUUM')

    const run = await createShell(t, database)
    for (const { exitCode, stderr } of await Promise.all([run('migrate'), run('migrate')]))
      assert.equal(exitCode, 0, stderr)
    assert.deepEqual([await dumpDefinitions(database.url), await readTables(database)], before)
  })

  it('are restored through a pooler', { skip: WITHOUT_POOLER }, async (t) => {
    const database = await createTestDatabase(t)
    await database.query(DROP_ALL_PARTS)
    const url = await startPooler(t, database.url, { mode: 'transaction' })
    assert.deepEqual((await repairTables(new RecordingLogger(), url)).missing, [])
  })

  it('stay missing while a reader is in the way, which is named, and inserts continue', async (t) => {
    const database = await createTestDatabase(t)
    await database.query('ALTER TABLE prices DROP CONSTRAINT id_format')
    const reader = await openTransaction(database)
    const logger = new RecordingLogger()
    const repairing = repairTables(logger, database.url)
    const rows = [priceRow()]
    assert.deepEqual(getOutcomeKinds(await openPriceTable(database).write(rows), rows), ['written'])
    assert.equal((await repairing).missing.length, 1)
    assert.match(logger.at('warn').join(), reader.pattern)

    await reader.commit()
    assert.deepEqual((await repairTables(logger, database.url)).missing, [])
  })

  it("reuse the index of an interrupted repair, but don't replace a user's index of the same name", async (t) => {
    for (const [columns, missingCount] of [
      ['network, pair, round, first_signer', 0],
      ['id, price', 1],
    ]) {
      const database = await createTestDatabase(t)
      await database.query(
        `ALTER TABLE prices DROP CONSTRAINT prices_slot; CREATE UNIQUE INDEX prices_slot ON prices (${columns})`,
      )
      const readIndexId = () => database.query(`SELECT 'prices_slot'::regclass::oid`)
      const before = await readIndexId()
      assert.equal((await repairTables(new RecordingLogger(), database.url)).missing.length, missingCount)
      assert.deepEqual(await readIndexId(), before)
    }
  })

  it('name a row that violates a check and a foreign key, on every run', async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write([priceRow()])
    await database.query(`
      ALTER TABLE prices DROP CONSTRAINT id_format, DROP CONSTRAINT prices_network_known, DISABLE TRIGGER prices_append_only;
      UPDATE prices SET id = 'made-up', network = 'unknown'`)
    for (const logger of [new RecordingLogger(), new RecordingLogger()]) {
      await repairTables(logger, database.url)
      assert.equal(logger.at('warn').filter((warning) => warning.includes('made-up')).length, 2)
    }
  })

  for (const isSigned of [false, true]) {
    it(`are restored after repair-rows.sql, which loses no statement of ${isSigned ? 'a signed' : 'an unsigned'} day`, async (t) => {
      const database = await createTestDatabase(t)
      await database.query(`
        ALTER TABLE prices DROP CONSTRAINT prices_slot, DROP CONSTRAINT prices_pkey,
          ALTER created_time DROP DEFAULT, ALTER created_time DROP NOT NULL`)
      const table = openPriceTable(database)
      const [first, second] = [priceRow(), priceRow({ price: price('1') })]
      for (const row of [first, first, second]) await table.write([row])
      const { id, statement } = second.attestation
      if (isSigned) {
        const day = signDay((OBSERVED_AT / DAY_MS) as DayNumber, [
          { pair: statement.pair, round: statement.round, ids: [id] },
        ])
        await table.days.saveDay(day, { from: statement.round, before: round(statement.round + 1) })
      }

      const run = await createShell(t, database)
      const { exitCode, stdout } = await run('migrate', '--json')
      assert.deepEqual([exitCode, JSON.parse(stdout).missing.length], [0, 3])
      const repair = await run('psql', '-f', 'sql/repair-rows.sql')
      assert.equal(repair.exitCode, 0, repair.stderr)
      await run('migrate')

      assert.deepEqual(await findMissingParts(table), [])
      assert.equal((await database.query('SELECT id FROM prices UNION SELECT id FROM equivocations')).length, 2)
      assert.deepEqual(await database.query('SELECT id FROM undisputed_prices'), isSigned ? [{ id }] : [])
    })
  }
})
