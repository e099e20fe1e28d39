// Supabase and Neon run the requests of their web APIs as roles that, by default, may write to every new table and view. One insert
// would set the price. Row-level security doesn't prevent that, because a view such as `undisputed_prices` writes as its owner.

import type { Client } from 'pg'
import { type Queryable, onPrimary } from '../connection/load-balancing.ts'
import { readSchema } from './schema-file.ts'

/** A role with TRIGGER could change the rows that nodes insert. */
const WRITE_PRIVILEGES = ['INSERT', 'UPDATE', 'DELETE', 'TRUNCATE', 'TRIGGER']

/**
 * $1 lists our tables and views, and $2 the privileges. Every role may run this query.
 *
 * A role that can log in or owns the table is an operator's own, despite its name. Other programs may have a `pgmigrations` or a `rate`
 * too, so the first needs our comment, and the views of sql/rate.sql must read `prices`.
 */
const FIND_WEB_GRANTS = `-- name: find_web_grants
SELECT DISTINCT rolname AS role, relname AS relation, grantor::regrole::text AS grantor,
  (grantor = relowner AND pg_has_role(relowner, 'USAGE')) IS TRUE AS "isRevocable"
FROM pg_class
CROSS JOIN pg_roles
LEFT JOIN LATERAL (
  SELECT grantor
  FROM (SELECT relacl AS acl UNION ALL SELECT attacl FROM pg_attribute WHERE attrelid = pg_class.oid AND NOT attisdropped) AS acls
  CROSS JOIN aclexplode(acl)
  WHERE grantee = pg_roles.oid AND privilege_type = ANY ($2::text[])
) AS direct_grants ON true
WHERE relnamespace = 'public'::regnamespace AND relname = ANY ($1::name[] || '{rate,rate_source}')
  AND rolname IN ('anon', 'anonymous', 'authenticated') AND NOT rolcanlogin AND pg_roles.oid <> relowner
  AND (
    has_table_privilege(pg_roles.oid, pg_class.oid, array_to_string($2::text[], ','))
    OR has_any_column_privilege(pg_roles.oid, pg_class.oid, 'INSERT, UPDATE')
  )
  AND CASE
    WHEN relname = 'pgmigrations' THEN obj_description(pg_class.oid, 'pg_class') LIKE '%gossip-price%'
    WHEN relname IN ('rate', 'rate_source') THEN EXISTS (
      SELECT FROM pg_rewrite JOIN pg_depend ON objid = pg_rewrite.oid
      WHERE ev_class = pg_class.oid AND refobjid = to_regclass('public.prices')
    )
    ELSE true
  END
ORDER BY role, relation`

/** A web role's permission to write to one of our tables or views, or to some of its columns. */
export interface WebGrant {
  readonly role: string
  readonly relation: string
  /**
   * The only role that can revoke the grant. This is the table's owner, unless somebody has used a grant option. It is null if the web
   * role inherits the privilege from PUBLIC or from another role.
   */
  readonly grantor: string | null
  /** Whether a REVOKE by the connected role removes the grant. */
  readonly isRevocable: boolean
}

export async function findWebGrants(database: Queryable): Promise<readonly WebGrant[]> {
  const relations = (await readSchema()).filter(({ type }) => type === 'TABLE' || type === 'VIEW')
  return database.query<WebGrant>(FIND_WEB_GRANTS, [relations.map(({ name }) => name), WRITE_PRIVILEGES])
}

/**
 * Revokes the grants that the connected role can revoke. The caller must hold the migration lock, because concurrent changes of a
 * table's privileges fail.
 *
 * @returns the roles that have lost privileges
 */
export async function revokeWebGrants(client: Client): Promise<readonly string[]> {
  const grants = (await findWebGrants(onPrimary(client))).filter(({ isRevocable }) => isRevocable)
  for (const { role, relation } of grants) {
    await client.query(`REVOKE ${WRITE_PRIVILEGES.join(', ')} ON public.${relation} FROM ${role} CASCADE`)
  }
  return listDistinct(grants, 'role')
}

/** Returns warnings that explain how to revoke the grants that a migration has left. */
export function describeRemainingGrants(grants: readonly WebGrant[]): readonly string[] {
  const grantsByGrantor = Map.groupBy(grants, ({ grantor }) => grantor)
  return Array.from(grantsByGrantor, ([grantor, group]) => {
    const roles = listDistinct(group, 'role').join(', ')
    const relations = listDistinct(group, 'relation').join(', ')
    const problem = `the roles of a web API (${roles}) can still write`
    if (grantor === null) {
      return `${problem} to ${relations}, through membership in another role or a grant to PUBLIC. Revoke that membership or grant`
    }
    const statement = `REVOKE ${WRITE_PRIVILEGES.join(', ')} ON ${relations} FROM ${roles}`
    return `${problem}, because only its grantor can revoke a privilege. As ${grantor}, run \`${statement}\``
  })
}

function listDistinct(grants: readonly WebGrant[], field: 'role' | 'relation'): string[] {
  return [...new Set(grants.map((grant) => grant[field]))]
}
