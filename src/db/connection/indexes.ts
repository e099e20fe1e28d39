import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from 'pg'
import { raceSignal } from '../../lib/async.ts'
import type { Logger } from '../../lib/logger.ts'
import { waitForBlockedBuild } from './blocked-index.ts'
import { connectDatabase } from './connection.ts'
import { toUnavailableError } from './database-errors.ts'

/**
 * Indexes that only make queries faster. A new database gets them together with its tables. On a large table each of them takes
 * minutes to build, so they are not part of the migrations: they are built in the background while nodes keep reading and writing.
 */
const INDEXES = [
  { name: 'prices_newest_of_proposer', on: 'public.prices (network, pair, source, first_signer, observed_time)' },
  { name: 'prices_created', on: 'public.prices (created_time)' },
  { name: 'prices_round', on: 'public.prices (round, pair, network)' },
  // This covers every column that is needed to compute the price of a round.
  { name: 'prices_of_round', on: 'public.prices (network, pair, round, source, price) INCLUDE (id)' },
  // Without this, a query for one pair by time also reads the rows of all other pairs.
  { name: 'prices_of_pair', on: 'public.prices (network, pair, observed_time)' },
] as const

type Index = (typeof INDEXES)[number]

/** Makes autovacuum run more often, because an index-only scan still has to visit the table for rows inserted since the last VACUUM. */
const INCREASE_VACUUM_FREQUENCY = 'ALTER TABLE public.prices SET (autovacuum_vacuum_insert_scale_factor = 0.01)'

/** Creates all indexes immediately, inside the current transaction. Use it only while the table is empty. */
export const CREATE_INDEXES = [
  INCREASE_VACUUM_FREQUENCY,
  ...INDEXES.map(({ name, on }) => `CREATE INDEX ${name} ON ${on}`),
].join(';\n')

/**
 * Lists the indexes that are missing or unfinished, or nothing if this role doesn't own the table.
 *
 * The index names are inlined instead of being passed as a parameter. The server keeps the snapshot of a parameterized query until its
 * transaction ends, and CREATE INDEX CONCURRENTLY would wait forever for that snapshot to be released.
 */
const FIND_MISSING_INDEXES = `
SELECT name
FROM unnest('{${INDEXES.map(({ name }) => name).join()}}'::text[]) AS name
WHERE NOT EXISTS (SELECT FROM pg_index WHERE indexrelid = to_regclass('public.' || name) AND indisvalid)
  AND EXISTS (SELECT FROM pg_class WHERE oid = to_regclass('public.prices') AND pg_has_role(relowner, 'USAGE'))`

/**
 * Starts the transaction that holds the build lock, so that only one process builds at a time. Unlike a session-level lock, a
 * transaction-level lock also works behind a pooler.
 */
const BEGIN_LOCK_TRANSACTION = `
BEGIN ISOLATION LEVEL READ COMMITTED;
SET LOCAL idle_in_transaction_session_timeout = 0`

/**
 * Tries to acquire the build lock, whose id is an arbitrary number. Waiting for the lock would deadlock, because CREATE INDEX
 * CONCURRENTLY waits for all running statements.
 *
 * This also checks for a build in progress, because the server keeps building after the process that held the lock is killed.
 */
const TRY_BUILD_LOCK = `
SELECT pg_try_advisory_xact_lock(7241865325823965)
  AND NOT EXISTS (SELECT FROM pg_stat_progress_create_index WHERE datname = current_database()) AS acquired`

const LOCK_RETRY_MS = 1_000

interface BuildOptions {
  readonly url: string
  /** Stops waiting for the build. The server still finishes the index that it is working on. */
  readonly signal?: AbortSignal | undefined
}

/** The caller can wait as long as it takes, or return as soon as another connection holds up the build. Both log a warning. */
type WhenBlocked = 'wait' | 'return'

/**
 * Builds the missing indexes of a migrated database, or waits until another process has built them. It does nothing if the role
 * doesn't own the tables. Any number of processes may call it concurrently.
 *
 * @throws {TableUnavailableError}
 */
export async function buildIndexes(
  { logger }: { readonly logger: Logger },
  { url, signal, whenBlocked = 'wait' }: BuildOptions & { readonly whenBlocked?: WhenBlocked },
): Promise<void> {
  const finished = new AbortController()
  async function watch(): Promise<void> {
    const blocker = await waitForBlockedBuild(logger, url, finished.signal)
    if (blocker === undefined) return
    logger.warn(
      `building an index has to wait until ${blocker} ends its transaction, and some queries are slow until then. Postgres ` +
        'finishes the index by itself afterwards. If that transaction never ends, stop its program',
    )
    if (whenBlocked === 'return') finished.abort()
  }

  const watching = watch()
  try {
    const signals = signal === undefined ? [finished.signal] : [finished.signal, signal]
    await buildMissingIndexes(logger, { url, signal: AbortSignal.any(signals) })
  } catch (error) {
    if (error !== finished.signal.reason) throw error
  } finally {
    finished.abort()
    await watching
  }
}

async function buildMissingIndexes(logger: Logger, options: BuildOptions): Promise<void> {
  const { url, signal } = options
  try {
    await using client = await connectDatabase({ logger }, url, { signal })
    while ((await findMissingIndexes(client)).length > 0) {
      await client.query(BEGIN_LOCK_TRANSACTION)
      const { rows } = await client.query<{ acquired: boolean }>(TRY_BUILD_LOCK)
      const hasLock = rows[0]?.acquired === true
      if (hasLock) {
        for (const index of await findMissingIndexes(client)) await buildIndex(logger, index, options)
      }
      await client.query('COMMIT')
      if (!hasLock) await sleep(LOCK_RETRY_MS, undefined, { signal })
    }
  } catch (error) {
    signal?.throwIfAborted()
    throw toUnavailableError(error, url)
  }
}

async function findMissingIndexes(client: Client): Promise<readonly Index[]> {
  const { rows } = await client.query<{ name: string }>(FIND_MISSING_INDEXES)
  return INDEXES.filter(({ name }) => rows.some((row) => row.name === name))
}

/** Builds one index. It uses a second connection, because CREATE INDEX CONCURRENTLY can't run in the transaction that holds the lock. */
async function buildIndex(logger: Logger, { name, on }: Index, { url, signal }: BuildOptions): Promise<void> {
  logger.info(`building the index ${name}: some queries are slow until it is complete`)
  await using client = await connectDatabase({ logger }, url, { pipeline: true, signal })

  // The statements are pipelined, so a pooler runs them all on one server connection and our settings can't leak to other clients.
  const statements = [
    'SET statement_timeout = 0; SET lock_timeout = 0',
    `DROP INDEX CONCURRENTLY IF EXISTS public.${name}`,
    `CREATE INDEX CONCURRENTLY ${name} ON ${on}`,
    INCREASE_VACUUM_FREQUENCY,
    'RESET statement_timeout; RESET lock_timeout',
  ]
  const finished = Promise.all(statements.map((statement) => client.query(statement)))
  await (signal === undefined ? finished : raceSignal(finished, signal))
}
