import type { TestDatabase } from './postgres.ts'

/**
 * Replaces one of Postgres's clocks for `current_price` and `price_of`. Call it before the test's first query of them.
 *
 * @param name - for example `clock_timestamp`
 * @param time - an SQL expression, in which the real clock has the prefix `real_`
 */
export async function replaceDatabaseClock(database: TestDatabase, name: string, time: string): Promise<void> {
  // A view keeps calling a function that has been renamed, so it has to be defined again.
  await database.query(`
    DO $$
    DECLARE definition text := pg_get_viewdef('current_price');
    BEGIN
      ALTER FUNCTION pg_catalog.${name}() RENAME TO real_${name};
      CREATE FUNCTION pg_catalog.${name}() RETURNS timestamptz LANGUAGE sql STABLE RETURN ${time};
      EXECUTE 'CREATE OR REPLACE VIEW current_price AS ' || definition;
    END $$`)
}
