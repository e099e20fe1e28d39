import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'
import { Client } from 'pg'
import { startEmbeddedPostgres } from '../../../src/db/embedded/embedded-postgres.ts'
import { isProcessRunning } from '../../../src/db/embedded/postmaster.ts'
import { migrate } from '../../../src/db/schema/migrations.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { RecordingLogger } from '../recorders.ts'

/** The environment variable with the URL of the server that all test files share. */
export const SERVER_URL = 'TEST_POSTGRES_URL'

/** The environment variable that points to a fresh data directory, which tests copy if they need their own server. */
const NEW_DATA = 'TEST_POSTGRES_DATA'

/** A migrated database that accepts no connections; test databases are copies of it. */
export const TEMPLATE = 'prices_template'

export interface TestServer {
  /** URL of its maintenance database. */
  readonly url: string
  /** Stops the server and removes its data. */
  stop(): Promise<void>
}

/** Starts a Postgres with the template database in a new temporary directory. */
export async function startTestServer(): Promise<TestServer> {
  await removeAbandoned()
  const directory = await mkdtemp(join(tmpdir(), `${PREFIX}${process.pid}-`))
  await prepareData(directory)
  const newData = join(directory, 'new')
  await mkdir(newData)
  await copyData(directory, newData)
  process.env[NEW_DATA] = newData
  const postgres = await startEmbeddedPostgres(createComponents(), { directory, database: TEMPLATE })
  await migrate(createComponents(), { url: postgres.url })
  const url = replaceDatabaseName(postgres.url, 'postgres')
  // The data is short-lived, and need not survive a crash. Without fsync, copying files is the fastest way to copy the template.
  for (const setting of ['fsync', 'full_page_writes', 'synchronous_commit', 'autovacuum']) {
    await query(url, `ALTER SYSTEM SET ${setting} = off`)
  }
  await query(url, 'SELECT pg_reload_conf()')
  // Tests open thousands of connections, and by default the client hashes the password 4,096 times for each of them.
  await query(url, `SET scram_iterations = 1; ALTER ROLE CURRENT_USER PASSWORD '${new URL(url).password}'`)
  await query(url, `ALTER DATABASE ${TEMPLATE} WITH IS_TEMPLATE true ALLOW_CONNECTIONS false`)
  return {
    url,
    async stop() {
      await postgres.stop()
      await rm(directory, { recursive: true, force: true })
    },
  }
}

const createComponents = () => ({ logger: new RecordingLogger(), clock: systemClock })

/** Copies the files of a server that is not running. */
export async function copyData(from: string, to: string): Promise<void> {
  await promisify(execFile)('cp', ['-a', join(from, 'data'), join(from, 'password'), to])
}

/**
 * Fills a directory with the data of a new server that has a database `prices`. Copying is ten times faster than
 * initdb.
 */
export async function prepareData(directory: string): Promise<void> {
  const newData = process.env[NEW_DATA]
  if (newData !== undefined) await copyData(newData, directory)
  // A test file that is run directly.
  else await (await startEmbeddedPostgres(createComponents(), { directory, database: 'prices' })).stop()
  // Otherwise all copies would try to keep the same port, and a test could mistake the server of another for its own.
  await rm(join(directory, 'data', 'postmaster.opts'), { force: true })
}

const PREFIX = 'gossip-price-tests-'

/**
 * Removes the data of killed test runs, about 50 MB each. The pid in a directory's name shows whether its run has
 * ended.
 */
async function removeAbandoned(): Promise<void> {
  for (const name of await readdir(tmpdir())) {
    if (!name.startsWith(PREFIX) || isProcessRunning(Number.parseInt(name.slice(PREFIX.length), 10))) continue
    await rm(join(tmpdir(), name), { recursive: true, force: true })
  }
}

/** The URL of another database on the same server. */
export function replaceDatabaseName(url: string, database: string): string {
  const other = new URL(url)
  other.pathname = `/${database}`
  return other.href
}

/** Runs one statement on a new connection. */
export async function query<R extends object>(url: string, text: string, values: unknown[] = []): Promise<R[]> {
  const client = new Client({ connectionString: url })
  // When a server stops, the running statement fails too; without a listener the event would end the process.
  client.on('error', () => undefined)
  await client.connect()
  try {
    const { rows } = await client.query(text, values)
    return rows as R[]
  } finally {
    await client.end()
  }
}
