import { Client } from 'pg'
import { until } from '../until.ts'
import type { TestDatabase } from './postgres.ts'

interface OpenTransaction {
  /** Matches a message that names this connection. */
  readonly pattern: RegExp
  /** Fails if somebody has closed the connection. */
  readonly commit: () => Promise<unknown>
}

/** Runs a statement in a transaction that stays open, and that keeps its snapshot like a psycopg reader or a backup. */
export async function openTransaction(
  database: TestDatabase,
  statement = 'SELECT FROM prices',
): Promise<OpenTransaction> {
  const client = new Client(database.url)
  await client.connect()
  database.defer(() => client.end())
  await client.query(`BEGIN ISOLATION LEVEL REPEATABLE READ; ${statement}`)
  const { rows } = await client.query<{ pid: number }>('SELECT pg_backend_pid() AS pid')
  return { pattern: new RegExp(`connection ${rows[0]?.pid} \\(`), commit: () => client.query('COMMIT') }
}

/** Waits until a statement that contains `text` is waiting for a lock, and returns the pid of its connection. */
export function waitUntilQueued(database: TestDatabase, text: string): Promise<number> {
  const select = `SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock' AND strpos(query, $1) > 0`
  return until(async () => (await database.query<{ pid: number }>(select, [text]))[0]?.pid, `${text} waits for a lock`)
}

/** Starts an index build without a lock timeout and disconnects, as an administrator's `psql` might. Returns the reader that holds it up. */
export async function leaveWaitingBuild(database: TestDatabase): Promise<OpenTransaction> {
  await database.query('DROP INDEX IF EXISTS prices_of_pair')
  const reader = await openTransaction(database)
  const builder = new Client(database.url)
  await builder.connect()
  const building = builder.query(
    'CREATE INDEX CONCURRENTLY prices_of_pair ON public.prices (network, pair, observed_time)',
  )
  await waitUntilQueued(database, 'CREATE INDEX')
  await Promise.allSettled([building, builder.end()])
  return reader
}
