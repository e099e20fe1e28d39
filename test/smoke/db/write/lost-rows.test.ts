// A node writes a row again only if it notices that the row is missing, and if it hasn't given the row up as invalid.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getDayRounds } from '../../../../src/agreements/days/open-days.ts'
import { TEST_CHAIN } from '../../../helpers/agreements/members/version-chains.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { getOutcomeKinds, openPriceTable } from '../../../helpers/db/price-tables.ts'
import { signDayChain } from '../../../helpers/protocol/signed-days.ts'
import { price, round, statement } from '../../../helpers/protocol/statements.ts'

const ROUNDS = { from: statement().round, before: round(statement().round + 1) }
/** The tables are append-only, except in a session that disables their triggers. */
const AS_REPLICA = 'SET session_replication_role = replica'

describe('a node notices', () => {
  it('every way to remove rows, days or versions', async (t) => {
    const database = await createTestDatabase(t)
    const table = openPriceTable(database)
    await table.write([priceRow()])

    for (const removal of [
      'UPDATE prices SET price = price + 1',
      'DELETE FROM prices',
      'TRUNCATE prices',
      'TRUNCATE equivocations',
      'TRUNCATE signed_days CASCADE',
      'TRUNCATE network_versions',
    ]) {
      const before = await table.readContents(ROUNDS)
      await database.query(`${AS_REPLICA}; ${removal}; SELECT pg_stat_force_next_flush()`)
      assert.notEqual((await table.readContents(ROUNDS)).removals, before.removals, removal)
    }
  })

  it('that row-level security hides rows from it, instead of signing a day without them', async (t) => {
    const database = await createTestDatabase(t)
    const { role, url } = await database.createRole()
    await database.query(
      `GRANT ALL ON ALL TABLES IN SCHEMA public TO ${role}; ALTER TABLE prices ENABLE ROW LEVEL SECURITY`,
    )
    await assert.rejects(openPriceTable(database, { url }).readRawRows(ROUNDS, []), { code: 'no-permission' })
  })

  it('that the database has refused a signed day or a version', async (t) => {
    const database = await createTestDatabase(t)
    await database.query(`
      ALTER TABLE signed_days ADD CONSTRAINT refuse CHECK (false);
      ALTER TABLE network_versions ADD CONSTRAINT refuse CHECK (false)`)
    const { days, versions, options } = openPriceTable(database)
    const record = signDayChain([20_000])[0] ?? assert.fail()
    await assert.rejects(days.saveDay(record, getDayRounds(record.record.day, options)), /refuse/)
    await assert.rejects(versions.saveVersions(TEST_CHAIN), /refuse/)
  })

  it('every change to the rows of a day that it has already checked', async (t) => {
    const database = await createTestDatabase(t)
    const table = openPriceTable(database)
    const [older, newer] = [priceRow({ pair: 'BTC-USD' }), priceRow()]
    const deleteRow = ({ attestation }: typeof older) =>
      database.query(`${AS_REPLICA}; DELETE FROM prices WHERE id = '${attestation.id}'`)
    await table.write([older])

    for (const [change, apply] of Object.entries({
      'a new row': () => table.write([newer]),
      'a conflicting row': () => table.write([priceRow({ price: price('1') })]),
      'a replaced row': () => deleteRow(newer).then(() => table.write([newer])),
      'a deleted row': () => deleteRow(older),
    })) {
      const before = await table.readChangeMarker(ROUNDS)
      await apply()
      assert.notEqual(await table.readChangeMarker(ROUNDS), before, change)
    }
  })
})

it("a valid row that a user's constraint or trigger refuses is tried again, and holds up no other row", async (t) => {
  const database = await createTestDatabase(t)
  // The user's table has a constraint with the same name as one of ours.
  await database.query(`
    ALTER TABLE prices ADD CONSTRAINT no_euros CHECK (pair <> 'ETH-EUR');
    CREATE TABLE copies (pair text CONSTRAINT pair_format CHECK (pair <> 'ETH-GBP'));
    CREATE SCHEMA mirror;
    CREATE TABLE mirror.prices (pair text CONSTRAINT pair_format CHECK (pair <> 'ETH-CHF'));
    CREATE FUNCTION copy_row() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN
      IF NEW.pair = 'ETH-JPY' THEN RAISE 'no yen'; END IF;
      INSERT INTO public.copies VALUES (NEW.pair);
      INSERT INTO mirror.prices VALUES (NEW.pair);
      RETURN NULL;
    END $$;
    CREATE TRIGGER copy_row AFTER INSERT ON prices FOR EACH ROW EXECUTE FUNCTION copy_row()`)
  const refusedRows = ['ETH-EUR', 'ETH-GBP', 'ETH-CHF', 'ETH-JPY'].map((pair) => priceRow({ pair }))
  const acceptedRow = priceRow()

  const outcomes = await openPriceTable(database).write([...refusedRows, acceptedRow])
  assert.deepEqual(new Set(getOutcomeKinds(outcomes, refusedRows)), new Set(['deferred']))
  assert.deepEqual(getOutcomeKinds(outcomes, [acceptedRow]), ['written'])
})
