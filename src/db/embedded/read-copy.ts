// Reads our tables from a disposable copy of an embedded Postgres, such as the one in a backup.

import { createReadStream, existsSync } from 'node:fs'
import { chown, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import {
  HISTORY_TABLES,
  type RowBatch,
  type RowLayout,
  type SourceRow,
  DumpError,
  splitLines,
  toBatches,
} from '../dump/row-batch.ts'
import { findBinaries } from './binaries.ts'
import { restoreEmptyDirectories } from './copied-data.ts'
import { type ServerPaths, getServerPaths, repairDataPermissions } from './data-directory.ts'
import { exportTables, readMajorVersion } from './export-tables.ts'
import { findServerUser, requireSupportedSystem } from './server-user.ts'

/** The original's settings could load libraries or run commands, and its lock belongs to a server that may still be running. */
const REMOVED_FILES = ['postgresql.conf', 'postgresql.auto.conf', 'postmaster.pid', 'standby.signal', 'recovery.signal']

/** Postgres refuses to start with fewer slots or prepared transactions than the original has left behind. */
const SETTINGS = `
fsync = off
jit = off
shared_buffers = 16MB
dynamic_shared_memory_type = mmap
io_method = sync
wal_level = logical
max_replication_slots = 100
max_prepared_transactions = 100
`

/**
 * Yields the rows of the copy, which is unusable afterwards.
 *
 * @param directory - the copy of a node's folder `postgres`
 * @throws {DumpError} or an `EmbeddedPostgresError`
 */
export async function* readPostgresCopy(directory: string): AsyncGenerator<RowBatch> {
  const paths = getServerPaths(directory)
  await exportCopy(paths)
  await rm(paths.data, { recursive: true })
  if (!existsSync(join(paths.rows, 'prices'))) {
    throw new DumpError('no-prices', 'its embedded Postgres has no table public.prices: use another backup')
  }
  yield* toBatches(readExportedRows(paths))
}

async function exportCopy(paths: ServerPaths): Promise<void> {
  const binaries = await findBinaries(paths.programs)
  await requireSupportedSystem(binaries)
  const version = (await readFile(join(paths.data, 'PG_VERSION'), 'utf8')).trim()
  const ourVersion = await readMajorVersion(binaries.postgres)
  if (version !== ourVersion) {
    const problem = `its data is from Postgres ${version}, but this release includes Postgres ${ourVersion}`
    throw new DumpError('unreadable', `${problem}: merge the output of sql/dump-backup.sh instead`)
  }

  for (const name of REMOVED_FILES) await rm(join(paths.data, name), { force: true })
  await writeFile(join(paths.data, 'postgresql.conf'), SETTINGS)
  const user = await findServerUser(binaries, paths)
  if (user.owner !== undefined) await chown(join(paths.data, 'postgresql.conf'), user.owner.uid, user.owner.gid)
  await repairDataPermissions(paths, user)
  await restoreEmptyDirectories(paths, user)
  await exportTables(paths, binaries, version)
}

async function* readExportedRows({ rows: directory }: ServerPaths): AsyncGenerator<SourceRow> {
  for (const table of HISTORY_TABLES) {
    const file = join(directory, table)
    if (!existsSync(file)) continue
    const layout: RowLayout = { table, columns: await readColumns(`${file}.columns`), encoding: 'UTF8' }
    for await (const line of splitLines(createReadStream(file))) yield { layout, line }
  }
}

/** Each line has a column's number, name and type. */
async function readColumns(file: string): Promise<readonly string[]> {
  const columns = (await readFile(file, 'utf8'))
    .trimEnd()
    .split('\n')
    .map((line) => line.split('\t'))
  return columns.toSorted(([a], [b]) => Number(a) - Number(b)).map(([, name = '']) => name.replaceAll('\\\\', '\\'))
}
