// Turns the data directory of a running or stopped node into a tar.

import { POSTGRES_DATA, USE_PG_DUMP, belongsToCluster, findNodeFiles } from './backup-contents.ts'
import { BackupError } from './backup-error.ts'
import { addChecksums } from './checksums.ts'
import { type BackupSource, listFiles, readFiles } from './read-files.ts'
import { readPostgres } from './read-postgres.ts'
import { type TarItem, writeTar } from './tar-stream.ts'

/** @throws {BackupError} unless this is the data directory of one node */
export function requireNodeDirectory(dataDir: string): void {
  if (belongsToCluster(dataDir)) {
    throw new BackupError('cluster', `${dataDir} belongs to a cluster, whose nodes share a database: ${USE_PG_DUMP}`)
  }
  if (findNodeFiles(dataDir).length > 0) return
  throw new BackupError(
    'not-a-node',
    `found none of a node's files in ${dataDir}: specify its data directory with --data-dir, and run this command as ` +
      "the node's user. For a cluster, see docs/database-backups.md",
  )
}

/** Estimates the size of the backup in bytes. It doesn't count the write-ahead log, most of which isn't needed. */
export async function estimateBackupSize(source: BackupSource): Promise<number> {
  let size = 0
  const files = listFiles({ ...source, warn: () => undefined }, '.', { except: `${POSTGRES_DATA}/pg_wal` })
  for await (const { stats } of files) size += stats.size
  return size
}

/**
 * Yields the backup in pieces.
 *
 * @throws {BackupError} or an error of the file system. The tar has no end marker then
 */
export function createBackup(source: BackupSource): AsyncGenerator<Buffer> {
  return writeTar(addChecksums(readDataDirectory(source)))
}

async function* readDataDirectory(source: BackupSource): AsyncGenerator<TarItem> {
  // The database comes last, so that it has every day and network version that the node's files mention.
  yield* readFiles(source, listFiles(source, '.', { except: POSTGRES_DATA }))
  yield* readPostgres(source)
}
