// A backup ends with the SHA-256 of each of its files, in the format of sha256sum. Its first entry announces that list,
// because zeros at the end of a damaged file look like the end of a tar. Backups of release 1.15.0 have neither entry.

import { type Hash, createHash } from 'node:crypto'
import { CHECKSUM_DIRECTORY } from './backup-contents.ts'
import { BackupError } from './backup-error.ts'
import type { TarItem } from './tar-stream.ts'

const LIST_FILE = `${CHECKSUM_DIRECTORY}sha256sums`

interface Checksum {
  readonly path: string
  /** The line of the list, including its line break. */
  readonly line: string
}

/** Passes the items on, between the announcement and the list of their checksums. */
export async function* addChecksums(items: AsyncIterable<TarItem>): AsyncGenerator<TarItem> {
  const attributes = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0, mtime: new Date() }
  yield { ...attributes, path: CHECKSUM_DIRECTORY, type: 'Directory', mode: 0o700, size: 0 }

  const checksums: Checksum[] = []
  yield* hashFiles(items, checksums)

  const list = Buffer.from(checksums.map(({ line }) => line).join(''))
  yield { ...attributes, path: LIST_FILE, type: 'File', mode: 0o600, size: list.length }
  yield list
}

/**
 * Passes the items on. A tar that doesn't begin with the announcement, such as one that was packed again, isn't checked.
 *
 * @param warn - reports a file that was added later, as with `tar -r`
 * @throws {BackupError} after the last item, if a file of the backup has changed or is missing
 */
export async function* verifyChecksums(
  items: AsyncIterable<TarItem>,
  warn: (message: string) => void,
): AsyncGenerator<TarItem> {
  const checksums: Checksum[] = []
  const listPieces: Buffer[] = []
  let firstPath: string | undefined
  let currentPath: string | undefined
  for await (const item of hashFiles(items, checksums)) {
    if (!Buffer.isBuffer(item)) currentPath = item.path
    else if (currentPath === LIST_FILE) listPieces.push(item)
    firstPath ??= currentPath
    yield item
  }
  if (firstPath !== CHECKSUM_DIRECTORY) return

  if (listPieces.length === 0) {
    throw new BackupError(
      'cut-off',
      'the backup is cut off or corrupt, because it ends before its checksums: use another copy or an earlier backup',
    )
  }
  compareChecksums(Buffer.concat(listPieces).toString(), checksums, warn)
}

/** The order doesn't matter, because tar may have packed the same files again. */
function compareChecksums(list: string, checksums: readonly Checksum[], warn: (message: string) => void): void {
  const expectedLines = new Set(list.split(/(?<=\n)/))
  const actualLines = new Set(checksums.map(({ line }) => line))
  const unlistedPaths = checksums.filter(({ line }) => !expectedLines.has(line)).map(({ path }) => path)

  if ([...expectedLines].some((line) => !actualLines.has(line))) {
    const [changedPath] = unlistedPaths
    const difference = changedPath === undefined ? 'files are missing' : `${changedPath} does not match its checksum`
    const advice = 'use another copy or an earlier backup. If you have none, unpack this one with tar'
    throw new BackupError('corrupt', `the backup is corrupt (${difference}): ${advice}`)
  }
  for (const path of unlistedPaths) warn(`${path} has no checksum, because it was added to the backup later`)
}

/** Passes the items on, and adds the checksum of each file except the list itself to `checksums`. */
async function* hashFiles(items: AsyncIterable<TarItem>, checksums: Checksum[]): AsyncGenerator<TarItem> {
  let file: { readonly path: string; readonly hash: Hash } | undefined
  function finishFile(): void {
    if (file !== undefined) checksums.push({ path: file.path, line: formatLine(file.path, file.hash.digest('hex')) })
  }

  for await (const item of items) {
    if (Buffer.isBuffer(item)) {
      file?.hash.update(item)
    } else {
      finishFile()
      const needsChecksum = item.type === 'File' && item.path !== LIST_FILE
      file = needsChecksum ? { path: item.path, hash: createHash('sha256') } : undefined
    }
    yield item
  }
  finishFile()
}

/** As in sha256sum, a line starts with a backslash if its path is escaped. */
function formatLine(path: string, digest: string): string {
  const escaped = path.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
  return `${escaped === path ? '' : '\\'}${digest}  ${escaped}\n`
}
