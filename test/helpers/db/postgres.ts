import { randomBytes } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { type TestContext, after } from 'node:test'
import { Client, Pool } from 'pg'
import { type EmbeddedPostgres, startEmbeddedPostgres } from '../../../src/db/embedded/embedded-postgres.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { defer } from '../defer.ts'
import {
  SERVER_URL,
  TEMPLATE,
  type TestServer,
  copyData,
  prepareData,
  query,
  startTestServer,
  replaceDatabaseName,
} from './postgres-server.ts'
import { RecordingLogger } from '../recorders.ts'
import { until } from '../until.ts'

let ownServer: Promise<TestServer> | undefined

// A test file that is run directly starts its own server.
after(async () => {
  await (await ownServer)?.stop()
})

async function getServerUrl(): Promise<string> {
  const shared = process.env[SERVER_URL]
  if (shared !== undefined) return shared
  ownServer ??= startTestServer()
  return (await ownServer).url
}

const serverSocket = new Socket()
let serverClient: Promise<Client> | undefined

let lastQuery: Promise<unknown> = Promise.resolve()

/**
 * Runs one statement at a time on a connection that all tests of this process share, because each new connection starts
 * a Postgres process.
 */
function queryServer(text: string, values: unknown[] = []): Promise<readonly object[]> {
  const result = lastQuery.then(async () => {
    serverClient ??= getServerUrl().then(async (connectionString) => {
      const client = new Client({ connectionString, stream: () => serverSocket })
      // The server may end first.
      client.on('error', () => undefined)
      await client.connect()
      return client
    })
    const client = await serverClient
    serverSocket.ref()
    try {
      return (await client.query(text, values)).rows as object[]
    } finally {
      // It must not keep the process from ending.
      serverSocket.unref()
    }
  })
  lastQuery = result.catch(() => undefined)
  return result
}

export interface TestDatabase {
  readonly url: string
  /** Runs a statement. Anything but a SELECT gets a new connection, so that it leaves no settings or locks behind. */
  query<R extends object>(text: string, values?: unknown[]): Promise<R[]>
  /** Ends the other connections to this database, or only those whose last statement was `statement`. */
  endOthers(statement?: string): Promise<void>
  /**
   * Creates a role that may only log in, and that is dropped with the database.
   *
   * @returns its name and URL
   */
  createRole(): Promise<{ url: string; role: string }>
  /** Runs `release` after the test, before the database is dropped. Callbacks run in reverse order. */
  defer(release: () => unknown): void
}

/**
 * Creates a database with the current schema for one test, and drops it afterwards. The test fails if it leaves a
 * connection open.
 *
 * @param options - each of these creates an empty database instead: `migrated: false`, `language` (its collation) and
 *   `encoding`
 */
export async function createTestDatabase(
  t: TestContext,
  { migrated = true, language, encoding }: { migrated?: boolean; language?: string; encoding?: string } = {},
): Promise<TestDatabase> {
  const name = `test_${randomBytes(8).toString('hex')}`
  const template = migrated && language === undefined && encoding === undefined ? TEMPLATE : 'template0'
  const collation = language === undefined ? '' : `LOCALE_PROVIDER icu ICU_LOCALE '${language}'`
  const charset = encoding === undefined ? '' : `ENCODING '${encoding}' LOCALE_PROVIDER libc LOCALE 'C'`
  await queryServer(`CREATE DATABASE ${name} TEMPLATE ${template} STRATEGY FILE_COPY ${collation} ${charset}`)
  const url = replaceDatabaseName(await getServerUrl(), name)
  // Tests often poll a table, and each new connection would start a Postgres process.
  const readers = new Pool({ connectionString: url, application_name: READER_NAME, idleTimeoutMillis: 0 })
  // The pool replaces a connection that the server has closed.
  readers.on('error', () => undefined)
  defer(t, async () => {
    try {
      await readers.end()
      await until(async () => {
        const connections = await queryServer('SELECT FROM pg_stat_activity WHERE datname = $1', [name])
        return connections.length === 0
      }, 'all connections to the test database are closed')
    } finally {
      await queryServer(`DROP DATABASE ${name} WITH (FORCE)`)
    }
  })
  return {
    url,
    async query<R extends object>(text: string, values: unknown[] = []): Promise<R[]> {
      if (!/^\s*SELECT\b/.test(text)) return query<R>(url, text, values)
      return (await readers.query(text, values)).rows as R[]
    },
    defer: (release) => defer(t, release),
    async endOthers(statement) {
      const ended = await query<{ pid: number }>(url, END_OTHERS, [statement])
      await until(async () => {
        const left = await query(url, 'SELECT FROM pg_stat_activity WHERE pid = ANY ($1)', [
          ended.map(({ pid }) => pid),
        ])
        return left.length === 0
      }, 'other connections are closed')
    },
    async createRole() {
      const role = `role_${randomBytes(8).toString('hex')}`
      await query(url, `CREATE ROLE ${role} LOGIN PASSWORD '${role}'`)
      defer(t, async () => {
        await query(url, `DROP OWNED BY ${role}`)
        await query(url, `DROP ROLE ${role}`)
      })
      const roleUrl = new URL(url)
      roleUrl.username = role
      roleUrl.password = role
      return { role, url: roleUrl.href }
    },
  }
}

const READER_NAME = 'test-reader'

// Other test files use the same server, so only connections to this database may be ended.
const END_OTHERS = `
SELECT pid, pg_terminate_backend(pid) FROM pg_stat_activity
WHERE datname = current_database() AND pid <> pg_backend_pid() AND application_name <> '${READER_NAME}'
  AND query = coalesce($1, query)`

export interface OwnPostgres {
  /** Constant, so that restarts use the same one. */
  readonly url: string
  readonly directory: string
  start(): Promise<void>
  stop(): Promise<void>
}

interface OwnPostgresOptions {
  /** With false, the server gets its own system identifier. */
  readonly isCopy?: boolean
  /** Makes the server a standby that has the current data of this primary, and never receives any later changes. */
  readonly standbyOf?: OwnPostgres
}

/** Starts a server for one test, which can stop it and restart it on the same port. It is removed after the test. */
export async function startOwnPostgres(
  t: TestContext,
  { isCopy = true, standbyOf }: OwnPostgresOptions = {},
): Promise<OwnPostgres> {
  const directory = await mkdtemp(join(tmpdir(), 'gossip-price-postgres-'))
  if (standbyOf !== undefined) await prepareStandby(standbyOf, directory)
  else if (isCopy) await prepareData(directory)
  const components = { logger: new RecordingLogger(), clock: systemClock }
  let running: EmbeddedPostgres | undefined = await startEmbeddedPostgres(components, { directory, database: 'prices' })
  const { url, port } = running
  const stop = async (): Promise<void> => {
    await running?.stop()
    running = undefined
  }
  defer(t, async () => {
    await stop()
    await rm(directory, { recursive: true, force: true })
  })
  return {
    url,
    directory,
    stop,
    async start() {
      running ??= await startEmbeddedPostgres(components, { directory, port, database: 'prices' })
    },
  }
}

async function prepareStandby(primary: OwnPostgres, directory: string): Promise<void> {
  await primary.stop()
  await copyData(primary.directory, directory)
  await primary.start()
  await writeFile(join(directory, 'data', 'standby.signal'), '')
}
