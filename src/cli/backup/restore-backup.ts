// Fills a data directory that no node has used yet from a backup.

import { lstatSync, readdirSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { SavedNetwork } from '../../agreements/members/saved-network.ts'
import { getDataPath } from '../../lib/data-files.ts'
import { lockNodeDirectory } from '../../node/runtime/data-directory.ts'
import { BackupError } from './backup-error.ts'
import { giveToOwnerOf } from './file-owner.ts'
import { findNodeFiles } from './node-directory.ts'
import { hasDatabaseWithoutTables } from './postgres-files.ts'
import {
  type Move,
  type RestoreTarget,
  PRIVATE_DIRECTORY,
  createDraft,
  finishDraft,
  haveSameContent,
  moveAll,
  prepareNetwork,
  requireUsableNode,
  unpack,
} from './restore-draft.ts'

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
  using _lock = { [Symbol.dispose]: lockNodeDirectory(target, dataDir) }
  giveToOwnerOf(dataDir, getDataPath(dataDir, 'nodeLock'))

  using draft = await createDraft(dataDir)
  await unpack(tar, draft.path, target)
  requireUsableNode(draft.path)
  if (hasDatabaseWithoutTables(draft.path)) {
    target.warn("the backup's database has no tables: restore another backup with --replace database")
  }
  const network = await prepareNetwork(draft.path)
  await finishDraft(target, draft.path)

  // A node may have run just before we got the lock.
  requireNoNodeFiles(dataDir)
  moveAll(planMerge(target, draft.path, dataDir))
  return network
}

function requireNoNodeFiles(dataDir: string): void {
  const existing = findNodeFiles(dataDir)
  if (existing.length === 0) return
  throw new BackupError(
    'not-empty',
    `${dataDir} already has a node's files (${existing.join(', ')}), which may be newer than the backup. If you ` +
      'still want to restore it, stop that node and add --replace database, key or all: see "Restore over an ' +
      'existing node" in docs/backup-details.md',
  )
}

/** Merges one directory into another. It replaces nothing, because the data directory may be somebody's home directory. */
function planMerge(target: RestoreTarget, fromDirectory: string, toDirectory: string): readonly Move[] {
  return readdirSync(fromDirectory).flatMap((name) => {
    const from = join(fromDirectory, name)
    const to = join(toDirectory, name)
    const existing = lstatSync(to, { throwIfNoEntry: false })
    if (existing === undefined) return [{ from, to }]

    const restored = lstatSync(from)
    if (existing.isDirectory() && restored.isDirectory()) return planMerge(target, from, to)
    if (!haveSameContent(from, to))
      target.warn(`${to} already exists and was kept, although the backup has a different copy`)
    return []
  })
}
