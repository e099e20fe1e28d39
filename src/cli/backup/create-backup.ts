// Turns the data directory of a running or stopped node into a tar. The paths start with "./", as `tar -c .` writes them.

import { type Stats, existsSync } from 'node:fs'
import { lchown, lstat, open, readdir, stat } from 'node:fs/promises'
import { join, posix } from 'node:path'
import { clearPgVariables } from '../../db/connection/database-target.ts'
import { lockFile } from '../../db/disk/sqlite.ts'
import { readBaseBackup } from '../../db/embedded/base-backup.ts'
import { type ServerPaths, getServerPaths } from '../../db/embedded/data-directory.ts'
import { findPostmaster } from '../../db/embedded/postmaster.ts'
import { getServerUrl } from '../../db/embedded/server-url.ts'
import { getErrorMessage } from '../../lib/errors.ts'
import { ignoreMissingFile } from '../../lib/files.ts'
import type { Logger } from '../../lib/logger.ts'
import { POSTGRES_CONTROL_FILE, POSTGRES_DATA, belongsToCluster, findNodeFiles, isLeftOut } from './backup-contents.ts'
import { BackupError } from './backup-error.ts'
import { type TarEntry, type TarItem, readTar, writeTar } from './tar-stream.ts'

const USE_PG_DUMP = 'see "Back up the database" in docs/database-backups.md'
const PERMISSION_BITS = 0o777

export interface BackupSource {
  readonly dataDir: string
  readonly logger: Logger
  /** Reports something that the backup leaves out. */
  readonly warn: (message: string) => void
  /** The file or directory that receives the backup. It must not be part of the backup. */
  readonly destination: Stats
}

/** A file or directory, with its path relative to the data directory. */
interface ListedFile {
  readonly path: string
  readonly stats: Stats
}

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
  return writeTar(readDataDirectory(source))
}

async function* readDataDirectory(source: BackupSource): AsyncGenerator<TarItem> {
  // The database comes last, so that it has every day and network version that the node's files mention.
  yield* readFiles(source, listFiles(source, '.', { except: POSTGRES_DATA }))

  const paths = getServerPaths(join(source.dataDir, 'postgres'))
  if (!existsSync(paths.data)) return
  const tablespaces = await readdir(join(paths.data, 'pg_tblspc')).catch(ignoreMissingFile)
  if (tablespaces !== undefined && tablespaces.length > 0) {
    throw new BackupError('cannot-copy', `the embedded Postgres has a tablespace, which can't be saved: ${USE_PG_DUMP}`)
  }

  // We never start the server. It may be running in another container, and a second one would corrupt its data.
  const postmaster = await findPostmaster(paths.data)
  if (postmaster?.isReady === true) yield* readRunningPostgres(source, paths, postmaster.port)
  else yield* readStoppedPostgres(source, paths)
}

async function* readRunningPostgres(source: BackupSource, paths: ServerPaths, port: number): AsyncGenerator<TarItem> {
  // The server leaves out its directory, and the file in which a restored node looks up the port.
  yield toEntry({ path: POSTGRES_DATA, stats: await stat(paths.data) })
  yield* readFiles(source, listFiles(source, `${POSTGRES_DATA}/postmaster.opts`))

  clearPgVariables()
  try {
    const url = await getServerUrl({ logger: source.logger, paths }, port, 'postgres')
    const serverTar = readBaseBackup(url, (message) => source.warn(`Postgres reports: ${message}`))
    for await (const item of readTar(serverTar, source.warn)) {
      yield Buffer.isBuffer(item) ? item : { ...item, path: `./${posix.join(POSTGRES_DATA, item.path)}` }
    }
  } catch (cause) {
    const failure = `failed to copy the embedded Postgres (${getErrorMessage(cause)})`
    throw new BackupError('postgres-unavailable', `${failure}: check ${paths.log}, and try again`, { cause })
  }
}

async function* readStoppedPostgres(source: BackupSource, paths: ServerPaths): AsyncGenerator<TarItem> {
  // A starting node waits for this lock. If we held node.lock, it would exit with a code after which systemd gives up.
  const unlock = lockFile(paths.lock)
  try {
    if (process.getuid?.() === 0) {
      // The node couldn't use a lock file that root has just created.
      const { uid, gid } = await stat(paths.directory)
      await lchown(paths.lock, uid, gid)
    }
    if (unlock === undefined || existsSync(join(paths.data, 'postmaster.pid'))) {
      throw new BackupError(
        'postgres-unavailable',
        'the embedded Postgres is starting or stopping, has crashed, or runs in another container. Try again while ' +
          `the node is running, with docker exec if it is in a container. If the node no longer uses it, move ${paths.directory} away`,
      )
    }
    yield* readFiles(source, listFiles(source, POSTGRES_DATA, { except: POSTGRES_CONTROL_FILE }))
    yield* readFiles(source, listFiles(source, POSTGRES_CONTROL_FILE))
  } finally {
    unlock?.()
  }
}

interface ListOptions {
  /** A path to skip. */
  readonly except?: string
  /** The directories through which the listing has reached this path. */
  readonly parents?: readonly Stats[]
}

/** Lists a path and everything below it. It follows symbolic links, because a link to a key or another disk would save nothing. */
async function* listFiles(source: BackupSource, path: string, options: ListOptions = {}): AsyncGenerator<ListedFile> {
  const { except, parents = [] } = options
  if (path === except || isLeftOut(path)) return

  const file = join(source.dataDir, path)
  const stats = await stat(file).catch(ignoreMissingFile)
  if (stats === undefined) {
    // Anything else that has disappeared is a temporary file of the running node.
    const isBrokenLink = (await lstat(file).catch(ignoreMissingFile)) !== undefined
    if (isBrokenLink) source.warn(`${file} is not included in the backup, because it links to a missing file`)
    return
  }
  if (isSameFile(stats, source.destination)) {
    const message = `a backup in ${file} would be lost with the node: write it outside the data directory`
    throw new BackupError('bad-destination', message)
  }
  if (stats.isFile()) yield { path, stats }

  const isLinkToParent = parents.some((parent) => isSameFile(parent, stats))
  if (!stats.isDirectory() || isLinkToParent) return
  // An entry for the data directory would make tar change the owner and mode of the directory in which it unpacks.
  if (path !== '.') yield { path, stats }
  const names = (await readdir(file).catch(ignoreMissingFile)) ?? []
  for (const name of names) {
    yield* listFiles(source, posix.join(path, name), { ...options, parents: [...parents, stats] })
  }
}

function isSameFile(a: Stats, b: Stats): boolean {
  return a.dev === b.dev && a.ino === b.ino
}

async function* readFiles({ dataDir }: BackupSource, files: AsyncIterable<ListedFile>): AsyncGenerator<TarItem> {
  for await (const listed of files) {
    if (listed.stats.isDirectory()) yield toEntry(listed)
    else yield* readFile(dataDir, listed.path)
  }
}

/** The node replaces a file by renaming a new one, so an open file doesn't change. Of a growing log, the start is saved. */
async function* readFile(dataDir: string, path: string): AsyncGenerator<TarItem> {
  const file = join(dataDir, path)
  await using handle = await open(file).catch(ignoreMissingFile)
  if (handle === undefined) return
  const stats = await handle.stat()
  yield toEntry({ path, stats })
  if (stats.size === 0) return

  const content = handle.createReadStream({ end: stats.size - 1, autoClose: false })
  yield* content
  if (content.bytesRead < stats.size) {
    throw new BackupError('cannot-copy', `${file} became shorter while it was being copied: try again`)
  }
}

function toEntry({ path, stats }: ListedFile): TarEntry {
  const { uid, gid, mtime, size } = stats
  const attributes = { uid, gid, mtime, mode: stats.mode & PERMISSION_BITS }
  if (stats.isDirectory()) return { ...attributes, path: `./${path}/`, type: 'Directory', size: 0 }
  return { ...attributes, path: `./${path}`, type: 'File', size }
}
