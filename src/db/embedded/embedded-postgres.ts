import type { ChildProcess } from 'node:child_process'
import { closeSync } from 'node:fs'
import { mkdir, open, stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import process from 'node:process'
import { waited } from '../../lib/back-off.ts'
import type { Components } from '../../lib/components.ts'
import { codeOf } from '../../lib/error-code.ts'
import { freePort } from '../../lib/free-port.ts'
import { connectDatabase } from '../connection/connection.ts'
import { lockFile } from '../disk/sqlite.ts'
import { EmbeddedPostgresError, findBinaries } from './binaries.ts'
import {
  SUPERUSER,
  type ServerPaths,
  correctAccess,
  ensureData,
  pathsIn,
  readPassword,
  requireOwner,
  requirePermissions,
} from './data-directory.ts'
import { exportEarlierRows, importEarlierRows } from './earlier-data.ts'
import { Lease } from './lease.ts'
import { type Postmaster, findPostmaster, removeStalePidFile, spawnServer } from './postmaster.ts'
import { findServerUser } from './server-user.ts'

/** A lease on a running server. */
export interface EmbeddedPostgres {
  /** Where to connect to, password included. */
  readonly url: string
  readonly port: number
  /**
   * Gives the lease back; idempotent. The server ends with its last lease: sessions are closed, what was committed is on
   * disk, and this resolves once it is gone.
   *
   * @throws {EmbeddedPostgresError} stop-failed
   */
  stop(): Promise<void>
}

type PostgresComponents = Pick<Components, 'clock' | 'logger'>

interface Request {
  readonly paths: ServerPaths
  readonly port: number | undefined
  readonly database: string
}

interface Connection {
  readonly postmaster: Postmaster
  /** Undefined for a server that somebody started by hand: it does not end with its users. */
  readonly lease: Lease | undefined
  /** The shell that runs the server, when this process started it. */
  readonly shell?: ChildProcess
}

// A server that replays its log, or one that ends first because its users have just left.
const START_TIMEOUT_MS = 90_000
const READY_TIMEOUT_MS = 60_000
const STOP_TIMEOUT_MS = 30_000
const ABORT_TIMEOUT_MS = 5_000
// A full disk ends a server, and the next ones until there is room again.
const RESTART_MS = { first: 1_000, longest: 30_000 }
// Between the end of the last lease and the first sign of the shutdown in postmaster.pid.
const UNWATCHED_TIMEOUT_MS = 2_000
const POLL_MS = 20
const LOG_TAIL_BYTES = 2_000

/**
 * Starts a Postgres on the data in `directory`, or joins the one that runs there already. The server lives as long as any
 * process that holds a lease, and ends by itself after the last of them, even if that was killed. If it ends earlier, the
 * process that started it starts it again, on its port.
 *
 * @param options - `directory`: holds data, password and log, and is made where it is missing; `port` of 127.0.0.1, by
 * default a free one: a server that runs already keeps its own; `database`: made where it is missing
 * @throws {EmbeddedPostgresError}
 */
export async function startEmbeddedPostgres(
  components: PostgresComponents,
  options: { readonly directory: string; readonly port?: number | undefined; readonly database: string },
): Promise<EmbeddedPostgres> {
  const { logger } = components
  const paths = pathsIn(resolve(options.directory))
  await mkdir(paths.directory, { recursive: true })
  await requireOwner(paths)
  let connection = await connect(components, { paths, port: options.port, database: options.database })
  const { port } = connection.postmaster
  const facts = { port, data: paths.data }
  logger.info(connection.shell === undefined ? 'joined the Postgres that runs already' : 'Postgres is up', facts)
  if (connection.lease === undefined) {
    logger.warn('this Postgres was started by hand and does not end with this process: stop it with pg_ctl', { port })
  }

  const stopping = new AbortController()
  let restarting: Promise<void> | undefined
  const restart = async (): Promise<void> => {
    connection.lease?.release()
    const again = await reconnect(components, { paths, port, database: options.database }, stopping.signal)
    if (again === undefined) return
    connection = again
    restartWhenEnded()
  }
  const restartWhenEnded = (): void => {
    connection.shell?.once('exit', () => {
      if (stopping.signal.aborted) return
      logger.error('Postgres ended by itself: it is started again, and its log says why', { log: paths.log })
      restarting = restart()
    })
  }
  restartWhenEnded()

  const stop = async (): Promise<void> => {
    stopping.abort()
    await restarting
    await disconnect(components, paths, connection)
  }
  let stopped: Promise<void> | undefined
  const url = urlOf({ port, password: await readPassword(paths) }, options.database)
  try {
    await importEarlierRows(components, paths, url)
  } catch (error) {
    await stop()
    throw error
  }
  return { url, port, stop: () => (stopped ??= stop()) }
}

/** Joins the server or starts one, until that succeeds. */
async function connect(components: PostgresComponents, request: Request): Promise<Connection> {
  const { clock } = components
  const { paths } = request
  const deadlineMs = clock.now().monoMs + START_TIMEOUT_MS
  let unwatchedSinceMs: number | undefined
  while (clock.now().monoMs < deadlineMs) {
    const postmaster = await findPostmaster(paths.data)
    let connection: Connection | undefined
    if (postmaster === undefined) {
      connection = await launch(components, request)
    } else if (postmaster.isReady) {
      const lease = Lease.join(paths.lease)
      const nowMs = clock.now().monoMs
      unwatchedSinceMs = lease === undefined ? (unwatchedSinceMs ?? nowMs) : undefined
      const isByHand = unwatchedSinceMs !== undefined && nowMs - unwatchedSinceMs >= UNWATCHED_TIMEOUT_MS
      if (lease !== undefined || isByHand) connection = { postmaster, lease }
    }
    if (connection !== undefined && (await isUsable(components, request, connection))) return connection
    await clock.sleep(POLL_MS)
  }
  throw new EmbeddedPostgresError(
    'start-failed',
    `The Postgres that runs on ${paths.data} takes no connections: look into ${paths.log}, end it, and start again.`,
  )
}

/** Tries until there is a server again; undefined when `signal` ended that. */
async function reconnect(
  components: PostgresComponents,
  request: Request,
  signal: AbortSignal,
): Promise<Connection | undefined> {
  const { logger } = components
  for (let delayMs = RESTART_MS.first; ; delayMs = Math.min(2 * delayMs, RESTART_MS.longest)) {
    if (!(await waited(components, { delayMs, signal }))) return undefined
    try {
      const connection = await connect(components, request)
      logger.info('Postgres is up again', { port: request.port })
      return connection
    } catch (error) {
      logger[delayMs === RESTART_MS.first ? 'warn' : 'debug']('Postgres does not start again yet', { error })
    }
  }
}

/**
 * Starts a server and waits until it accepts connections.
 *
 * @returns undefined when another process is starting one, or when the free port was taken meanwhile: try again
 * @throws {EmbeddedPostgresError} no-binaries, cannot-run, port-in-use, password-lost or start-failed
 */
async function launch(
  components: PostgresComponents,
  { paths, port: wantedPort }: Request,
): Promise<Connection | undefined> {
  const { logger, clock } = components
  const unlock = lockFile(paths.lock)
  if (unlock === undefined) return undefined
  let lease: Lease | undefined
  try {
    if ((await findPostmaster(paths.data)) !== undefined) return undefined
    const port = await freePort(wantedPort)
    if (port === undefined) {
      const message = `Port ${wantedPort} of 127.0.0.1, meant for the embedded Postgres, is in use: stop what listens there or choose another port.`
      throw new EmbeddedPostgresError('port-in-use', message)
    }
    const binaries = await findBinaries(paths.programs)
    const user = await findServerUser(binaries, paths)
    await requirePermissions(paths, user)
    await correctAccess(paths, user)
    await removeStalePidFile(paths.data)
    await exportEarlierRows({ logger }, paths, binaries)
    await ensureData(paths, { binaries, user })
    await readPassword(paths)
    const created = await Lease.create(paths.lease)
    lease = created.lease
    const { size: logStart } = await stat(paths.log).catch(() => ({ size: 0 }))
    const shell = spawnServer({ binaries, user }, paths, { port, readingEnd: created.readingEnd })
    closeSync(created.readingEnd)
    logger.debug('starting Postgres', { port, uid: user.owner?.uid, data: paths.data })
    const hasEnded = (): boolean => shell.pid === undefined || shell.exitCode !== null || shell.signalCode !== null
    const deadlineMs = clock.now().monoMs + READY_TIMEOUT_MS
    while (!hasEnded() && clock.now().monoMs < deadlineMs) {
      const postmaster = await findPostmaster(paths.data)
      if (postmaster?.isReady === true) return { postmaster, lease, shell }
      await clock.sleep(POLL_MS)
    }
    lease.release()
    if (!hasEnded() && shell.pid !== undefined) process.kill(-shell.pid, 'SIGKILL')
    // It ends when somebody else started a server, or took its port, since that was checked.
    if ((await findPostmaster(paths.data)) !== undefined) return undefined
    if ((await freePort(port)) === undefined) return undefined
    const log = await readEnd(paths.log, logStart)
    throw new EmbeddedPostgresError(
      'start-failed',
      `Postgres did not start on ${paths.data}. The end of ${paths.log}:\n${log}`,
    )
  } catch (error) {
    lease?.release()
    throw error
  } finally {
    unlock()
  }
}

/** What was written to a file since it was `start` bytes long; the end of it, when that is much. */
async function readEnd(file: string, start: number): Promise<string> {
  await using handle = await open(file, 'r')
  const { size } = await handle.stat()
  const from = Math.max(start, size - LOG_TAIL_BYTES)
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(size - from), 0, size - from, from)
  return buffer.toString('utf8', 0, bytesRead).trimEnd()
}

/** Makes the database where it is missing; false, and the lease given back, when the server is ending. */
async function isUsable(
  components: PostgresComponents,
  { paths, database }: Request,
  { postmaster, lease }: Connection,
): Promise<boolean> {
  try {
    await ensureDatabase(components, { port: postmaster.port, password: await readPassword(paths) }, database)
    if (lease === undefined || lease.isWatched()) return true
    lease.release()
  } catch (error) {
    lease?.release()
    if (error instanceof EmbeddedPostgresError) throw error
    components.logger.debug('Postgres does not answer yet', { error })
  }
  return false
}

interface Address {
  readonly port: number
  readonly password: string
}

/** The password needs no escaping: it is hexadecimal. */
function urlOf({ port, password }: Address, database: string): string {
  return `postgres://${SUPERUSER}:${password}@127.0.0.1:${port}/${encodeURIComponent(database)}`
}

const DUPLICATE_DATABASE = '42P04'
/** What another process that makes the same database at the same moment is told. */
const UNIQUE_VIOLATION = '23505'

async function ensureDatabase(components: PostgresComponents, address: Address, database: string): Promise<void> {
  try {
    const url = `${urlOf(address, 'postgres')}?sslmode=disable`
    await using client = await connectDatabase(components, url, { timeoutMs: 5_000 })
    const { rowCount } = await client.query('SELECT FROM pg_database WHERE datname = $1', [database])
    if (rowCount === 0) await client.query(`CREATE DATABASE ${client.escapeIdentifier(database)}`)
  } catch (error) {
    if ([DUPLICATE_DATABASE, UNIQUE_VIOLATION].includes(codeOf(error))) return
    if (codeOf(error) !== 'wrong-password') throw error
    throw new EmbeddedPostgresError(
      'password-lost',
      `The Postgres on port ${address.port} does not take the password kept beside its data: put the right one back.`,
      { cause: error },
    )
  }
}

async function disconnect(
  { logger, clock }: PostgresComponents,
  { data }: ServerPaths,
  { postmaster: { pid, port }, lease }: Connection,
): Promise<void> {
  if (lease === undefined) return
  if (lease.release()) {
    logger.debug('Postgres goes on: others use it', { port })
    return
  }
  const endsWithin = async (timeoutMs: number): Promise<boolean> => {
    const deadlineMs = clock.now().monoMs + timeoutMs
    while ((await findPostmaster(data))?.pid === pid) {
      if (clock.now().monoMs >= deadlineMs) return false
      await clock.sleep(POLL_MS)
    }
    return true
  }
  if (await endsWithin(STOP_TIMEOUT_MS)) return
  logger.warn('Postgres takes too long to end; ending it at once, it will replay its log at the next start', { port })
  process.kill(pid, 'SIGQUIT')
  if (await endsWithin(ABORT_TIMEOUT_MS)) return
  throw new EmbeddedPostgresError('stop-failed', `Postgres (process ${pid}) does not end: kill it by hand.`)
}
