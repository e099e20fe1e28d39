/**
 * Only the own role of the transaction and administrators see since when it lasts. Autovacuum has no role, and gives way.
 * $1: a kind of lock that is not in the way
 */
const FIND_HOLDER = `
SELECT format('connection %s (%srole %s%s)', pid, nullif(application_name, '') || ', ', usename,
  ', since ' || to_char(xact_start AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS "UTC"')) AS holder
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
 * Names the connection whose transaction holds a lock on one of our tables for longest.
 *
 * @param ignored - `AccessShareLock` when something else than a change of the tables had to wait
 */
export async function findLockHolder(
  query: (text: string, values: string[]) => Promise<readonly { readonly holder: string }[]>,
  ignored = '',
): Promise<string | undefined> {
  const [found] = await query(FIND_HOLDER, [ignored]).catch(() => [])
  return found?.holder
}
