// Reads our tables from a stopped Postgres in single-user mode, in which it accepts no connections, and neither archives nor
// replicates.

import { chown, mkdir, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { syncToDisk } from '../../lib/files.ts'
import { HISTORY_TABLES } from '../dump/row-batch.ts'
import type { Binaries } from './binaries.ts'
import type { ServerPaths } from './data-directory.ts'
import { findServerUser, runProgram, toStartError } from './server-user.ts'

export async function readMajorVersion(postgres: string): Promise<string | undefined> {
  const { stdout } = await runProgram(postgres, ['--version'])
  return /\d+/.exec(stdout)?.[0]
}

/** Writes the rows and the columns of each table to files, in `paths.rows`. The file with a table's columns ends in `.columns`. */
export async function exportTables(paths: ServerPaths, binaries: Binaries, version: string): Promise<void> {
  const { data, rows: exportDirectory } = paths
  const user = await findServerUser(binaries, paths)
  await rm(exportDirectory, { recursive: true, force: true })
  await mkdir(exportDirectory, { mode: 0o700 })
  if (user.owner !== undefined) await chown(exportDirectory, user.owner.uid, user.owner.gid)

  const copyStatements = HISTORY_TABLES.map((table) => buildExportStatement(table, join(exportDirectory, table)))
  const command = user.wrapCommand(binaries.postgres, ['--single', '-c', 'exit_on_error=on', '-D', data, 'prices'])
  try {
    const exporting = runProgram(...command)
    exporting.child.stdin?.end(`DO $$ BEGIN ${copyStatements.join(' ')} END $$\n`)
    await exporting
  } catch (cause) {
    throw toStartError(`Postgres ${version} failed to export the rows in ${data}`, cause)
  }

  for (const name of await readdir(exportDirectory)) await syncToDisk(join(exportDirectory, name))
  await syncToDisk(exportDirectory)
}

/** Returns PL/pgSQL on a single line, because a line break ends a statement in single-user mode. */
function buildExportStatement(table: string, file: string): string {
  const escapedPath = file.replaceAll("'", "''")
  return `
    IF EXISTS (SELECT FROM pg_class WHERE oid = to_regclass('public.${table}') AND relkind IN ('r', 'p')) THEN
      COPY (SELECT * FROM public.${table}) TO '${escapedPath}';
      COPY (
        SELECT attnum, attname, CASE typnamespace WHEN 'pg_catalog'::regnamespace THEN format_type(atttypid, atttypmod) ELSE 'text' END
        FROM pg_attribute JOIN pg_type ON pg_type.oid = atttypid
        WHERE attrelid = to_regclass('public.${table}') AND attnum > 0 AND NOT attisdropped
      ) TO '${escapedPath}.columns';
    END IF;`.replaceAll('\n', ' ')
}
