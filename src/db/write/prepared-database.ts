import { setTimeout as sleep } from 'node:timers/promises'
import { DatabaseError } from 'pg'
import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import { getErrorCode } from '../../lib/errors.ts'
import type { Address } from '../../protocol/address.ts'
import { ConnectionPool, type PoolComponents } from '../connection/connection-pool.ts'
import { migrate } from '../connection/migrations.ts'
import { sqlEpochMs } from './price-sql.ts'

export interface NetworkDatabaseOptions {
  /** Connection string of a Postgres. */
  readonly url: string
  readonly network: string
  /** The network's fetch interval, milliseconds. */
  readonly intervalMs: number
  /** Set by nodes that write new rows, so that the views can tell when a round is final. */
  readonly quietPeriod?: SignerQuietPeriod | undefined
}

export interface SignerQuietPeriod {
  readonly signer: Address
  readonly durationMs: number
}

// One that writes, one that reads.
const POOL_SIZE = 2
// The question for statements shows whether the server is there at all, and takes some milliseconds.
const QUESTIONS = { size: 1, connectTimeoutMs: 3_000, statementTimeoutMs: 10_000 }
/** How often a server is asked whether it waits for a standby, while it does not answer, milliseconds. */
const STANDBY_CHECK_MS = 2_000
/** SQLSTATE of the trigger that refuses to change the interval of a network that has prices. */
const INTERVAL_FIXED = 'GP001'

/**
 * A new value applies from the first round that is not final yet, so that a longer quiet period doesn't reopen final rounds.
 * The first registration of a network applies to all rounds, because until then the views could only assume the default.
 */
const REGISTER_QUIET_PERIOD = `-- name: register_quiet_period
INSERT INTO public.signer_quiet_periods AS registered (network, signer, seconds, since_time)
SELECT
  network,
  $2,
  trim_scale($3::numeric / 1000),
  CASE
    WHEN EXISTS (SELECT FROM public.signer_quiet_periods WHERE network = $1)
    THEN to_timestamp(first_open_round * interval_seconds)
    ELSE 'epoch'
  END
FROM public.networks
JOIN public.price_finality USING (network)
WHERE network = $1
ON CONFLICT (network, signer) DO UPDATE SET seconds = EXCLUDED.seconds, since_time = EXCLUDED.since_time
WHERE registered.seconds <> EXCLUDED.seconds`

/** The connections of a node to the database that it writes to. Connects when it is first asked, and whenever it has to. */
export class PreparedDatabase {
  protected readonly options: NetworkDatabaseOptions
  protected readonly pool: ConnectionPool
  protected readonly probePool: ConnectionPool
  /** What the server has in common with its physical copies alone; undefined where it does not tell. */
  protected systemIdentifier: string | undefined
  readonly #components: PoolComponents
  /** Schema and interval are checked once, until something fails: the database that comes back may be another one. */
  #prepared: Promise<void> | undefined
  #onLost: (() => void) | undefined
  #hasWarnedOfQuietPeriod = false

  constructor(components: PoolComponents, options: NetworkDatabaseOptions) {
    this.#components = components
    this.options = options
    this.pool = new ConnectionPool(components, { url: options.url, size: POOL_SIZE })
    this.probePool = new ConnectionPool(components, {
      url: options.url,
      ...QUESTIONS,
      onConnectionLost: () => this.#onLost?.(),
    })
  }

  watch(onLost: () => void): void {
    this.#onLost = onLost
  }

  /** The clock of the database, milliseconds since the Unix epoch. */
  async nowMs(): Promise<number> {
    return (await this.probePool.queryOne<{ ms: number }>(`SELECT ${sqlEpochMs('clock_timestamp()')}::float8 AS ms`)).ms
  }

  /** Ends the connections, also one whose answer is waited for; idempotent. Later calls of other methods fail. */
  async close(): Promise<void> {
    await Promise.all([this.pool.close(), this.probePool.close()])
  }

  /** Runs a task when the tables are up to date, and the network is registered in them. */
  protected async whenPrepared<T>(task: () => Promise<T>): Promise<T> {
    const answered = new AbortController()
    try {
      const answer = (this.#prepared ??= this.#prepare()).then(task)
      return await Promise.race([answer, this.#failWithoutStandby(answered.signal)])
    } catch (error) {
      this.#prepared = undefined
      throw error
    } finally {
      answered.abort()
    }
  }

  /** Registers the network and its interval. */
  protected async registerInterval(): Promise<void> {
    const { network, intervalMs } = this.options
    const claim = `-- name: claim_interval
      INSERT INTO public.networks (network, interval_seconds)
      VALUES ($1, $2::bigint / 1000.0)
      ON CONFLICT (network) DO UPDATE SET interval_seconds = EXCLUDED.interval_seconds
      WHERE networks.interval_seconds <> EXCLUDED.interval_seconds`
    const find = `-- name: find_interval
      SELECT interval_seconds * 1000 AS interval_ms FROM public.networks WHERE network = $1`
    try {
      await this.pool.query(claim, [network, intervalMs])
    } catch (error) {
      const { cause } = error as Error
      if (!(cause instanceof DatabaseError) || cause.code !== INTERVAL_FIXED) throw error
      const [found] = await this.pool.query<{ interval_ms: string }>(find, [network])
      const seconds = Number(found?.interval_ms) / 1_000
      throw new TableUnavailableError(
        'other-interval',
        `The table in ${this.pool.name} holds prices of network ${network} at an interval of ${seconds} s, and this node has ` +
          `${intervalMs / 1_000} s: set GP_FETCHPRICEINTERVAL to ${seconds}, or choose another GP_NETWORK.`,
      )
    }
  }

  async #prepare(): Promise<void> {
    await migrate(this.#components, this.options)
    await this.pool.requireAllRows()
    await this.registerInterval()
    await this.#registerQuietPeriod()
    this.systemIdentifier = await this.#findSystem()
  }

  async #registerQuietPeriod(): Promise<void> {
    const { network, quietPeriod } = this.options
    if (quietPeriod === undefined) return
    try {
      await this.pool.query(REGISTER_QUIET_PERIOD, [network, quietPeriod.signer, quietPeriod.durationMs])
    } catch (error) {
      // A role with only the privileges that release 0.5 needed must still be able to write prices.
      if (getErrorCode(error) !== 'no-permission') throw error
      if (this.#hasWarnedOfQuietPeriod) return
      this.#hasWarnedOfQuietPeriod = true
      this.#components.logger.warn(
        `Cannot register GP_QUIETPERIOD in ${this.pool.name}, so rounds may be reported as final too early. Run ` +
          'sql/prices-writer.sql again, or grant this role SELECT, INSERT and UPDATE on signer_quiet_periods. Then restart the node.',
      )
    }
  }

  async #findSystem(): Promise<string | undefined> {
    try {
      const find = 'SELECT system_identifier::text AS system FROM pg_control_system()'
      return (await this.probePool.query<{ system: string }>(find))[0]?.system
    } catch (error) {
      // Some managed services have no such function.
      if ((error as Error).cause instanceof DatabaseError) return undefined
      throw error
    }
  }

  /** Rejects when the server waits for a synchronous standby: otherwise, it would look as if it could not be reached. */
  async #failWithoutStandby(answered: AbortSignal): Promise<never> {
    // An ordinary role sees what its own sessions wait for, and not those of other roles.
    const findWaiting = `
      SELECT FROM pg_stat_activity
      WHERE wait_event = 'SyncRep' AND query_start < clock_timestamp() - interval '1 second'`
    for (;;) {
      await sleep(STANDBY_CHECK_MS, undefined, { signal: answered })
      // Without an answer, the write itself fails.
      const waiting = await this.probePool.query(findWaiting).catch(() => [])
      if (waiting.length === 0) continue
      throw new TableUnavailableError(
        'other',
        `${this.pool.name} confirms no rows, because it waits for a synchronous standby: start the standby, or remove it ` +
          'from synchronous_standby_names.',
      )
    }
  }
}
