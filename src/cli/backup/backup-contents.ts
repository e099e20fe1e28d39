// Which files of a data directory belong in a backup. Paths are relative to that directory, and don't start with "./".

import { existsSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { BackupError } from './backup-error.ts'

/** The data directory of the embedded Postgres. */
export const POSTGRES_DATA = 'postgres/data'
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

export const USE_PG_DUMP = 'see "Back up the database" in docs/database-backups.md'

/** Where `restore` unpacks a backup. */
export const DRAFT_DIRECTORY = '.restoring'
/** The first entry of a backup with checksums. No release restores it, and no backup includes the copy that tar unpacks. */
export const CHECKSUM_DIRECTORY = `./${DRAFT_DIRECTORY}/`
/** The subdirectories of a cluster's nodes. A single node's default directory, `node`, can be right next to them. */
const CLUSTER_NODE_NAME = /^(?:node\d+|bootstrap)$/

/** Neither saved nor restored. Everything else is, because operators keep files such as GP_SOURCEFILE with the node's. */
const LEFT_OUT: readonly RegExp[] = [
  // An old copy is missing what the node has signed since then, so the node could sign twice.
  /(?:^|\/)node\.sqlite[^/]*(?:\/|$)/,
  // These describe running processes, or are created again at startup.
  /^(?:node\.lock(?:-journal)?|control\.sock|connection\.json|http\.json)$/,
  /^postgres\/(?:start\.lock(?:-journal)?|users\.pipe|postgres\.log|programs)(?:\/|$)/,
  // `restore --replace` and the manual move old keys and databases into such folders.
  /^replaced-[^/]+(?:\/|$)/,
  // The draft of an interrupted restore, and a directory of the file system that only root can read
  /^(?:\.restoring|lost\+found)(?:\/|$)/,
  // The tar of macOS stores extended attributes in such entries.
  /(?:^|\/)\._[^/]*$/,
]

/** A new volume or home directory isn't empty, so only these names show that a node has used a directory. */
const NODE_FILES: ReadonlySet<string> = new Set([
  'signing-key.json',
  'signing-key.password',
  'peer-key',
  'network.json',
  'node.sqlite',
  'node.sqlite-wal',
  'postgres',
])

export function isLeftOut(path: string): boolean {
  return LEFT_OUT.some((pattern) => pattern.test(path))
}

/** Whether the embedded Postgres stores its rows in or below this path. */
export function isDatabaseStorage(path: string): boolean {
  if (path === 'postgres' || path === POSTGRES_DATA) return true
  if (path === POSTGRES_TEMPORARY_FILES) return false
  return POSTGRES_STORAGE.some((name) => `${path}/`.startsWith(`${POSTGRES_DATA}/${name}/`))
}

/** Whether the node has used the database in GP_DATABASEURL. */
export function usesExternalDatabase(dataDir: string): boolean {
  return existsSync(join(dataDir, 'external-database'))
}

/** Release 1.15.0 left out the tables of a running Postgres if their directory was a link. */
export function hasDatabaseWithoutTables(dataDir: string): boolean {
  return existsSync(join(dataDir, POSTGRES_DATA)) && !existsSync(join(dataDir, POSTGRES_TABLES))
}

/** Lists the entries of a directory which show that a node has used it. */
export function findNodeFiles(directory: string): readonly string[] {
  return [...NODE_FILES].filter((name) => existsSync(join(directory, name)))
}

/** Whether `gossip-price cluster` has used this directory. */
export function isClusterDirectory(directory: string): boolean {
  return existsSync(join(directory, 'cluster.lock'))
}

/** Whether this is the directory of a cluster, or of one of its nodes. */
function belongsToCluster(dataDir: string): boolean {
  const isClusterNode = CLUSTER_NODE_NAME.test(basename(dataDir)) && isClusterDirectory(dirname(dataDir))
  return isClusterNode || isClusterDirectory(dataDir)
}

/**
 * @param lastAdvice - ends the error about a directory that has no node's files
 * @throws {BackupError} unless this is the data directory of one node
 */
export function requireNodeDirectory(
  dataDir: string,
  lastAdvice = 'For a cluster, see docs/database-backups.md',
): void {
  if (belongsToCluster(dataDir)) {
    const advice = 'see "Back up the database" and "Restore a backup" in docs/database-backups.md'
    throw new BackupError('cluster', `${dataDir} belongs to a cluster, whose nodes share a database: ${advice}`)
  }
  if (findNodeFiles(dataDir).length > 0) return
  throw new BackupError(
    'not-a-node',
    `found none of a node's files in ${dataDir}: specify its data directory with --data-dir, and run this command as ` +
      `the node's user. ${lastAdvice}`,
  )
}

/** Returns a warning for each part of a node that is not in its data directory, and therefore not in its backup. */
export function describeMissingParts(dataDir: string): readonly string[] {
  return [...describeMissingKeyFiles(dataDir), ...describeMissingDatabase(dataDir)]
}

export function describeMissingKeyFiles(dataDir: string): readonly string[] {
  if (!existsSync(join(dataDir, 'signing-key.json'))) {
    return [
      "the backup has no signing-key.json. If the node's key is elsewhere, it is not included, and needs a backup of its own",
    ]
  }
  if (existsSync(join(dataDir, 'signing-key.password'))) return []
  return ["the backup has no signing-key.password, so the key's password needs a backup of its own"]
}

function describeMissingDatabase(dataDir: string): readonly string[] {
  if (usesExternalDatabase(dataDir)) {
    return [`the database in GP_DATABASEURL is not included in the backup, and needs one of its own: ${USE_PG_DUMP}`]
  }
  if (existsSync(join(dataDir, POSTGRES_DATA))) return []
  return [
    `no database is included in the backup, because the node has no embedded Postgres. If it uses another one, ${USE_PG_DUMP}`,
  ]
}
