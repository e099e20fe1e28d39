import { existsSync } from 'node:fs'
import { chown, mkdir, readFile, readdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { quoteForShell, syncToDisk, ignoreMissingFile } from '../../lib/files.ts'
import type { Logger } from '../../lib/logger.ts'
import { connectDatabase } from '../connection/connection.ts'
import { migrate } from '../connection/migrations.ts'
import { type Binaries, EmbeddedPostgresError, findBinaries, getPlatformPackage } from './binaries.ts'
import { type ServerPaths, toStartError, findServerUser, runProgram } from './data-directory.ts'

/** In an order that foreign keys allow. Triggers fill the table of excluded statements. */
const TABLES = ['networks', 'network_versions', 'prices', 'equivocations', 'signed_days', 'day_stamps'] as const

/**
 * Writes the rows of data of another major version to files, and renames the data.
 * Repeats all of it after an interruption. The caller holds the lock.
 *
 * @throws {EmbeddedPostgresError} other-version, with the command to run, when the program of that version is missing
 */
export async function exportRowsForUpgrade(logger: Logger, paths: ServerPaths, { postgres }: Binaries): Promise<void> {
  const { directory, data, rows } = paths
  const version = (await readFile(join(data, 'PG_VERSION'), 'utf8').catch(ignoreMissingFile))?.trim()
  const own = /\d+/.exec((await runProgram(postgres, ['--version'])).stdout)?.[0]
  if (version === undefined || version === own) return
  const earlier = join(directory, version)
  const module = getPlatformPackage()
  const installed = join(earlier, 'node_modules', module, 'dist', 'index.js')
  if (!existsSync(installed)) {
    // All versions of the package are pre-releases, and a range contains only those of its first version.
    const command = `npm install --prefix ${quoteForShell(earlier)} '${module}@~${version}.0.0-0'`
    throw new EmbeddedPostgresError(
      'other-version',
      `The data in ${data} are of Postgres ${version}, and this program has Postgres ${own}. To keep the rows, run this, and start again:\n${command}`,
    )
  }
  const kept = `${data}-${version}`
  if (existsSync(kept)) {
    const message = `${kept} has the data of an earlier change of version: move or remove it, and start again.`
    throw new EmbeddedPostgresError('other-version', message)
  }
  logger.info(`copying the rows of Postgres ${version} to Postgres ${own}, which can take some minutes`)
  const binaries = await findBinaries(join(earlier, 'programs'), installed)
  const user = await findServerUser(binaries, paths)
  await rm(rows, { recursive: true, force: true })
  await mkdir(rows, { mode: 0o700 })
  if (user.owner !== undefined) await chown(rows, user.owner.uid, user.owner.gid)
  const copies = TABLES.map((table) => {
    const file = join(rows, table).replaceAll("'", "''")
    return `IF to_regclass('public.${table}') IS NOT NULL THEN COPY public.${table} TO '${file}'; END IF;`
  })
  try {
    const copying = runProgram(
      ...user.wrapCommand(binaries.postgres, ['--single', '-c', 'exit_on_error=on', '-D', data, 'prices']),
    )
    copying.child.stdin?.end(`DO $$ BEGIN ${copies.join(' ')} END $$\n`)
    await copying
  } catch (cause) {
    throw toStartError(`Postgres ${version} could not copy the rows in ${data}`, cause)
  }
  for (const name of [...(await readdir(rows)), '']) await syncToDisk(join(rows, name))
  await rename(data, kept)
  logger.info(`the data of Postgres ${version} are kept in ${kept}`)
}

/** Adds the rows of {@link exportRowsForUpgrade}, if there are any, to the database at `url`. */
export async function importRowsAfterUpgrade(logger: Logger, { rows }: ServerPaths, url: string): Promise<void> {
  const tables = await readdir(rows).catch(ignoreMissingFile)
  if (tables === undefined) return
  await migrate({ logger }, { url })
  await using client = await connectDatabase({ logger }, url)
  await client.query('BEGIN')
  for (const table of TABLES.filter((each) => tables.includes(each))) {
    const file = client.escapeLiteral(join(rows, table))
    // Triggers would notify listeners of each price.
    await client.query(`SET LOCAL session_replication_role = ${table === 'prices' ? 'replica' : 'origin'}`)
    await client.query(
      `CREATE TEMPORARY TABLE earlier (LIKE public.${table}) ON COMMIT DROP; COPY earlier FROM ${file}`,
    )
    // An interrupted start may have added them before.
    const { rowCount } = await client.query(`INSERT INTO public.${table} SELECT * FROM earlier ON CONFLICT DO NOTHING`)
    await client.query('DROP TABLE earlier')
    logger.info(`copied ${rowCount} rows of ${table}`)
  }
  await client.query('COMMIT')
  await rm(rows, { recursive: true })
}
