import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { mkdir, stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import process from 'node:process'
import { text } from 'node:stream/consumers'
import { poll } from '../../lib/async.ts'
import { sleepUnlessAborted } from '../../lib/backoff.ts'
import type { Components } from '../../lib/components.ts'
import { getErrorCode } from '../../lib/errors.ts'
import { findFreePort } from '../../lib/free-port.ts'
import { connectDatabase } from '../connection/connection.ts'
import { lockFile } from '../disk/sqlite.ts'
import { EmbeddedPostgresError, findBinaries } from './binaries.ts'
import {
  SUPERUSER,
  type ServerPaths,
  repairDataPermissions,
  ensureDataDirectory,
  findServerUser,
  getServerPaths,
  readPassword,
  requireDataOwnership,
  requirePermissionSupport,
} from './data-directory.ts'
import { exportRowsForUpgrade, importRowsAfterUpgrade } from './major-upgrade.ts'
import { Lease, spawnServer } from './lease.ts'
import { type Postmaster, findPostmaster, removeStalePidFile } from './postmaster.ts'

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

interface Context extends Pick<Components, 'clock' | 'logger'> {
  readonly paths: ServerPaths
  /** Undefined: a free one. */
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
const LOG_TAIL_CHARACTERS = 2_000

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
  { clock, logger }: Pick<Components, 'clock' | 'logger'>,
  options: { readonly directory: string; readonly port?: number | undefined; readonly database: string },
): Promise<EmbeddedPostgres> {
  const paths = getServerPaths(resolve(options.directory))
  const context = { clock, logger, paths, port: options.port, database: options.database }
  await mkdir(paths.directory, { recursive: true })
  await requireDataOwnership(paths)
  const connection = await connect(context)
  const { port } = connection.postmaster
  const facts = { port, data: paths.data }
  logger.info(connection.shell === undefined ? 'joined the Postgres that runs already' : 'Postgres is up', facts)
  if (connection.lease === undefined) {
    logger.warn('this Postgres was started by hand and does not end with this process: stop it with pg_ctl', { port })
  }
  const stopping = new AbortController()
  const last = keepRunning({ ...context, port }, connection, stopping.signal)
  let stopped: Promise<void> | undefined
  const stop = (): Promise<void> => {
    stopping.abort()
    return (stopped ??= last.then((each) => disconnect(context, each)))
  }
  try {
    const url = await getServerUrl(paths, port, options.database)
    await importRowsAfterUpgrade(logger, paths, url)
    return { url, port, stop }
  } catch (error) {
    await stop()
    throw error
  }
}

/** Joins the server or starts one, until that succeeds. */
async function connect(context: Context): Promise<Connection> {
  const { clock, paths } = context
  let unwatchedSinceMs: number | undefined
  const join = (postmaster: Postmaster): Connection | undefined => {
    if (!postmaster.isReady) return undefined
    const lease = Lease.join(paths.lease)
    const nowMs = clock.now().monoMs
    unwatchedSinceMs = lease === undefined ? (unwatchedSinceMs ?? nowMs) : undefined
    const isByHand = unwatchedSinceMs !== undefined && nowMs - unwatchedSinceMs >= UNWATCHED_TIMEOUT_MS
    return lease !== undefined || isByHand ? { postmaster, lease } : undefined
  }
  const usable = await poll({ clock, ms: START_TIMEOUT_MS }, async () => {
    const postmaster = await findPostmaster(paths.data)
    const connection = postmaster === undefined ? await launch(context) : join(postmaster)
    return connection !== undefined && (await isUsable(context, connection)) && connection
  })
  if (usable !== false) return usable
  throw new EmbeddedPostgresError(
    'start-failed',
    `The Postgres that runs on ${paths.data} takes no connections: look into ${paths.log}, end it, and start again.`,
  )
}

/**
 * Starts the server again whenever one ends that this process has started, until `signal` aborts.
 *
 * @returns the last connection
 */
async function keepRunning(context: Context, connection: Connection, signal: AbortSignal): Promise<Connection> {
  const { logger, paths, port } = context
  if (connection.shell === undefined) return connection
  await once(connection.shell, 'exit', { signal }).catch(() => undefined)
  if (signal.aborted) return connection
  logger.error('Postgres ended by itself: it is started again, and its log says why', { log: paths.log })
  connection.lease?.release()
  for (let delayMs = RESTART_MS.first; ; delayMs = Math.min(2 * delayMs, RESTART_MS.longest)) {
    if (!(await sleepUnlessAborted(context.clock, delayMs, signal))) return connection
    try {
      const again = await connect(context)
      logger.info('Postgres is up again', { port })
      return keepRunning(context, again, signal)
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
async function launch({ logger, clock, paths, port: wantedPort }: Context): Promise<Connection | undefined> {
  const unlock = lockFile(paths.lock)
  if (unlock === undefined) return undefined
  let lease: Lease | undefined
  try {
    if ((await findPostmaster(paths.data)) !== undefined) return undefined
    const port = await findFreePort(wantedPort)
    if (port === undefined) {
      const message = `Port ${wantedPort} of 127.0.0.1, meant for the embedded Postgres, is in use: stop what listens there or choose another port.`
      throw new EmbeddedPostgresError('port-in-use', message)
    }
    const binaries = await findBinaries(paths.programs)
    const user = await findServerUser(binaries, paths)
    await requirePermissionSupport(paths, user)
    await repairDataPermissions(paths, user)
    await removeStalePidFile(paths.data)
    await exportRowsForUpgrade(logger, paths, binaries)
    await ensureDataDirectory(paths, binaries, user)
    await readPassword(paths)
    const { size: start } = await stat(paths.log).catch(() => ({ size: 0 }))
    const started = await spawnServer(paths, { postgres: binaries.postgres, user, port })
    const { shell } = started
    lease = started.lease
    logger.debug('starting Postgres', { port, uid: user.owner?.uid, data: paths.data })
    const outcome = await poll({ clock, ms: READY_TIMEOUT_MS }, async () => {
      if (shell.pid === undefined || shell.exitCode !== null || shell.signalCode !== null) return 'ended'
      const postmaster = await findPostmaster(paths.data)
      return postmaster?.isReady === true && postmaster
    })
    if (typeof outcome === 'object') return { postmaster: outcome, lease, shell }
    lease.release()
    if (outcome === false && shell.pid !== undefined) process.kill(-shell.pid, 'SIGKILL')
    // It ends when somebody else started a server, or took its port, since that was checked.
    if ((await findPostmaster(paths.data)) !== undefined || (await findFreePort(port)) === undefined) return undefined
    const log = (await text(createReadStream(paths.log, { start }))).slice(-LOG_TAIL_CHARACTERS).trimEnd()
    const message = `Postgres did not start on ${paths.data}. The end of ${paths.log}:\n${log}`
    throw new EmbeddedPostgresError('start-failed', message)
  } catch (error) {
    lease?.release()
    throw error
  } finally {
    unlock()
  }
}

/** Makes the database where it is missing; false, and the lease given back, when the server is ending. */
async function isUsable(context: Context, { postmaster: { port }, lease }: Connection): Promise<boolean> {
  try {
    await ensureDatabase(context, port)
    if (lease === undefined || lease.isWatched()) return true
    lease.release()
  } catch (error) {
    lease?.release()
    if (error instanceof EmbeddedPostgresError) throw error
    context.logger.debug('Postgres does not answer yet', { error })
  }
  return false
}

/** The password needs no escaping: it is hexadecimal. */
async function getServerUrl(paths: ServerPaths, port: number, database: string): Promise<string> {
  return `postgres://${SUPERUSER}:${await readPassword(paths)}@127.0.0.1:${port}/${encodeURIComponent(database)}`
}

const DUPLICATE_DATABASE = '42P04'
/** What another process that makes the same database at the same moment is told. */
const UNIQUE_VIOLATION = '23505'

async function ensureDatabase({ logger, paths, database }: Context, port: number): Promise<void> {
  try {
    const url = `${await getServerUrl(paths, port, 'postgres')}?sslmode=disable`
    await using client = await connectDatabase({ logger }, url, { timeoutMs: 5_000 })
    const { rowCount } = await client.query('SELECT FROM pg_database WHERE datname = $1', [database])
    if (rowCount === 0) await client.query(`CREATE DATABASE ${client.escapeIdentifier(database)}`)
  } catch (error) {
    if ([DUPLICATE_DATABASE, UNIQUE_VIOLATION].includes(getErrorCode(error))) return
    if (getErrorCode(error) !== 'wrong-password') throw error
    throw new EmbeddedPostgresError(
      'password-lost',
      `The Postgres on port ${port} does not take the password kept beside its data: put the right one back.`,
      { cause: error },
    )
  }
}

async function disconnect({ logger, clock, paths }: Context, { postmaster, lease }: Connection): Promise<void> {
  const { pid, port } = postmaster
  if (lease === undefined) return
  if (lease.release()) return logger.debug('Postgres goes on: others use it', { port })
  const hasEnded = async (): Promise<boolean> => (await findPostmaster(paths.data))?.pid !== pid
  if (await poll({ clock, ms: STOP_TIMEOUT_MS }, hasEnded)) return
  logger.warn('Postgres takes too long to end; ending it at once, it will replay its log at the next start', { port })
  process.kill(pid, 'SIGQUIT')
  if (await poll({ clock, ms: ABORT_TIMEOUT_MS }, hasEnded)) return
  throw new EmbeddedPostgresError('stop-failed', `Postgres (process ${pid}) does not end: kill it by hand.`)
}
