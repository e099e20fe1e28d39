// Undoes what copying tools, cloud storage and file managers do to the empty directories of an intact Postgres.

import { lstat, readdir, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { ignoreMissingFile } from '../../lib/files.ts'
import type { Logger } from '../../lib/logger.ts'
import { type ServerPaths, hasData } from './data-directory.ts'
import { type ServerUser, runProgram, toStartError } from './server-user.ts'

/**
 * The directories that Postgres needs even if they are empty. It creates those in `pg_wal` by itself, and runs without
 * `pg_stat_tmp`. `pg_subtrans` is empty in a backup of a running server.
 */
const REQUIRED_EMPTY_DIRECTORIES = [
  'pg_commit_ts',
  'pg_dynshmem',
  'pg_logical/mappings',
  'pg_logical/snapshots',
  'pg_notify',
  'pg_replslot',
  'pg_serial',
  'pg_snapshots',
  'pg_stat',
  'pg_subtrans',
  'pg_tblspc',
  'pg_twophase',
]

/**
 * Creates the empty directories that a copy has lost. Cloud storage and tools such as rclone copy only files.
 *
 * @throws {EmbeddedPostgresError} with the output of `mkdir`
 */
export async function restoreEmptyDirectories(paths: ServerPaths, user: ServerUser): Promise<void> {
  if (!hasData(paths)) return
  const missingDirectories: string[] = []
  for (const name of REQUIRED_EMPTY_DIRECTORIES) {
    const directory = join(paths.data, name)
    if ((await lstat(directory).catch(ignoreMissingFile)) === undefined) missingDirectories.push(directory)
  }
  if (missingDirectories.length === 0) return

  try {
    // The server's user creates them, so that an interruption can't leave one that belongs to root.
    await runProgram(...user.wrapCommand('mkdir', ['-p', '-m', '700', ...missingDirectories]))
  } catch (cause) {
    throw toStartError(`Failed to create the missing directories in ${paths.data}`, cause)
  }
}

/** Whether an entry of `pg_tblspc` is a tablespace, which is named after its number, and not a file such as .DS_Store. */
export function isTablespaceName(name: string): boolean {
  return /^\d+$/.test(name)
}

/**
 * Moves other programs' files out of `pg_tblspc`. Postgres tolerates them after a clean shutdown, but not when it
 * recovers from a crash, or starts from a backup of a running server.
 */
export async function moveStrayTablespaceFiles(logger: Logger, { data }: ServerPaths): Promise<void> {
  const directory = join(data, 'pg_tblspc')
  const entries = (await readdir(directory, { withFileTypes: true }).catch(ignoreMissingFile)) ?? []
  const strayFiles = entries.filter((entry) => entry.isFile() && !isTablespaceName(entry.name))
  for (const { name } of strayFiles) {
    const [from, to] = [join(directory, name), join(data, `pg_tblspc-${name}`)]
    await rename(from, to)
    logger.info(`moved ${from} to ${to}, because Postgres would mistake it for a tablespace`)
  }
}
