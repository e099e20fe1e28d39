import { OUR_TABLES } from './lock-holder.ts'

/**
 * Lists our tables on which row-level security is active for this role, without a policy that exposes all rows.
 *
 * In `pg_policy`, the command `r` means SELECT, `*` means all commands, and the role 0 means PUBLIC.
 */
export const FIND_RESTRICTED_TABLES = `
SELECT relname AS name, current_user AS role
FROM pg_class
WHERE relnamespace = to_regnamespace('public') AND (relname IN ${OUR_TABLES} OR relname = 'gossip_price_migrations')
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
ORDER BY relname`

export interface RestrictedTable {
  readonly name: string
  /** The connected role. */
  readonly role: string
}

/**
 * Returns a message if any of the required tables is restricted. Its remedy covers all restricted tables, so that one step is enough.
 *
 * @param database - the database's name, for the message
 */
export function describeHiddenRows(
  restricted: readonly RestrictedTable[],
  requiredTables: readonly string[],
  database: string,
): string | undefined {
  const required = restricted.find(({ name }) => requiredTables.includes(name))
  if (required === undefined) return undefined

  const statements = restricted.map(({ name }) => `ALTER TABLE public.${name} DISABLE ROW LEVEL SECURITY`)
  return (
    `Row-level security hides rows of the table ${required.name} in ${database} from the role ${required.role}. To turn it ` +
    `off, run this as the owner of the tables: \`${statements.join('; ')}\`.`
  )
}
