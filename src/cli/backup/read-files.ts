// Lists and reads the files of a data directory as the entries of a tar. Their paths start with "./", as with `tar -c .`.

import type { Stats } from 'node:fs'
import { lstat, open, readdir, stat } from 'node:fs/promises'
import { join, posix } from 'node:path'
import { ignoreMissingFile } from '../../lib/files.ts'
import type { Logger } from '../../lib/logger.ts'
import { isLeftOut } from './backup-contents.ts'
import { BackupError } from './backup-error.ts'
import { usesExternalDatabase } from './node-directory.ts'
import { isDatabaseStorage } from './postgres-files.ts'
import type { TarEntry, TarItem } from './tar-stream.ts'

const PERMISSION_BITS = 0o777
/** The extensions of tar, and of the programs that compress or encrypt it. Another one may follow, as in node.tar.new. */
const ARCHIVE_NAME = /\.(?:tar|tgz|gz|bz2|xz|zst|lz4|zip|7z|age|gpg)(?:[.-]|$)/i
/** A rotated log is compressed too, as in node.log.2.gz. */
const LOG_NAME = /\.log[.-]/

export interface BackupSource {
  readonly dataDir: string
  readonly logger: Logger
  /** Reports something that the backup leaves out, or should not include. */
  readonly warn: (message: string) => void
  /** The file or directory that receives the backup. It must not be part of the backup. */
  readonly destination: Stats
}

/** A file or directory, with its path relative to the data directory. */
interface ListedFile {
  readonly path: string
  readonly stats: Stats
}

interface ListOptions {
  /** A path to skip. */
  readonly except?: string
  /** The directories through which the listing has reached this path. */
  readonly parents?: readonly Stats[]
}

/** Lists a path and everything below it. It follows symbolic links, because a link to a key or another disk would save nothing. */
export async function* listFiles(
  source: BackupSource,
  path: string,
  options: ListOptions = {},
): AsyncGenerator<ListedFile> {
  const { except, parents = [] } = options
  if (path === except || isLeftOut(path)) return

  const file = join(source.dataDir, path)
  const stats = await stat(file).catch(ignoreMissingFile)
  if (stats === undefined) {
    // Anything else that has disappeared is a temporary file of the running node.
    await reportIfBrokenLink(source, path)
    return
  }
  if (isSameFile(stats, source.destination)) {
    const message = `a backup in ${file} would be lost with the node: write it outside the data directory`
    throw new BackupError('bad-destination', message)
  }
  // Behind a pipe, we can't see where the backup goes.
  if (stats.isFile() && mayBeBackup(path)) {
    source.warn(`${file} is included in every backup: if it is a backup itself, move it out of the data directory`)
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

/**
 * Call this for a path that leads to no file.
 *
 * @throws {BackupError} if the backup would be missing rows, for example because their disk isn't mounted
 */
export async function reportIfBrokenLink({ dataDir, warn }: BackupSource, path: string): Promise<void> {
  const file = join(dataDir, path)
  const isBrokenLink = (await lstat(file).catch(ignoreMissingFile)) !== undefined
  if (!isBrokenLink) return
  if (isDatabaseStorage(path) && !usesExternalDatabase(dataDir)) {
    const advice = 'mount its disk, or move the link away if the node no longer uses it'
    throw new BackupError('cannot-copy', `${file} is part of the database, but links to a missing file: ${advice}`)
  }
  warn(`${file} is not included in the backup, because it links to a missing file`)
}

function mayBeBackup(path: string): boolean {
  const name = posix.basename(path)
  return ARCHIVE_NAME.test(name) && !LOG_NAME.test(name) && !path.includes('node_modules/')
}

function isSameFile(a: Stats, b: Stats): boolean {
  return a.dev === b.dev && a.ino === b.ino
}

export async function* readFiles({ dataDir }: BackupSource, files: AsyncIterable<ListedFile>): AsyncGenerator<TarItem> {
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

export function toEntry({ path, stats }: ListedFile): TarEntry {
  const { uid, gid, mtime, size } = stats
  const attributes = { uid, gid, mtime, mode: stats.mode & PERMISSION_BITS }
  if (stats.isDirectory()) return { ...attributes, path: `./${path}/`, type: 'Directory', size: 0 }
  return { ...attributes, path: `./${path}`, type: 'File', size }
}
