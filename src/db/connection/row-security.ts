import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import type { ConnectionPool } from './connection-pool.ts'

/** The first table that has row-level security for this role, without a policy that shows all rows. */
const FIND_HIDDEN = `
SELECT relname AS name, current_user AS role
FROM pg_class
WHERE oid IN (to_regclass('public.prices'), to_regclass('public.equivocations'), to_regclass('public.networks'))
  AND has_table_privilege(oid, 'SELECT')
  AND row_security_active(oid)
  AND NOT EXISTS (
    SELECT
    FROM pg_policy
    WHERE polrelid = pg_class.oid
      AND polpermissive
      AND polcmd IN ('r', '*')
      AND pg_get_expr(polqual, polrelid) = 'true'
      AND (0 = ANY (polroles) OR EXISTS (SELECT FROM unnest(polroles) AS role WHERE pg_has_role(role, 'USAGE')))
  )
ORDER BY relname DESC
LIMIT 1`

/**
 * Row-level security, which some managed databases turn on by default, hides rows without an error.
 *
 * @throws {TableUnavailableError} when it may hide some from this role
 */
export async function requireAllRows(pool: ConnectionPool): Promise<void> {
  const [hidden] = await pool.query<{ name: string; role: string }>(FIND_HIDDEN)
  if (hidden === undefined) return
  const { name, role } = hidden
  throw new TableUnavailableError(
    'no-permission',
    `Row-level security hides rows of ${name} in ${pool.name} from the role ${role}: turn it off with ` +
      `ALTER TABLE public.${name} DISABLE ROW LEVEL SECURITY, or connect as the role that owns the tables.`,
  )
}
