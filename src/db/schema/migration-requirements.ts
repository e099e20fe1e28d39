// What a migration needs from the server and the role. These checks run first, because the errors that Postgres would report halfway
// through a migration don't identify the cause.

import type { Client } from 'pg'
import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import { describeDatabase } from '../connection/database-target.ts'
import { ROLE_FILES_ADVICE } from '../connection/privilege-advice.ts'
import { FIND_RESTRICTED_TABLES, type RestrictedTable, describeHiddenRows } from '../connection/row-security.ts'

/** The oldest major version that the manual lists, and that we test. */
const OLDEST_SUPPORTED_VERSION = 15
/** Version 14 is not supported, but it works, so it isn't rejected. */
const OLDEST_WORKING_VERSION = 14

const READ_MAJOR_VERSION = `SELECT current_setting('server_version_num')::integer / 10000 AS version`

/** Returns no row if the schema `public` doesn't exist. It avoids `to_regclass`, which fails without USAGE on the schema. */
const READ_PRIVILEGES = `
SELECT
  quote_ident(current_user) AS role,
  has_schema_privilege(pg_namespace.oid, 'USAGE') AS "canUseSchema",
  has_schema_privilege(pg_namespace.oid, 'CREATE') AS "canCreateTables",
  relowner::regrole::text AS owner,
  pg_has_role(relowner, 'USAGE') AS "isOwner"
FROM pg_namespace
LEFT JOIN pg_class ON relnamespace = pg_namespace.oid AND relname = 'prices'
WHERE nspname = 'public'`

const CAN_READ_HISTORY = `SELECT has_table_privilege('public.gossip_price_migrations', 'SELECT') AS "canRead"`

/** What the connected role may do in the schema `public`. Role names are quoted as SQL requires. */
export interface Privileges {
  readonly role: string
  readonly canUseSchema: boolean
  readonly canCreateTables: boolean
  /** The owner of the table `prices`. This field and the next are null if the table doesn't exist. */
  readonly owner: string | null
  readonly isOwner: boolean | null
}

/** @throws {TableUnavailableError} if the server is too old for our migrations */
export async function assertServerVersion(client: Client, url: string): Promise<void> {
  const { rows } = await client.query<{ version: number }>(READ_MAJOR_VERSION)
  const version = rows[0]?.version ?? 0
  if (version >= OLDEST_WORKING_VERSION) return
  throw new TableUnavailableError(
    'other',
    `The server at ${describeDatabase(url)} runs Postgres ${version}, but gossip-price needs Postgres ` +
      `${OLDEST_SUPPORTED_VERSION} or newer. Upgrade it, or point GP_DATABASEURL at a newer server.`,
  )
}

/** @throws {TableUnavailableError} if the role can't use the schema `public` at all */
export async function readPrivileges(client: Client, url: string): Promise<Privileges> {
  const { rows } = await client.query<Privileges>(READ_PRIVILEGES)
  const [privileges] = rows
  if (privileges === undefined) {
    throw new TableUnavailableError(
      'not-migrated',
      `The database ${describeDatabase(url)} has no schema public, which is the only one that gossip-price supports. Run ` +
        '`CREATE SCHEMA public` in that database.',
    )
  }

  const { role, canUseSchema, owner } = privileges
  if (canUseSchema) return privileges
  const neededPrivileges = owner === null ? 'USAGE, CREATE' : 'USAGE'
  const roleFile = owner === null ? 'sql/prices-migrator.sql' : 'sql/prices-writer.sql'
  throw new TableUnavailableError(
    'no-permission',
    `Permission denied for the schema public in ${describeDatabase(url)}. As an administrator, run ` +
      `\`GRANT ${neededPrivileges} ON SCHEMA public TO ${role}\` in that database, as ${roleFile} does.`,
  )
}

/**
 * To a role that can't read `gossip_price_migrations`, all migrations seem pending, although `migrate` would find nothing to do.
 *
 * @throws {TableUnavailableError} if that table, which must exist, is hidden from the role
 */
export async function assertHistoryIsReadable(client: Client, url: string, { role, owner }: Privileges): Promise<void> {
  const database = describeDatabase(url)
  const { rows: restricted } = await client.query<RestrictedTable>(FIND_RESTRICTED_TABLES)
  const problem = describeHiddenRows(restricted, ['gossip_price_migrations'], database)
  if (problem !== undefined) throw new TableUnavailableError('no-permission', problem)

  const { rows } = await client.query<{ canRead: boolean }>(CAN_READ_HISTORY)
  if (rows[0]?.canRead === true) return
  const ownerNote = owner === null ? '' : ` The tables belong to the role ${owner}.`
  throw new TableUnavailableError(
    'no-permission',
    `The role ${role} needs SELECT on gossip_price_migrations in ${database}. ${ROLE_FILES_ADVICE}${ownerNote}`,
  )
}

/** Explains why the role may not migrate and what to do about it, or returns undefined if it may. */
export function explainMissingPrivilege(privileges: Privileges, url: string): string | undefined {
  const { role, canCreateTables, owner, isOwner } = privileges
  const database = describeDatabase(url)
  const runMigrate = 'run `gossip-price migrate` (`npm run migrate` in a checkout)'

  // This case comes first, because CREATE wouldn't help a restricted role such as prices_writer.
  if (isOwner === false) {
    return (
      `The tables in ${database} are out of date, and only their owner may change them. To update them, ${runMigrate} ` +
      `with a GP_DATABASEURL for the role ${owner}.`
    )
  }
  if (canCreateTables) return undefined
  return (
    `The tables in ${database} are missing or out of date, and the role ${role} may not create tables. If you use separate ` +
    `roles, ${runMigrate} as prices_migrator, and then the other role files: see "Roles" in docs/database-administration.md. ` +
    `Only if ${role} should own the tables, and so be able to delete prices, have an administrator run ` +
    `\`GRANT CREATE ON SCHEMA public TO ${role}\` in that database.`
  )
}
