// Fills a data directory from a backup. The files are unpacked into a draft and checked there, and only then moved into
// place, so a failure leaves no half-restored node.

import { existsSync, lstatSync, readFileSync, readdirSync, renameSync } from 'node:fs'
import { type FileHandle, lchown, mkdir, open, readdir, rm, stat } from 'node:fs/promises'
import { dirname, join, posix } from 'node:path'
import { withdrawApprovals } from '../../agreements/members/restore-network.ts'
import { type SavedNetwork, readNetwork, writeNetwork } from '../../agreements/members/saved-network.ts'
import { ConfigError } from '../../config/problem.ts'
import { getSecp256k1 } from '../../core/keys/load-secp256k1.ts'
import { syncToDisk } from '../../lib/files.ts'
import type { Logger } from '../../lib/logger.ts'
import { lockNodeDirectory } from '../../node/runtime/data-directory.ts'
import { deleteAfterUse } from '../output/drafts.ts'
import {
  POSTGRES_CONTROL_FILE,
  POSTGRES_DATA,
  findNodeFiles,
  isClusterDirectory,
  isLeftOut,
} from './backup-contents.ts'
import { BackupError } from './backup-error.ts'
import { type TarEntry, readTar } from './tar-stream.ts'

const PRIVATE_DIRECTORY = { recursive: true, mode: 0o700 } as const
const OWNER_MAY_EXECUTE = 0o100
const OWNER_MAY_READ_AND_WRITE = 0o600

export interface RestoreTarget {
  readonly dataDir: string
  readonly logger: Logger
  /** Reports something in the backup that is not restored. */
  readonly warn: (message: string) => void
}

/**
 * Restores a node from an uncompressed tar. Only the owner of the data directory can read the restored files.
 *
 * @returns the node's network as it was in the backup, if the backup has a network.json
 * @throws {BackupError} or an error of the file system. Nothing has been restored then
 */
export async function restoreBackup(
  target: RestoreTarget,
  tar: AsyncIterable<Buffer>,
): Promise<SavedNetwork | undefined> {
  const { dataDir } = target
  requireNoNodeFiles(dataDir)
  await mkdir(dataDir, PRIVATE_DIRECTORY)
  // Root restores on behalf of the directory's owner, such as a service's user.
  const owner = process.getuid?.() === 0 ? await stat(dataDir) : undefined
  using _lock = { [Symbol.dispose]: lockNodeDirectory(target, dataDir) }
  if (owner !== undefined) await lchown(join(dataDir, 'node.lock'), owner.uid, owner.gid)

  // The data directory may be a mount point, so the draft has to be inside it. A power failure may have left one behind.
  const draft = join(dataDir, '.restoring')
  await rm(draft, { recursive: true, force: true })
  using _cleanup = deleteAfterUse(draft)
  await mkdir(draft, PRIVATE_DIRECTORY)

  await unpack(target, tar, draft)
  requireUsableNode(draft)
  const network = await prepareNetwork(draft)
  for (const name of await readdir(draft, { recursive: true })) {
    if (owner !== undefined) await lchown(join(draft, name), owner.uid, owner.gid)
    await syncToDisk(join(draft, name))
  }

  // A node may have run just before we got the lock.
  requireNoNodeFiles(dataDir)
  moveAll(planMoves(target, draft, dataDir))
  await syncToDisk(dataDir)
  return network
}

function requireNoNodeFiles(dataDir: string): void {
  const existing = findNodeFiles(dataDir)
  if (existing.length === 0) return
  throw new BackupError(
    'not-empty',
    `${dataDir} already has a node's files (${existing.join(', ')}), which may be newer than the backup. If you ` +
      'still want to restore it, stop that node and move its files away: see "Restore over an existing node" in ' +
      'docs/backup-details.md',
  )
}

/** Creates only files and directories, so no entry can lead out of the draft through a link. */
async function unpack({ warn }: RestoreTarget, tar: AsyncIterable<Buffer>, draft: string): Promise<void> {
  /** Returns the file that receives the entry's content, if there is one. */
  async function createEntry({ path: rawPath, type, mode }: TarEntry): Promise<FileHandle | undefined> {
    const path = posix.normalize(rawPath)
    if (posix.isAbsolute(path) || path.split('/').includes('..')) {
      throw new BackupError('not-a-node', `the tar is not a node's backup, because it has the entry ${rawPath}`)
    }
    if (isLeftOut(path)) return undefined

    const file = join(draft, path)
    if (type === 'File') {
      await mkdir(dirname(file), PRIVATE_DIRECTORY)
      return open(file, 'w', OWNER_MAY_READ_AND_WRITE | (mode & OWNER_MAY_EXECUTE))
    }
    if (type === 'Directory') await mkdir(file, PRIVATE_DIRECTORY)
    else warn(`${path} is a link or a special file in the backup, and is not restored: create it again if you need it`)
    return undefined
  }

  let current: FileHandle | undefined
  try {
    for await (const item of readTar(tar, warn)) {
      if (Buffer.isBuffer(item)) {
        // Unlike `write`, this fails if only a part fits on the disk.
        await current?.writeFile(item)
      } else {
        await current?.close()
        current = await createEntry(item)
      }
    }
  } finally {
    await current?.close()
  }
}

function requireUsableNode(draft: string): void {
  const hasFile = (path: string): boolean => existsSync(join(draft, path))
  if (isClusterDirectory(draft)) {
    const advice = "unpack it with tar -xpf into a new directory, and use that as the cluster's --data-dir"
    throw new BackupError('cluster', `the tar contains a local cluster instead of one node: ${advice}`)
  }
  if (findNodeFiles(draft).length === 0) {
    const advice = 'specify a file that gossip-price backup has written. For a cluster, see docs/database-backups.md'
    throw new BackupError('not-a-node', `the tar contains none of a node's files at its top level: ${advice}`)
  }
  if (hasFile(`${POSTGRES_DATA}/postmaster.pid`)) {
    throw new BackupError(
      'corrupt',
      'the backup was made with tar while Postgres was running, so its database may be corrupt: use another backup. ' +
        'If you have none, unpack this one with tar, without node.sqlite',
    )
  }
  // A download or a crash can leave zeros at the end of a file, which look like an end marker.
  if (hasFile(POSTGRES_DATA) && !hasFile(POSTGRES_CONTROL_FILE)) {
    throw new BackupError('cut-off', "the backup's database is incomplete: use another copy or an earlier backup")
  }
}

/** Withdraws the approvals in the draft's network.json, and returns the network as it was before. */
async function prepareNetwork(draft: string): Promise<SavedNetwork | undefined> {
  try {
    const network = await readNetwork(getSecp256k1().curve, draft)
    if (network !== undefined) await writeNetwork(draft, withdrawApprovals(network))
    return network
  } catch (cause) {
    if (!(cause instanceof ConfigError)) throw cause
    const advice = 'use another backup. If you have none, unpack this one with tar'
    throw new BackupError('corrupt', `the backup's network.json is corrupt: ${advice}`, { cause })
  }
}

interface Move {
  readonly from: string
  readonly to: string
}

/** Merges one directory into another. It replaces nothing, because the data directory may be somebody's home directory. */
function planMoves(target: RestoreTarget, fromDirectory: string, toDirectory: string): readonly Move[] {
  return readdirSync(fromDirectory).flatMap((name) => {
    const from = join(fromDirectory, name)
    const to = join(toDirectory, name)
    const existing = lstatSync(to, { throwIfNoEntry: false })
    if (existing === undefined) return [{ from, to }]

    const restored = lstatSync(from)
    if (existing.isDirectory() && restored.isDirectory()) return planMoves(target, from, to)
    const hasSameSize = existing.isFile() && restored.isFile() && existing.size === restored.size
    const isIdentical = hasSameSize && readFileSync(from).equals(readFileSync(to))
    if (!isIdentical) target.warn(`${to} already exists and was kept, although the backup has a different copy`)
    return []
  })
}

/** Makes all of the moves or none. It is synchronous, so that the handler of Ctrl-C can't run in between. */
function moveAll(moves: readonly Move[]): void {
  const completed: Move[] = []
  try {
    for (const move of moves) {
      renameSync(move.from, move.to)
      completed.push(move)
    }
  } catch (error) {
    for (const { from, to } of completed) renameSync(to, from)
    throw error
  }
}
