import { readFile, readdir } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, DatabaseError } from 'pg'
import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import type { Logger } from '../../lib/logger.ts'
import { PACKAGE_DIRECTORY } from '../../version.ts'
import { connectDatabase } from './connection.ts'
import { toUnavailableError, createForeignTableError, createNotMigratedError } from './database-errors.ts'
import { describeDatabase } from './database-target.ts'
import { CREATE_INDEXES } from './indexes.ts'
import { findLockHolder } from './lock-holder.ts'

const MIGRATIONS = join(PACKAGE_DIRECTORY, 'migrations')

/** Asked first: a query that fails is an error in the log of the server. The table of another program may be unreadable. */
const FIND_LISTS = `
SELECT relname AS table, has_table_privilege(oid, 'SELECT') AND attname IS NOT NULL AS readable
FROM pg_class LEFT JOIN pg_attribute ON attrelid = oid AND attname = 'name'
WHERE oid IN (to_regclass('public.gossip_price_migrations'), to_regclass('public.pgmigrations'))`
const MAY_MIGRATE = `
SELECT WHERE has_schema_privilege('public', 'CREATE')
  AND NOT EXISTS (SELECT FROM pg_class WHERE oid = to_regclass('public.prices') AND NOT pg_has_role(relowner, 'USAGE'))`

/**
 * What nodes need, each with one of its columns: what is missing, and tables of other programs with such a name. Whoever drops a
 * table with CASCADE also drops the view.
 */
const FIND_TABLES = `
SELECT
  string_agg(name, ', ') FILTER (WHERE oid IS NULL) AS missing,
  string_agg(name, ', ') FILTER (WHERE oid IS NOT NULL AND attname IS NULL) AS foreign
FROM (VALUES ('networks', 'interval_seconds'), ('prices', 'first_signer'), ('equivocations', 'first_signer'),
  ('network_versions', 'first_round'), ('signed_days', 'history_days'), ('excluded_statements', 'id'),
  ('undisputed_prices', 'first_signer'), ('signer_quiet_periods', 'since_time'), ('price_finality', 'first_open_round')
) AS own (name, member)
LEFT JOIN pg_class ON oid = to_regclass('public.' || name)
LEFT JOIN pg_attribute ON attrelid = oid AND attname = member`

/** While a migration waits for a query or a backup to end, nodes wait for the tables that it has locked. */
const BEGIN = `
BEGIN ISOLATION LEVEL READ COMMITTED;
SET LOCAL search_path = public;
SET LOCAL statement_timeout = 0;
SET LOCAL lock_timeout = 1000`
const LOCK_NOT_AVAILABLE = '55P03'
/** For about a minute. */
const BUSY_ATTEMPTS = 20
const BUSY_RETRY_MS = 2_000

/**
 * Whoever migrates holds one lock, which ends with its transaction: a lock of a session would remain on a connection
 * that a pooler gives to another client. The lock id is the same as node-pg-migrate's, which release 0.1 uses.
 * The others try again later, because CREATE INDEX CONCURRENTLY would wait for a statement that waits for the lock.
 */
const TAKE_LOCK = `SELECT pg_try_advisory_xact_lock(7241865325823964) AS taken`

/** A process that holds the lock for longer than a minute hangs, which is reported. */
const LOCK_ATTEMPTS = 300
const LOCK_RETRY_MS = 200

const MAKE_LIST = `
CREATE TABLE IF NOT EXISTS public.gossip_price_migrations (
  name         text PRIMARY KEY,
  applied_time timestamptz NOT NULL DEFAULT now()
);
COMMENT ON TABLE public.gossip_price_migrations IS 'The migrations of gossip-price that have been applied to this database.';
GRANT SELECT ON public.gossip_price_migrations TO PUBLIC`
const ADD_TO_LIST = `INSERT INTO public.gossip_price_migrations SELECT unnest($1::text[]) ON CONFLICT DO NOTHING`

/** Release 0.4 and earlier list their migrations in this table, as do other programs that use node-pg-migrate. */
const MAKE_SHARED_LIST = `
CREATE TABLE public.pgmigrations (
  id     serial PRIMARY KEY,
  name   varchar(255) NOT NULL,
  run_on timestamp NOT NULL
);
COMMENT ON TABLE public.pgmigrations IS 'Only used by gossip-price 0.4 and earlier. Drop it if another program needs this name.';
GRANT SELECT ON public.pgmigrations TO PUBLIC`
/** Logical replication copies rows, but no sequences. */
const CONTINUE_SHARED_LIST = `SELECT setval(pg_get_serial_sequence('public.pgmigrations', 'id'), max(id)) FROM public.pgmigrations`
const ADD_TO_SHARED_LIST = `INSERT INTO public.pgmigrations (name, run_on) SELECT unnest($1::text[]), now()`
const LEAVE_SHARED_LIST = `DELETE FROM public.pgmigrations WHERE name = ANY ($1)`

const INSUFFICIENT_PRIVILEGE = '42501'

const ANSWER_TIMEOUT_MS = 30_000

/**
 * Applies the missing migrations, all or none. A role without the right to migrate can use a database that is up to
 * date. Any number of processes may call this at once: one migrates, and the others wait.
 *
 * @param options - `url`: connection string of a Postgres, 15 or newer
 * @returns names of the migrations that this call applied
 * @throws {TableUnavailableError} not-migrated, naming the command to run, when the role lacks the right to migrate
 */
export async function migrate(
  { logger }: { readonly logger: Logger },
  { url }: { readonly url: string },
): Promise<readonly string[]> {
  try {
    if (!(await needsMigration(logger, url))) return []
    await using client = await connectDatabase({ logger }, url)
    const applied = await applyWhenFree(logger, url, client)
    await requireTables(client, url, { all: true })
    if (applied.length > 0) logger.info('migrated the database', { database: describeDatabase(url), applied })
    return applied
  } catch (error) {
    if (error instanceof DatabaseError && error.code === INSUFFICIENT_PRIVILEGE)
      throw createNotMigratedError(url, { cause: error })
    throw toUnavailableError(error, url)
  }
}

/** @throws {TableUnavailableError} when it does, and this role may not migrate */
async function needsMigration(logger: Logger, url: string): Promise<boolean> {
  await using client = await connectDatabase({ logger }, url, { queryTimeoutMs: ANSWER_TIMEOUT_MS })
  const { pending, own } = await readLists(client)
  const isCurrent = pending.length === 0
  await requireTables(client, url, { all: isCurrent })
  if (isCurrent && own !== undefined) return false
  const may = (await client.query(MAY_MIGRATE)).rowCount === 1
  if (!isCurrent && !may) throw createNotMigratedError(url)
  return may
}

/** Only a person can have removed what migrations made, or decide what becomes of the rest and of the tables of others. */
async function requireTables(client: Client, url: string, { all }: { readonly all: boolean }): Promise<void> {
  const { rows } = await client.query<Record<'missing' | 'foreign', string | null>>(FIND_TABLES)
  const { missing = null, foreign = null } = rows[0] ?? {}
  if (foreign !== null) throw createForeignTableError(url, foreign)
  if (!all || missing === null) return
  throw new TableUnavailableError(
    'not-migrated',
    `Somebody has removed ${missing} from ${describeDatabase(url)}: restore the whole database from a backup. Without one, ` +
      'name a new database in GP_DATABASEURL; or, if no other program uses this one, save it with pg_dump, and run DROP ' +
      'SCHEMA public CASCADE; CREATE SCHEMA public. Nodes then make all tables again, with the prices of the last 14 days.',
  )
}

/** Names of migrations. */
interface Lists {
  /** Those of this version; a newer version may have applied more. */
  readonly known: readonly string[]
  /** Those of them that neither list has. */
  readonly pending: readonly string[]
  /** Those in gossip_price_migrations, and in pgmigrations; undefined if there is no such table. */
  readonly own: readonly string[] | undefined
  readonly shared: readonly string[] | undefined
}

async function readLists(client: Client): Promise<Lists> {
  const known = (await readdir(MIGRATIONS)).map((file) => basename(file, '.sql')).toSorted()
  const lists = new Map<string, readonly string[]>()
  for (const { table, readable } of (await client.query<{ table: string; readable: boolean }>(FIND_LISTS)).rows) {
    const found = readable ? await client.query<{ name: string }>(`SELECT name FROM public.${table}`) : undefined
    lists.set(table, found?.rows.map(({ name }) => name) ?? [])
  }
  const [own, shared] = [lists.get('gossip_price_migrations'), lists.get('pgmigrations')]
  return { known, pending: known.filter((name) => !own?.includes(name) && !shared?.includes(name)), own, shared }
}

/** Begins a transaction that holds the lock; false if another process has migrated the database meanwhile. */
async function begin(client: Client): Promise<boolean> {
  for (let attempt = 1; attempt <= LOCK_ATTEMPTS; attempt++) {
    await client.query(BEGIN)
    const { rows } = await client.query<{ taken: boolean }>(TAKE_LOCK)
    if (rows[0]?.taken === true) return true
    await client.query('ROLLBACK')
    // Behind a pooler, release 0.1 may finish migrating without releasing the lock.
    if ((await readLists(client)).pending.length === 0) return false
    await sleep(LOCK_RETRY_MS)
  }
  throw new Error('another process has been migrating it for a minute')
}

async function applyWhenFree(logger: Logger, url: string, client: Client): Promise<readonly string[]> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await applyPending(logger, client)
    } catch (error) {
      if (!(error instanceof DatabaseError) || error.code !== LOCK_NOT_AVAILABLE) throw error
      await client.query('ROLLBACK')
      const busy = `A long query or a backup uses the tables of ${describeDatabase(url)}, which this version has to change`
      const holder = await findLockHolder(async (text, values) => (await client.query(text, values)).rows)
      const what = `wait until it has ended, or end it: ${holder ?? 'pg_stat_activity shows it'}`
      if (attempt === BUSY_ATTEMPTS) throw new TableUnavailableError('other', `${busy}: ${what}.`, { cause: error })
      if (attempt === 1) logger.warn(`${busy}: ${what}`)
      await sleep(BUSY_RETRY_MS)
    }
  }
}

async function applyPending(logger: Logger, client: Client): Promise<readonly string[]> {
  if (!(await begin(client))) return []
  const { known, pending, shared } = await readLists(client)
  for (const name of pending) {
    const [up = ''] = (await readFile(join(MIGRATIONS, `${name}.sql`), 'utf8')).split(/^-- Down Migration$/m)
    await client.query(up)
  }
  const isNew = pending.length === known.length
  if (isNew) await client.query(CREATE_INDEXES)
  await client.query(MAKE_LIST)
  await client.query(ADD_TO_LIST, [known])
  const ours = known.filter((name) => shared?.includes(name))
  if (shared === undefined && isNew) {
    await client.query(MAKE_SHARED_LIST)
    await client.query(ADD_TO_SHARED_LIST, [known])
  } else if (ours.length > 0 && ours.length === shared?.length) {
    await client.query(CONTINUE_SHARED_LIST)
    await client.query(ADD_TO_SHARED_LIST, [pending])
  } else if (ours.length > 0) {
    await client.query(LEAVE_SHARED_LIST, [known])
    logger.warn(
      'pgmigrations is left to the other program that uses it. Upgrade all nodes of this database: earlier versions need it',
    )
  }
  await client.query('COMMIT')
  return pending
}
