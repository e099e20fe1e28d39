// Where the embedded Postgres keeps its rows. Paths are relative to the node's data directory, and don't start with "./".

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { DATA_FILES, POSTGRES_FILES } from '../../lib/data-files.ts'

/** The data directory of the embedded Postgres. */
export const POSTGRES_DATA = `${DATA_FILES.postgres.name}/${POSTGRES_FILES.data.name}`
/** The last of the database's files in a backup, apart from a running server's write-ahead log. */
export const POSTGRES_CONTROL_FILE = `${POSTGRES_DATA}/global/pg_control`
/** The directory with all tables. */
const POSTGRES_TABLES = `${POSTGRES_DATA}/base`
const POSTGRES_TEMPORARY_FILES = `${POSTGRES_TABLES}/pgsql_tmp`
/** Without one of these entries of its data directory, Postgres loses rows or doesn't start. */
const POSTGRES_STORAGE = [
  'base',
  'global',
  'pg_commit_ts',
  'pg_logical',
  'pg_multixact',
  'pg_twophase',
  'pg_wal',
  'pg_xact',
]

/** Whether the embedded Postgres stores its rows in or below this path. */
export function isDatabaseStorage(path: string): boolean {
  if (path === DATA_FILES.postgres.name || path === POSTGRES_DATA) return true
  if (path === POSTGRES_TEMPORARY_FILES) return false
  return POSTGRES_STORAGE.some((name) => `${path}/`.startsWith(`${POSTGRES_DATA}/${name}/`))
}

/** Release 1.15.0 left out the tables of a running Postgres if their directory was a link. */
export function hasDatabaseWithoutTables(dataDir: string): boolean {
  return existsSync(join(dataDir, POSTGRES_DATA)) && !existsSync(join(dataDir, POSTGRES_TABLES))
}
