import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { query } from '../../../helpers/db/postgres-server.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { readRepositoryFile } from '../../../helpers/documents.ts'

/** With this table, sql/rate.sql creates its trigger function. */
const CREATE_GO_TABLE = `
CREATE TABLE rate (id text PRIMARY KEY, price text, first_signer text, sign_data text, lastsigned_time timestamp, created_time timestamp)`

const LIST_FUNCTIONS = `
SELECT proname AS name, search_path AS "searchPath",
  prosecdef AND provolatile = 'v' AND has_function_privilege('public', oid, 'EXECUTE') AS "letsAnybodyWrite"
FROM pg_proc
LEFT JOIN LATERAL (SELECT option_value FROM pg_options_to_table(proconfig) WHERE option_name = 'search_path') AS setting (search_path) ON true
WHERE pronamespace = 'public'::regnamespace AND (prosecdef OR search_path IS NOT NULL)`

/** Returns a database with one price, and a function that runs SQL with the privileges of a node. */
async function createDatabaseWithWriter(t: TestContext) {
  const database = await createTestDatabase(t)
  await openPriceTable(database).write([priceRow()])
  const { role, url } = await database.createRole()
  await database.query(
    `GRANT SELECT, INSERT ON prices, signed_days TO ${role}; GRANT SELECT, UPDATE ON networks TO ${role}`,
  )
  return { database, runAsWriter: (sql: string) => query(url, sql) }
}

describe('search paths', () => {
  it('end with pg_temp in every function that runs as its owner or sets one', async (t) => {
    const database = await createTestDatabase(t)
    await database.query(`${CREATE_GO_TABLE}; ${readRepositoryFile('sql/rate.sql')}`)

    const functions = await database.query<{ name: string; searchPath: string; letsAnybodyWrite: boolean }>(
      LIST_FUNCTIONS,
    )
    assert.ok(functions.some(({ name }) => name === 'copy_price_to_rate'))
    for (const { name, searchPath, letsAnybodyWrite } of functions) {
      assert.ok(['public, pg_temp', 'pg_catalog, pg_temp'].includes(searchPath), `${name} has ${searchPath}`)
      assert.equal(letsAnybodyWrite, false, name)
    }
  })

  it("keep a writer's temporary table from running its trigger as the owner", async (t) => {
    const { database, runAsWriter } = await createDatabaseWithWriter(t)
    const inserts = [
      'INSERT INTO public.prices SELECT * FROM public.prices WHERE false',
      `INSERT INTO public.signed_days SELECT network, 1, id, 144, 288, '{}', '[]', sign_data, '[]' FROM public.prices`,
    ]
    for (const insert of inserts) {
      await runAsWriter(`
        CREATE TEMPORARY TABLE excluded_statements (LIKE public.excluded_statements);
        CREATE FUNCTION pg_temp.delete_prices() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN DELETE FROM public.prices; RETURN NULL; END';
        CREATE TRIGGER delete_prices AFTER INSERT ON pg_temp.excluded_statements EXECUTE FUNCTION pg_temp.delete_prices();
        ${insert}`)
      assert.equal((await database.query('SELECT FROM prices')).length, 1, insert)
    }
  })

  it("keep a writer's temporary table from hiding the prices that fix the interval", async (t) => {
    const { runAsWriter } = await createDatabaseWithWriter(t)
    const change = 'CREATE TEMPORARY TABLE prices (network text); UPDATE networks SET interval_seconds = 1'
    await assert.rejects(runAsWriter(change), { code: 'GP001' })
  })
})
