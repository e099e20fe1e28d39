// Postgres changes the files that it opens, so the rows of an embedded Postgres are always read from a temporary copy.

import { existsSync } from 'node:fs'
import { chmod, cp, mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { getServerPaths, hasData } from '../../db/embedded/data-directory.ts'
import { isServerWatched } from '../../db/embedded/lease.ts'
import { findPostmaster } from '../../db/embedded/postmaster.ts'
import { readPostgresCopy } from '../../db/embedded/read-copy.ts'
import type { RowBatch } from '../../db/dump/row-batch.ts'
import { getDataPath } from '../../lib/data-files.ts'
import { getErrorCode, getErrorMessage } from '../../lib/errors.ts'
import { deleteAfterUse } from '../output/drafts.ts'
import { BackupError, USE_ANOTHER_BACKUP } from './backup-error.ts'
import { POSTGRES_CONTROL_FILE, POSTGRES_DATA } from './postgres-files.ts'
import type { BackupListeners } from './read-backup.ts'
import { unpackItems } from './restore-draft.ts'
import { readBackupRows } from './saved-prices.ts'

/** If we are root, Postgres runs as another user, who has to reach its data. Only that user can open the data itself. */
const OTHERS_MAY_ENTER = 0o711
const NO_ROOM_CODES: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT', 'EROFS'])

/** A temporary data directory, which is only created when it is needed. Disposing of it deletes it. */
class TemporaryCopy implements Disposable {
  #path: string | undefined
  #cleanup: Disposable | undefined

  async getPath(): Promise<string> {
    this.#path ??= await mkdtemp(join(tmpdir(), 'gossip-price-'))
    this.#cleanup ??= deleteAfterUse(this.#path)
    return this.#path
  }

  async *readRows(): AsyncGenerator<RowBatch> {
    const path = this.#path
    if (path === undefined) throw createNoPricesError()
    if (!existsSync(join(path, POSTGRES_CONTROL_FILE))) {
      throw new BackupError('cut-off', `the embedded Postgres is incomplete: ${USE_ANOTHER_BACKUP}`)
    }
    const directory = getDataPath(path, 'postgres')
    await chmod(path, OTHERS_MAY_ENTER)
    await chmod(directory, OTHERS_MAY_ENTER)
    yield* readPostgresCopy(directory)
  }

  [Symbol.dispose](): void {
    this.#cleanup?.[Symbol.dispose]()
  }
}

/** Yields the rows in an uncompressed backup of any release. */
export async function* readTarRows(tar: AsyncIterable<Buffer>, listeners: BackupListeners): AsyncGenerator<RowBatch> {
  using copy = new TemporaryCopy()
  const items = unpackItems(tar, () => copy.getPath(), {
    ...listeners,
    isSkipped: (path) => !path.startsWith(`${POSTGRES_DATA}/`),
  })
  try {
    yield* readBackupRows(items, () => copy.readRows(), listeners)
  } catch (error) {
    throw explainLackOfRoom(error)
  }
}

/** Yields the rows of the stopped Postgres in a data directory or a `replaced-…` folder. The folder stays as it is. */
export async function* readPostgresFolder(folder: string): AsyncGenerator<RowBatch> {
  // The manual has users move the folder `postgres` away by itself.
  const paths = [getDataPath(folder, 'postgres'), folder].map(getServerPaths).find(hasData)
  if (paths === undefined) throw createNoPricesError()
  if (isServerWatched(paths.lease) || (await findPostmaster(paths.data)) !== undefined) {
    throw new BackupError(
      'running',
      `the Postgres in ${paths.directory} is running: merge a backup of its node instead`,
    )
  }

  using copy = new TemporaryCopy()
  try {
    await cp(paths.data, join(await copy.getPath(), POSTGRES_DATA), { recursive: true, dereference: true })
    yield* copy.readRows()
  } catch (error) {
    throw explainLackOfRoom(error)
  }
}

function createNoPricesError(): BackupError {
  return new BackupError(
    'missing-part',
    "the source has no node's prices. If it contains a dump, such as the prices.dump of a Compose backup, pass that dump itself " +
      "to gossip-price merge. A node's backup has the prices of your own Postgres only since release 4.0.0, and not if it was " +
      'made with --without-database, or while that database was down',
  )
}

function explainLackOfRoom(cause: unknown): unknown {
  const message = getErrorMessage(cause)
  const isOfTemporaryFile = message.includes(tmpdir()) && getErrorCode(cause) === 'EACCES'
  if (!isOfTemporaryFile && !NO_ROOM_CODES.has(getErrorCode(cause))) return cause
  const advice = 'set TMPDIR to a directory with room for twice the size of that database'
  return new BackupError('cannot-copy', `cannot copy the embedded Postgres to ${tmpdir()} (${message}): ${advice}`, {
    cause,
  })
}
