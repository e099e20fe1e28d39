/**
 * Finds the oldest transaction that holds a lock on one of our tables and isn't itself waiting. $1 is a lock mode to ignore.
 *
 * `concat_ws` leaves out the details that are null: an empty application name, or the transaction's start time, which is only visible to
 * administrators and to the transaction's own role.
 *
 * Sessions without a role are skipped, because they belong to autovacuum, which releases its locks when somebody waits for them.
 */
const FIND_LOCK_HOLDER = `
SELECT format('connection %s (%s)', pid, concat_ws(', ',
  nullif(application_name, ''),
  'role ' || usename::text,
  'since ' || to_char(xact_start AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS "UTC"')
)) AS holder
FROM pg_stat_activity
WHERE datname = current_database() AND pid <> pg_backend_pid() AND usename IS NOT NULL
  AND pid IN (
    SELECT pid FROM pg_locks JOIN pg_class ON oid = relation
    WHERE granted AND relnamespace = 'public'::regnamespace AND mode <> $1
      AND relname IN ('networks', 'prices', 'equivocations', 'network_versions', 'signed_days', 'excluded_statements', 'day_stamps'))
  AND pid NOT IN (SELECT pid FROM pg_locks WHERE NOT granted)
ORDER BY xact_start
LIMIT 1`

/**
 * Describes the connection that is most likely blocking a query, for example `connection 123 (psql, role alice)`. Returns
 * undefined if there is none, or if this lookup fails.
 *
 * @param ignoredLockMode - pass `AccessShareLock` to ignore read locks. They only block statements that alter a table.
 */
export async function findLockHolder(
  query: (text: string, values: string[]) => Promise<readonly { readonly holder: string }[]>,
  ignoredLockMode = '',
): Promise<string | undefined> {
  const [row] = await query(FIND_LOCK_HOLDER, [ignoredLockMode]).catch(() => [])
  return row?.holder
}
