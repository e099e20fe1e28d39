import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from 'pg'
import { raceSignal } from '../../lib/async.ts'
import type { Logger } from '../../lib/logger.ts'
import { connectDatabase } from './connection.ts'
import { toUnavailableError } from './database-errors.ts'

/**
 * Indexes that only make queries faster. A new database gets them with its tables. In a large one each takes minutes, so
 * they are built while nodes read and write, and are no migrations.
 */
const INDEXES = [
  { name: 'prices_newest_of_proposer', on: 'public.prices (network, pair, source, first_signer, observed_time)' },
  { name: 'prices_created', on: 'public.prices (created_time)' },
  { name: 'prices_round', on: 'public.prices (round, pair, network)' },
  // All that the price of each round takes.
  {
    name: 'prices_of_round',
    on: 'public.prices (network, pair, round, source, price) INCLUDE (id)',
  },
] as const

type Index = (typeof INDEXES)[number]

/** Queries that an index answers alone read the table for rows that were not there at the last VACUUM. */
const VACUUM_OFTEN = 'ALTER TABLE public.prices SET (autovacuum_vacuum_insert_scale_factor = 0.01)'

/** For a table without rows, in a transaction. */
export const CREATE_INDEXES = [VACUUM_OFTEN, ...INDEXES.map(({ name, on }) => `CREATE INDEX ${name} ON ${on}`)].join(
  ';\n',
)

/**
 * Those that are missing, or were left unfinished, if this role may build them. Without parameters, because the server
 * would keep the snapshot of such a query until the end of its transaction, and building an index waits for that.
 */
const FIND_MISSING = `
SELECT name
FROM unnest('{${INDEXES.map(({ name }) => name).join()}}'::text[]) AS name
WHERE NOT EXISTS (SELECT FROM pg_index WHERE indexrelid = to_regclass('public.' || name) AND indisvalid)
  AND EXISTS (SELECT FROM pg_class WHERE oid = to_regclass('public.prices') AND pg_has_role(relowner, 'USAGE'))`

/**
 * One process builds at a time. Its lock belongs to an open transaction, which works behind a pooler too. The others try
 * again later, because CREATE INDEX CONCURRENTLY would wait for a statement that waits for the lock. The server goes on
 * building when the process that asked for it is killed.
 */
const BEGIN = `
BEGIN ISOLATION LEVEL READ COMMITTED;
SET LOCAL idle_in_transaction_session_timeout = 0`
const TAKE_TURN = `
SELECT pg_try_advisory_xact_lock(7241865325823965)
  AND NOT EXISTS (SELECT FROM pg_stat_progress_create_index WHERE datname = current_database()) AS taken`

const POLL_MS = 1_000

/**
 * Builds the missing indexes of a migrated database, or waits until another process has. Does nothing for a role that
 * does not own the tables. Any number of processes may call this at once.
 *
 * @param options - `signal`: stops waiting. The server completes the index that it is building
 * @throws {TableUnavailableError}
 */
export async function buildIndexes(
  { logger }: { readonly logger: Logger },
  { url, signal }: { readonly url: string; readonly signal?: AbortSignal },
): Promise<void> {
  try {
    await using client = await connectDatabase({ logger }, url, { signal })
    while ((await findMissing(client)).length > 0) {
      await client.query(BEGIN)
      const { rows } = await client.query<{ taken: boolean }>(TAKE_TURN)
      const isTaken = rows[0]?.taken === true
      if (isTaken) for (const index of await findMissing(client)) await build(logger, url, index, signal)
      await client.query('COMMIT')
      if (!isTaken) await sleep(POLL_MS, undefined, { signal })
    }
  } catch (error) {
    signal?.throwIfAborted()
    throw toUnavailableError(error, url)
  }
}

async function findMissing(client: Client): Promise<readonly Index[]> {
  const { rows } = await client.query<{ name: string }>(FIND_MISSING)
  return INDEXES.filter(({ name }) => rows.some((row) => row.name === name))
}

async function build(logger: Logger, url: string, { name, on }: Index, signal?: AbortSignal): Promise<void> {
  logger.info(`building the index ${name}: some queries are slow until it is complete`)
  await using client = await connectDatabase({ logger }, url, { pipeline: true, signal })
  // Sent at once: a pooler then uses one connection for all of them, and no other client gets its settings.
  const statements = [
    'SET statement_timeout = 0; SET lock_timeout = 0',
    `DROP INDEX CONCURRENTLY IF EXISTS public.${name}`,
    `CREATE INDEX CONCURRENTLY ${name} ON ${on}`,
    VACUUM_OFTEN,
    'RESET statement_timeout; RESET lock_timeout',
  ]
  const done = Promise.all(statements.map((text) => client.query(text)))
  await (signal === undefined ? done : raceSignal(done, signal))
}
