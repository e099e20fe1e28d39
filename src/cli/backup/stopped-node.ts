// Makes sure that a node is stopped, and stays stopped while its files are replaced. File locks and the lease pipe work
// across containers that share a volume, whereas process ids don't.

import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import { lockFile } from '../../db/disk/sqlite.ts'
import { getServerPaths } from '../../db/embedded/data-directory.ts'
import { isServerWatched } from '../../db/embedded/lease.ts'
import { findPostmaster } from '../../db/embedded/postmaster.ts'
import { getDataPath } from '../../lib/data-files.ts'
import { BackupError } from './backup-error.ts'
import { giveToOwnerOf } from './file-owner.ts'

/**
 * Keeps the node and its embedded Postgres from starting until the result is disposed.
 *
 * @throws {BackupError} with the code `running`
 * @throws {NodeDiskError} if a lock file is unusable, because the node might then be running
 */
export async function lockStoppedNode(dataDir: string): Promise<Disposable> {
  using locks = new DisposableStack()
  function requireLock(file: string, failure: string): void {
    const unlock = lockFile(file)
    if (unlock === undefined) throw new BackupError('running', failure)
    locks.defer(unlock)
    giveToOwnerOf(dirname(file), file)
  }

  requireLock(
    getDataPath(dataDir, 'nodeLock'),
    `a node or another restore is running in ${dataDir}: stop the node first`,
  )

  const paths = getServerPaths(getDataPath(dataDir, 'postgres'))
  if (statSync(paths.directory, { throwIfNoEntry: false })?.isDirectory() !== true) return locks.move()
  const postgres = `the embedded Postgres in ${paths.directory}`
  requireLock(paths.lock, `${postgres} is starting or being backed up: stop the node first, or wait for the backup`)
  // Another command may keep the server running after its node has stopped.
  if (isServerWatched(paths.lease) || (await findPostmaster(paths.data)) !== undefined) {
    const advice = 'stop the node first, and any command that uses its database'
    throw new BackupError('running', `${postgres} is running: ${advice}`)
  }
  return locks.move()
}
