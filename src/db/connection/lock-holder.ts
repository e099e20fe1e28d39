import type { Client } from 'pg'

/** The tables that nodes write to and that migrations alter, as an SQL list. */
export const OUR_TABLES = `(
  'networks', 'prices', 'equivocations', 'network_versions', 'signed_days', 'excluded_statements', 'day_stamps', 'signer_quiet_periods'
)`

/**
 * Describes a row of `pg_stat_activity`. `concat_ws` leaves out the details that are null: an empty application name, or the transaction's
 * start time, which is only visible to administrators and to the transaction's own role. A session without a role belongs to autovacuum.
 */
export const CONNECTION_DESCRIPTION = `format('connection %s (%s)', pid, concat_ws(', ',
  nullif(application_name, ''),
  coalesce('role ' || usename::text, 'autovacuum'),
  'since ' || to_char(xact_start AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS "UTC"')
))`

/**
 * Finds a transaction that holds a lock on one of our tables and isn't itself waiting. It prefers one that does more than read or
 * write rows, and then the oldest. $1 lists the lock modes to ignore. Even those count if a command such as VACUUM FULL is waiting for the
 * transaction, because all other queries then queue up behind that command.
 */
const FIND_LOCK_HOLDER = `
SELECT ${CONNECTION_DESCRIPTION}
  || coalesce(', which holds up an exclusive command, such as VACUUM FULL or ALTER TABLE, in connection ' || waiter_pid, '') AS holder
FROM pg_stat_activity
JOIN pg_locks USING (pid)
JOIN pg_class ON pg_class.oid = relation
CROSS JOIN LATERAL (
  SELECT min(waiting.pid) AS waiter_pid
  FROM pg_locks AS waiting
  WHERE NOT waiting.granted AND waiting.mode = 'AccessExclusiveLock'
    AND waiting.database = pg_locks.database AND waiting.relation = pg_locks.relation
) AS waiters
WHERE datname = current_database() AND pid <> pg_backend_pid()
  AND relnamespace = 'public'::regnamespace AND relname IN ${OUR_TABLES}
  AND (mode <> ALL ($1::text[]) OR waiter_pid IS NOT NULL)
  AND pid NOT IN (SELECT pid FROM pg_locks WHERE NOT granted)
ORDER BY mode IN ('AccessShareLock', 'RowShareLock', 'RowExclusiveLock'), xact_start
LIMIT 1`

/** Lists the connections that hold a lock on one of the views in $1, the oldest transaction first. */
const FIND_VIEW_READERS = `
SELECT ${CONNECTION_DESCRIPTION} AS connection, string_agg(DISTINCT relname::text, ' and ') AS views
FROM pg_stat_activity
JOIN pg_locks USING (pid)
JOIN pg_class ON pg_class.oid = relation
WHERE datname = current_database() AND pid <> pg_backend_pid() AND granted
  AND relnamespace = 'public'::regnamespace AND relname = ANY ($1)
  -- This leaves out another process that is migrating.
  AND mode = 'AccessShareLock'
GROUP BY connection, xact_start
ORDER BY xact_start, connection`

/**
 * Describes the connections whose transactions have read one of the views, for example `connection 123 (role alice) locks current_price`.
 * The result only improves a message, so it is empty if this lookup fails.
 */
export async function findViewReaders(client: Client, views: readonly string[]): Promise<readonly string[]> {
  const lookup = client.query<{ connection: string; views: string }>(FIND_VIEW_READERS, [views])
  const { rows } = await lookup.catch(() => ({ rows: [] }))
  return rows.map((row) => `${row.connection} locks ${row.views}`)
}

/**
 * Describes the connection that is most likely blocking a query, for example `connection 123 (psql, role alice)`. Returns
 * undefined if there is none, or if this lookup fails.
 *
 * @param ignoredLockModes - the modes that can't have blocked the query
 */
export async function findLockHolder(
  query: (text: string, values: unknown[]) => Promise<readonly { readonly holder: string }[]>,
  ignoredLockModes: readonly string[] = [],
): Promise<string | undefined> {
  const [row] = await query(FIND_LOCK_HOLDER, [ignoredLockModes]).catch(() => [])
  return row?.holder
}
