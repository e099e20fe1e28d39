import { once } from 'node:events'
import { Client, DatabaseError } from 'pg'
import { getErrorMessage } from '../../lib/errors.ts'
import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import { type ConnectionSettings, ConnectionStringError } from '../../lib/connection-string.ts'
import type { Logger } from '../../lib/logger.ts'
import { findPasswordInFile, createTlsOptions } from './credentials.ts'
import { MissingPasswordError, TlsError, toUnavailableError, requiresTls } from './database-errors.ts'
import { type DatabaseServer, type DatabaseTarget, resolveDatabaseTarget } from './database-target.ts'

const CONNECT_TIMEOUT_MS = 10_000
const MAX_CONNECT_TIMEOUT_MS = 3_600_000
const CLOSE_TIMEOUT_MS = 300
/** Detects a host that has disappeared, also while an answer is awaited. */
const KEEP_ALIVE_MS = 30_000

interface DatabaseOptions {
  /** How long one server may take to accept this client, milliseconds. @default connect_timeout, or 10000 */
  readonly timeoutMs?: number | undefined
  /** How long an answer may take, milliseconds. @default no limit */
  readonly queryTimeoutMs?: number | undefined
  /** Whether statements are sent without waiting for the answers to earlier ones. @default false */
  readonly pipeline?: boolean
  /** Stops connecting when it aborts. */
  readonly signal?: AbortSignal | undefined
}

/**
 * Connects to the first server of a connection string that accepts this client. The connection sets nothing for its
 * session: a pooler may give it to another client after each transaction. With `await using`, it ends with the block.
 *
 * @param url - connection string of a Postgres, 15 or newer
 * @throws {TableUnavailableError} that says what to do
 */
export async function connectDatabase(
  { logger }: { readonly logger: Logger },
  url: string,
  options: DatabaseOptions = {},
): Promise<Client & AsyncDisposable> {
  options.signal?.throwIfAborted()
  try {
    const client = await connectToAny({ ...options, logger, target: resolveDatabaseTarget(url) })
    return Object.assign(client, { [Symbol.asyncDispose]: () => closeClient(client) })
  } catch (error) {
    options.signal?.throwIfAborted()
    if (!(error instanceof ConnectionStringError)) throw toUnavailableError(error, url)
    throw new TableUnavailableError('other', `GP_DATABASEURL, --database or a PG* variable: expected ${error.message}.`)
  }
}

/** Ends a connection, without waiting for a server that does not answer. */
export async function closeClient(client: Client): Promise<void> {
  const timeout = setTimeout(() => client.connection.stream.destroy(), CLOSE_TIMEOUT_MS)
  await client.end()
  clearTimeout(timeout)
}

interface Request extends DatabaseOptions {
  readonly logger: Logger
  readonly target: DatabaseTarget
}

async function connectToAny(request: Request): Promise<Client> {
  const { target, signal } = request
  const required = target.settings['target_session_attrs'] ?? 'any'
  if (target.servers.length > 1 && /^(?:primary|read-write)$/.test(required)) return connectToNewest(request, required)
  let failure: unknown
  // Any server will do when no standby is there.
  for (const attributes of required === 'prefer-standby' ? ['standby', 'any'] : [required]) {
    for (const server of target.servers) {
      try {
        const client = await connectTo(request, server)
        if (attributes === 'any' || (await askState(client)).has.includes(attributes)) return client
        await closeClient(client)
        failure = new TableUnavailableError('other', `No server there has target_session_attrs=${attributes}.`)
      } catch (error) {
        signal?.throwIfAborted()
        // The other servers would refuse this client, too: class 28, invalid authorization, and an unknown database.
        if (error instanceof DatabaseError && /^(?:28|3D)/.test(error.code ?? '')) throw error
        failure ??= error
      }
    }
  }
  throw failure
}

/** How long the other servers may take when one accepts writes, milliseconds. */
const OTHERS_TIMEOUT_MS = 1_000
/** Databases with several primary servers that were reported. */
const reported = new Set<string>()

/**
 * Connects to all servers at once, and returns the connection to the primary. After a failover, a former primary can
 * accept writes again at its old address: the one that was promoted last counts, which has the newest timeline.
 */
async function connectToNewest(request: Request, required: string): Promise<Client> {
  const found: { readonly client: Client; readonly address: string; startedAt: string; timeline: number }[] = []
  const failures: unknown[] = []
  const decided = new AbortController()
  const signal = AbortSignal.any([decided.signal, ...(request.signal ? [request.signal] : [])])
  const attempts = request.target.servers.map(async (server) => {
    try {
      const client = await connectTo({ ...request, signal }, server)
      const { startedAt, has } = await askState(client)
      const timeline = has.includes(required) ? await askTimeline(client) : undefined
      if (timeline === undefined || signal.aborted) return await closeClient(client)
      found.push({ client, address: `${server.host}:${server.port}`, startedAt, timeline })
      setTimeout(() => decided.abort(), OTHERS_TIMEOUT_MS).unref()
    } catch (error) {
      failures.push(error)
    }
  })
  await Promise.race([Promise.all(attempts), once(decided.signal, 'abort')])
  decided.abort()
  found.sort((a, b) => a.timeline - b.timeline)
  const newest = found.pop()
  for (const { client } of found) void closeClient(client)
  if (newest === undefined) {
    throw failures[0] ?? new TableUnavailableError('other', `No server there has target_session_attrs=${required}.`)
  }
  // Several poolers can lead to one server.
  const addresses = new Map([...found, newest].map(({ startedAt, address }) => [startedAt, address]))
  const names = [...addresses.values()].toSorted().join(' and ')
  if (addresses.size > 1 && !reported.has(names)) {
    reported.add(names)
    request.logger.error(
      `${names} both accept writes, as when a former primary server returns after a failover. ${newest.address} is ` +
        'used, which was promoted last: stop the other one, and let it follow as a standby',
    )
  }
  return newest.client
}

/** Which `target_session_attrs` a server has, and when it was started. */
async function askState(client: Client): Promise<{ has: readonly string[]; startedAt: string }> {
  const select = `
    SELECT pg_postmaster_start_time()::text AS "startedAt", ARRAY[
      CASE WHEN pg_is_in_recovery() THEN 'standby' ELSE 'primary' END,
      CASE current_setting('transaction_read_only') WHEN 'on' THEN 'read-only' ELSE 'read-write' END
    ] AS has`
  try {
    const { rows } = await client.query<{ has: string[]; startedAt: string }>(select)
    return rows[0] ?? { has: [], startedAt: '' }
  } catch (error) {
    await closeClient(client)
    throw error
  }
}

/** It grows with every promotion. 0 where the server does not tell: some managed services have no such functions. */
async function askTimeline(client: Client): Promise<number> {
  const timeline = 'SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8) AS timeline'
  const { rows } = await client.query<{ timeline: string }>(timeline).catch(() => ({ rows: [] }))
  return Number.parseInt(rows[0]?.timeline ?? '0', 16)
}

/** Whether to encrypt, in the order in which `sslmode` allows to try. */
function encryptionsOf({ sslmode, sslrootcert }: ConnectionSettings, { host }: DatabaseServer): readonly boolean[] {
  if (host.startsWith('/')) return [false]
  const mode = sslmode ?? (sslrootcert === 'system' ? 'verify-full' : 'prefer')
  return { disable: [false], allow: [false, true], prefer: [true, false] }[mode] ?? [true]
}

async function connectTo(request: Request, server: DatabaseServer): Promise<Client> {
  const { target, signal, timeoutMs = connectTimeoutMs(target.settings) } = request
  let failure: unknown
  for (const encrypt of encryptionsOf(target.settings, server)) {
    signal?.throwIfAborted()
    const client = createClient(request, server, encrypt)
    const { connection } = client
    // Undefined before the TLS handshake; true when it is done.
    let isSecure: boolean | undefined
    connection.on('sslconnect', () => {
      isSecure = false
      connection.stream.once('secureConnect', () => (isSecure = true))
    })
    const abort = (): void => void connection.stream.destroy()
    signal?.addEventListener('abort', abort)
    const late = new Error(`connection timeout: no answer within ${timeoutMs / 1_000} s`)
    const stopTimer = afterAwake(timeoutMs, () => void connection.stream.destroy(late))
    try {
      await client.connect()
      return client
    } catch (cause) {
      // The server may go on waiting for a password.
      connection.stream.destroy()
      const message = getErrorMessage(cause)
      let error = cause
      if (isSecure === false && cause !== late) error = new TlsError('failed', message, { cause })
      else if (/SSL connection/.test(message)) error = new TlsError('not-offered', message, { cause })
      // The same server may answer otherwise with TLS, or without it.
      const isAboutTls =
        error instanceof TlsError || (error instanceof DatabaseError && (error.code === '28000' || requiresTls(error)))
      if (failure === undefined || !isAboutTls) failure = error
      if (!isAboutTls) break
    } finally {
      stopTimer()
      signal?.removeEventListener('abort', abort)
    }
  }
  throw failure
}

/**
 * Calls back after a time in which this process could receive answers: what it waits for may have arrived while it was busy.
 *
 * @returns cancels it
 */
function afterAwake(ms: number, callback: () => void): () => void {
  let parts = 10
  const timer = setInterval(() => {
    parts--
    if (parts > 0) return
    clearInterval(timer)
    callback()
  }, ms / parts)
  return () => clearInterval(timer)
}

function createClient({ logger, target, ...options }: Request, server: DatabaseServer, encrypt: boolean): Client {
  const { settings, user, database } = target
  const { host, port, address = host } = server
  const isBound = settings['channel_binding'] === 'require'
  const client = new Client({
    host: address,
    port,
    user,
    database,
    password: async () => {
      const password = target.password ?? (await findPasswordInFile(logger, server, target))
      if (password === undefined) throw new MissingPasswordError('the server requires a password, and none is known')
      return password
    },
    application_name: settings['application_name'] ?? 'gossip-price',
    options: settings['options'],
    pipeline: options.pipeline,
    query_timeout: options.queryTimeoutMs,
    keepAlive: true,
    keepAliveInitialDelayMillis: KEEP_ALIVE_MS,
    enableChannelBinding: isBound,
    // The certificate is for the name, even where the address is given beside it.
    ssl: encrypt && { ...(address !== host && { host, servername: host }), ...createTlsOptions(logger, settings) },
    sslnegotiation: encrypt && settings['sslnegotiation'] === 'direct' ? 'direct' : 'postgres',
  })
  client.on('error', (error) => logger.debug('a connection to the database broke', { error }))
  if (isBound) requireChannelBinding(client)
  return client
}

/** What `connect_timeout` says; the default for 0, which is no limit to libpq, and for what no timer can wait for. */
function connectTimeoutMs({ connect_timeout: seconds }: ConnectionSettings): number {
  const ms = 1_000 * Number(seconds)
  return ms > 0 && ms <= MAX_CONNECT_TIMEOUT_MS ? ms : CONNECT_TIMEOUT_MS
}

/** Ends a connection whose server would take the password without proving that it is the end of the TLS connection. */
function requireChannelBinding({ connection }: Client): void {
  let isBound = false
  connection.on('message', ({ name, mechanisms }: { name: string; mechanisms?: readonly string[] }) => {
    if (!name.startsWith('authentication')) return
    if (mechanisms !== undefined) isBound = mechanisms.some((mechanism) => mechanism.endsWith('-PLUS'))
    if (!isBound) connection.stream.destroy(new TlsError('unbound', 'the server offers no channel binding'))
  })
}
