import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, DatabaseError } from 'pg'
import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import type { Logger } from '../../lib/logger.ts'
import { connectDatabase } from './connection.ts'
import { createForeignTableError, createNotMigratedError, toUnavailableError } from './database-errors.ts'
import { describeDatabase } from './database-target.ts'
import { CREATE_INDEXES } from './indexes.ts'
import { findLockHolder } from './lock-holder.ts'
import { MIGRATIONS_DIRECTORY, isNewDatabase, readMigrationHistory, recordMigrations } from './migration-history.ts'
import { SQL_STATE } from './sql-state.ts'

/** Returns one row if this role can create tables and owns the existing ones, and no rows otherwise. */
const CAN_MIGRATE = `
SELECT WHERE has_schema_privilege('public', 'CREATE')
  AND NOT EXISTS (SELECT FROM pg_class WHERE oid = to_regclass('public.prices') AND NOT pg_has_role(relowner, 'USAGE'))`

/**
 * Lists the required tables and views that are `missing`, and those that are `foreign` (they belong to another program). A table is
 * foreign if it has the right name, but not the column that we expect. Views are included because DROP TABLE … CASCADE drops them too.
 */
const CHECK_TABLES = `
SELECT
  string_agg(name, ', ') FILTER (WHERE oid IS NULL) AS missing,
  string_agg(name, ', ') FILTER (WHERE oid IS NOT NULL AND attname IS NULL) AS foreign
FROM (VALUES ('networks', 'interval_seconds'), ('prices', 'first_signer'), ('equivocations', 'first_signer'),
  ('network_versions', 'first_round'), ('signed_days', 'history_days'), ('excluded_statements', 'id'),
  ('undisputed_prices', 'first_signer'), ('signer_quiet_periods', 'since_time'), ('price_finality', 'first_open_round')
) AS required (name, expected_column)
LEFT JOIN pg_class ON oid = to_regclass('public.' || name)
LEFT JOIN pg_attribute ON attrelid = oid AND attname = expected_column`

/**
 * The lock timeout is only one second. While a migration waits for a long query or a backup, it blocks every node that needs the same
 * tables, so it is better to give up quickly and try again.
 */
const BEGIN_MIGRATION = `
BEGIN ISOLATION LEVEL READ COMMITTED;
SET LOCAL search_path = public;
SET LOCAL statement_timeout = 0;
SET LOCAL lock_timeout = 1000`

/** Limits the retries while other sessions use the tables. Including the lock timeouts, all attempts together take about a minute. */
const MAX_BUSY_ATTEMPTS = 20
const BUSY_RETRY_MS = 2_000

/**
 * Tries to acquire the migration lock. It has the same id as the lock of node-pg-migrate, the library that release 0.1 uses.
 *
 * The lock is transaction-level, because a session-level lock would stay on a connection that a pooler hands to another client.
 * Waiting for the lock could deadlock, because CREATE INDEX CONCURRENTLY waits for all running statements.
 */
const TRY_MIGRATION_LOCK = `SELECT pg_try_advisory_xact_lock(7241865325823964) AS acquired`

/** These attempts take a minute in total. A process that holds the migration lock for longer is considered stuck. */
const MAX_LOCK_ATTEMPTS = 300
const LOCK_RETRY_MS = 200

/** The timeout for the queries that check whether a migration is needed. The migrations themselves have no timeout. */
const CHECK_TIMEOUT_MS = 30_000

/**
 * Applies all pending migrations in one transaction. Any number of processes may call this concurrently: one migrates and the
 * others wait. If the database is up to date, the role doesn't need the privileges to migrate.
 *
 * @returns the names of the migrations that this call applied
 * @throws {TableUnavailableError} with the code `not-migrated` if migrations are pending and the role may not apply them
 */
export async function migrate(
  { logger }: { readonly logger: Logger },
  { url }: { readonly url: string },
): Promise<readonly string[]> {
  try {
    if (!(await shouldMigrate(logger, url))) return []

    await using client = await connectDatabase({ logger }, url)
    const applied = await applyWithRetries(logger, url, client)
    await checkTables(client, url, { allowMissing: false })
    if (applied.length > 0) logger.info('migrated the database', { database: describeDatabase(url), applied })
    return applied
  } catch (error) {
    if (hasSqlState(error, SQL_STATE.insufficientPrivilege)) throw createNotMigratedError(url, { cause: error })
    throw toUnavailableError(error, url)
  }
}

/** @throws {TableUnavailableError} if migrations are pending and this role may not apply them */
async function shouldMigrate(logger: Logger, url: string): Promise<boolean> {
  await using client = await connectDatabase({ logger }, url, { queryTimeoutMs: CHECK_TIMEOUT_MS })
  const { pending, hasHistoryTable } = await readMigrationHistory(client)
  const hasPending = pending.length > 0
  await checkTables(client, url, { allowMissing: hasPending })
  if (!hasPending && hasHistoryTable) return false

  // If only the history table is missing, we create it if we can, but the database is usable without it.
  const { rowCount } = await client.query(CAN_MIGRATE)
  const canMigrate = rowCount === 1
  if (hasPending && !canMigrate) throw createNotMigratedError(url)
  return canMigrate
}

/** Throws if our tables were dropped or belong to another program. We don't repair either problem, because the operator must decide how. */
async function checkTables(
  client: Client,
  url: string,
  { allowMissing }: { readonly allowMissing: boolean },
): Promise<void> {
  const { rows } = await client.query<Record<'missing' | 'foreign', string | null>>(CHECK_TABLES)
  const { missing = null, foreign = null } = rows[0] ?? {}
  if (foreign !== null) throw createForeignTableError(url, foreign)
  if (allowMissing || missing === null) return

  throw new TableUnavailableError(
    'not-migrated',
    `Required tables or views were dropped from ${describeDatabase(url)}: ${missing}. Restore the whole database from a ` +
      'backup. If you have no backup, point GP_DATABASEURL at a new database. Alternatively, if no other program uses this ' +
      'database, save it with pg_dump and run DROP SCHEMA public CASCADE; CREATE SCHEMA public. The nodes then recreate all ' +
      'tables, with the prices of the last 14 days.',
  )
}

/** Applies the pending migrations, and retries while other sessions hold locks on the tables. */
async function applyWithRetries(logger: Logger, url: string, client: Client): Promise<readonly string[]> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await applyPending(logger, client)
    } catch (error) {
      if (!hasSqlState(error, SQL_STATE.lockNotAvailable)) throw error
      await client.query('ROLLBACK')

      const lockHolder = await findLockHolder(async (text, values) => (await client.query(text, values)).rows)
      const message =
        `Cannot migrate ${describeDatabase(url)} while a long query or a backup is using its tables. Wait for it to ` +
        `finish, or cancel it: ${lockHolder ?? 'see pg_stat_activity'}`
      if (attempt === MAX_BUSY_ATTEMPTS) throw new TableUnavailableError('other', `${message}.`, { cause: error })
      if (attempt === 1) logger.warn(message)
      await sleep(BUSY_RETRY_MS)
    }
  }
}

async function applyPending(logger: Logger, client: Client): Promise<readonly string[]> {
  const hasLock = await beginWithMigrationLock(client)
  if (!hasLock) return []

  const history = await readMigrationHistory(client)
  for (const name of history.pending) await client.query(await readUpMigration(name))
  if (isNewDatabase(history)) await client.query(CREATE_INDEXES)
  await recordMigrations(logger, client, history)
  await client.query('COMMIT')
  return history.pending
}

/** Starts a transaction that holds the migration lock. Returns false instead if another process has finished the migration. */
async function beginWithMigrationLock(client: Client): Promise<boolean> {
  for (let attempt = 1; attempt <= MAX_LOCK_ATTEMPTS; attempt++) {
    await client.query(BEGIN_MIGRATION)
    const { rows } = await client.query<{ acquired: boolean }>(TRY_MIGRATION_LOCK)
    if (rows[0]?.acquired === true) return true
    await client.query('ROLLBACK')

    // Behind a pooler, release 0.1 may finish migrating without ever releasing the lock.
    const { pending } = await readMigrationHistory(client)
    if (pending.length === 0) return false
    await sleep(LOCK_RETRY_MS)
  }
  throw new Error('another process has held the migration lock for a minute')
}

async function readUpMigration(name: string): Promise<string> {
  const sql = await readFile(join(MIGRATIONS_DIRECTORY, `${name}.sql`), 'utf8')
  const [upMigration = ''] = sql.split(/^-- Down Migration$/m)
  return upMigration
}

function hasSqlState(error: unknown, sqlState: string): boolean {
  return error instanceof DatabaseError && error.code === sqlState
}
