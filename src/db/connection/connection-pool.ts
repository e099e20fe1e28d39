import { type Client, DatabaseError, type QueryResultRow } from 'pg'
import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import type { Components } from '../../lib/components.ts'
import { getErrorCode } from '../../lib/errors.ts'
import { closeClient, connectDatabase } from './connection.ts'
import { toUnavailableError } from './database-errors.ts'
import { describeDatabase } from './database-target.ts'
import { findLockHolder } from './lock-holder.ts'

// Rounds are minutes apart, and an idle connection costs the database some megabytes.
const IDLE_TIMEOUT_MS = 30_000
const STATEMENT_TIMEOUT_MS = 30_000
const QUEUE_TIMEOUT_MS = 10_000
const STATEMENT_TIMEOUT = '57014'
// For a host that has disappeared: longer than the server's own limit, whose error explains more.
const ANSWER_SHARE = 1.25

/** The first table that has row-level security for this role, without a policy that shows all rows. */
const FIND_HIDDEN = `
SELECT relname AS name, current_user AS role
FROM pg_class
WHERE oid IN (to_regclass('public.prices'), to_regclass('public.equivocations'), to_regclass('public.networks'))
  AND has_table_privilege(oid, 'SELECT')
  AND row_security_active(oid)
  AND NOT EXISTS (
    SELECT
    FROM pg_policy
    WHERE polrelid = pg_class.oid
      AND polpermissive
      AND polcmd IN ('r', '*')
      AND pg_get_expr(polqual, polrelid) = 'true'
      AND (0 = ANY (polroles) OR EXISTS (SELECT FROM unnest(polroles) AS role WHERE pg_has_role(role, 'USAGE')))
  )
ORDER BY relname DESC
LIMIT 1`

export type PoolComponents = Pick<Components, 'logger'> & Partial<Pick<Components, 'counters'>>

interface PoolOptions {
  /** Connection string of a Postgres. */
  readonly url: string
  /** How many connections at most. */
  readonly size: number
  /** How long a connection is waited for, be it for one that is free, milliseconds. @default that of the URL */
  readonly connectTimeoutMs?: number
  /** How long the server may take for a statement, milliseconds; Infinity leaves it to the server. @default 30000 */
  readonly statementTimeoutMs?: number
  /** Further statements are refused while so many wait for a connection. @default any number */
  readonly maxQueueLength?: number
  /** A further setting of the server for each statement, as `row_security = off`. */
  readonly setting?: string
  /** Called when a connection breaks while it is idle. Idle ones are kept open for this. */
  readonly onConnectionLost?: () => void
}

/**
 * Connections to the database, opened when they are needed. Each statement is a transaction that begins with its settings,
 * since a pooler may give the session to another client afterwards. All of it is sent at once, so that it takes no longer
 * than the statement alone. The `Pool` of `pg` cannot connect to one of several servers, or retry without encryption.
 */
export class ConnectionPool {
  /** Where the database is, for people. */
  readonly name: string
  readonly #components: PoolComponents
  readonly #options: PoolOptions
  readonly #begin: string
  readonly #answerTimeoutMs: number | undefined
  readonly #idle = new Map<Client, NodeJS.Timeout | undefined>()
  readonly #busy = new Set<Client>()
  /** Statements that wait for a connection. */
  readonly #queue: PromiseWithResolvers<void>[] = []
  readonly #running = new Set<Promise<unknown>>()
  readonly #closing = new AbortController()
  /** How many further statements may run. */
  #free: number

  constructor(components: PoolComponents, options: PoolOptions) {
    this.name = describeDatabase(options.url)
    this.#components = components
    this.#options = options
    this.#free = options.size
    const { statementTimeoutMs = STATEMENT_TIMEOUT_MS, setting } = options
    const isLimited = Number.isFinite(statementTimeoutMs)
    this.#answerTimeoutMs = isLimited ? statementTimeoutMs * ANSWER_SHARE : undefined
    // Compiling a statement takes longer than running it.
    const settings = ['jit = off', isLimited ? `statement_timeout = ${statementTimeoutMs}` : [], setting ?? []].flat()
    this.#begin = ['BEGIN ISOLATION LEVEL READ COMMITTED', ...settings].join('; SET LOCAL ')
  }

  /**
   * The rows of one statement. One that begins with the comment `-- name: NAME` is counted under this name.
   *
   * @throws {TableUnavailableError} with the error of `pg` as its cause; always after {@link close}
   */
  async query<R extends QueryResultRow>(text: string, values: readonly unknown[] = []): Promise<R[]> {
    if (this.#queue.length === this.#options.maxQueueLength) {
      throw new TableUnavailableError('other', `${this.name} is asked for more than it can answer: ask again later.`)
    }
    const statement = /^-- name: (\w+)/.exec(text)?.[1]
    if (statement !== undefined) this.#components.counters?.add('gp_sql_statements_total', { statement })
    this.#closing.signal.throwIfAborted()
    if (this.#free === 0) await this.#waitInQueue()
    else this.#free -= 1
    const running = this.#run<R>(text, values)
    this.#running.add(running)
    try {
      return await running
    } catch (error) {
      const isLate = getErrorCode(error) === STATEMENT_TIMEOUT
      const find = (sql: string, parameters: string[]) => this.#run<{ holder: string }>(sql, parameters)
      throw toUnavailableError(
        error,
        this.#options.url,
        isLate ? await findLockHolder(find, 'AccessShareLock') : undefined,
      )
    } finally {
      this.#running.delete(running)
      const next = this.#queue.shift()
      if (next === undefined) this.#free += 1
      else next.resolve()
    }
  }

  /** The row of a statement that always has exactly one. */
  async queryOne<R extends QueryResultRow>(text: string, values?: readonly unknown[]): Promise<R> {
    const [row] = await this.query<R>(text, values)
    if (row === undefined) throw new Error('the database returned no line')
    return row
  }

  /** Row-level security, which some managed databases turn on by default, hides rows without an error. This throws one. */
  async requireAllRows(): Promise<void> {
    const [hidden] = await this.query<{ name: string; role: string }>(FIND_HIDDEN)
    if (hidden === undefined) return
    throw new TableUnavailableError(
      'no-permission',
      `Row-level security hides rows of ${hidden.name} in ${this.name} from the role ${hidden.role}: turn it off with ` +
        `ALTER TABLE public.${hidden.name} DISABLE ROW LEVEL SECURITY, or connect as the role that owns the tables.`,
    )
  }

  /** Ends all connections, also one whose answer is waited for; idempotent. */
  async close(): Promise<void> {
    this.#closing.abort(new TableUnavailableError('other', `The connections to ${this.name} are closed.`))
    for (const turn of this.#queue.splice(0)) turn.reject(this.#closing.signal.reason)
    for (const client of this.#busy) client.connection.stream.destroy()
    const idle = [...this.#idle.keys()]
    for (const client of idle) this.#removeIdle(client)
    await Promise.all([...idle.map(closeClient), Promise.allSettled(this.#running)])
  }

  async #waitInQueue(): Promise<void> {
    const turn = Promise.withResolvers<void>()
    this.#queue.push(turn)
    const timeout = setTimeout(() => {
      this.#queue.splice(this.#queue.indexOf(turn), 1)
      turn.reject(toUnavailableError(new Error('timeout: all connections are in use'), this.#options.url))
    }, this.#options.connectTimeoutMs ?? QUEUE_TIMEOUT_MS)
    await turn.promise.finally(() => clearTimeout(timeout))
  }

  async #run<R extends QueryResultRow>(text: string, values: readonly unknown[]): Promise<R[]> {
    const idle = this.#idle.keys().next().value
    if (idle !== undefined) this.#removeIdle(idle)
    const client = idle ?? (await this.#connect())
    this.#busy.add(client)
    if (this.#closing.signal.aborted) client.connection.stream.destroy()
    const sent = [client.query(this.#begin), client.query<R>(text, [...values]), client.query('COMMIT')] as const
    await Promise.allSettled(sent)
    this.#busy.delete(client)
    try {
      const [, { rows }] = await Promise.all(sent)
      this.#keep(client)
      return rows
    } catch (error) {
      if (isUsableAfter(error)) this.#keep(client)
      else client.connection.stream.destroy()
      throw error
    }
  }

  async #connect(): Promise<Client> {
    const client = await connectDatabase(this.#components, this.#options.url, {
      timeoutMs: this.#options.connectTimeoutMs,
      queryTimeoutMs: this.#answerTimeoutMs,
      pipeline: true,
      signal: this.#closing.signal,
    })
    return client.on('end', () => {
      if (this.#removeIdle(client)) this.#options.onConnectionLost?.()
    })
  }

  /** @returns whether it was idle */
  #removeIdle(client: Client): boolean {
    clearTimeout(this.#idle.get(client))
    return this.#idle.delete(client)
  }

  #keep(client: Client): void {
    const end = (): void => {
      this.#removeIdle(client)
      void closeClient(client)
    }
    if (this.#closing.signal.aborted) end()
    else
      this.#idle.set(
        client,
        this.#options.onConnectionLost === undefined ? setTimeout(end, IDLE_TIMEOUT_MS) : undefined,
      )
  }
}

/** After other errors nothing is known of a connection; one to a standby may lead to the new primary when made anew. */
function isUsableAfter(error: unknown): boolean {
  return error instanceof DatabaseError && !/^(?:08|25006|57P)/.test(error.code ?? '')
}
