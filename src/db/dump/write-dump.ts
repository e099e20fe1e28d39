// Reads our tables from any Postgres, as the data of a plain SQL dump. The role only needs SELECT.

import type { Client } from 'pg'
import { to as copyTo } from 'pg-copy-streams'
import { DUMP_END, DUMP_START } from './read-dump.ts'
import { HISTORY_TABLES, type HistoryTable, DumpError, SIGNED_TABLES } from './row-batch.ts'

/** Every setting is local, because a pooler hands the session to others afterwards. `transaction_timeout` needs Postgres 17. */
export const PREPARE_FOR_COPYING = `
SELECT set_config(name, '0', true) FROM pg_settings
WHERE name IN ('statement_timeout', 'transaction_timeout', 'idle_in_transaction_session_timeout');
SET LOCAL jit = off;
SET LOCAL DateStyle = ISO;
SET LOCAL IntervalStyle = postgres;
SET LOCAL extra_float_digits = 3`

/** The database of an old release doesn't have the newer tables. */
const FIND_TABLES = `SELECT name FROM unnest($1::text[]) AS name WHERE to_regclass('public.' || name) IS NOT NULL`

const READ_COLUMNS = `
SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) AS columns
FROM pg_attribute WHERE attrelid = $1::regclass AND attnum > 0 AND NOT attisdropped AND attgenerated = ''`

/** Lists the tables with rows of their own, except for the ones in $1, and those of Postgres and its extensions. */
const LIST_OTHER_TABLES = `
SELECT format('%I.%I', nspname, relname) AS name
FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
WHERE relkind IN ('r', 'p') AND NOT relispartition AND nspname !~ '^(pg_|information_schema$)'
  AND NOT (nspname = 'public' AND relname = ANY ($1::text[]))
  AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = pg_class.oid AND deptype = 'e')
ORDER BY nspname <> 'public', name`

/** Triggers and migrations fill these tables again. */
const REBUILT_TABLES = ['excluded_statements', 'gossip_price_migrations', 'pgmigrations']

/** Lists which of our tables exist in the database. */
async function findHistoryTables(client: Client): Promise<readonly HistoryTable[]> {
  const { rows } = await client.query<{ name: HistoryTable }>(FIND_TABLES, [HISTORY_TABLES])
  return rows.map(({ name }) => name)
}

/** Whether the database has any price, day, timestamp or version. A node that has only connected leaves none. */
export async function hasSignedRows(client: Client): Promise<boolean> {
  const existingTables = await findHistoryTables(client)
  for (const table of SIGNED_TABLES.filter((name) => existingTables.includes(name))) {
    const { rows } = await client.query(`SELECT FROM public.${table} LIMIT 1`)
    if (rows.length > 0) return true
  }
  return false
}

/** Lists the tables whose rows {@link writeDump} leaves out. */
export async function listOtherTables(client: Client): Promise<readonly string[]> {
  const { rows } = await client.query<{ name: string }>(LIST_OTHER_TABLES, [[...HISTORY_TABLES, ...REBUILT_TABLES]])
  return rows.map(({ name }) => name)
}

/**
 * Yields all rows of one snapshot, including the columns that the user has added. If it fails, the dump has no last line.
 *
 * @throws {DumpError} with the code `no-prices`, or an error of the database
 */
export async function* writeDump(client: Client): AsyncGenerator<Buffer> {
  const tables = await findHistoryTables(client)
  if (!tables.includes('prices')) {
    throw new DumpError('no-prices', 'it has no table public.prices: check that it is the right database')
  }

  // The locks come before the snapshot, in which a table that ALTER TABLE has rewritten since would look empty.
  // Without `row_security = off`, a policy could hide rows silently.
  await client.query(`
    BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
    SET LOCAL lock_timeout = '1min';
    SET LOCAL row_security = off;
    LOCK TABLE ${tables.map((table) => `public.${table}`).join(', ')} IN ACCESS SHARE MODE;
    ${PREPARE_FOR_COPYING}`)
  const encoding = await readEncoding(client)
  yield Buffer.from(`${DUMP_START}\nSET client_encoding = '${encoding}';\n`)

  for (const table of tables) {
    const { rows } = await client.query<{ columns: string }>(READ_COLUMNS, [`public.${table}`])
    const columns = rows[0]?.columns
    yield Buffer.from(`COPY public.${table} (${columns}) FROM stdin;\n`)
    yield* client.query(copyTo(`COPY (SELECT ${columns} FROM public.${table}) TO STDOUT (ENCODING '${encoding}')`))
    yield Buffer.from('\\.\n')
  }
  await client.query('COMMIT')
  yield Buffer.from(`${DUMP_END}\n`)
}

/** Text in SQL_ASCII can be any bytes, so it can't be converted. */
async function readEncoding(client: Client): Promise<string> {
  const { rows } = await client.query<{ encoding: string }>('SELECT getdatabaseencoding() AS encoding')
  return rows[0]?.encoding === 'SQL_ASCII' ? 'SQL_ASCII' : 'UTF8'
}
