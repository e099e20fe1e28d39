// CREATE INDEX CONCURRENTLY waits for every transaction that holds an older snapshot, whichever table it has read. The snapshot of a query
// with parameters lasts until the transaction's next query, so a reader that never commits can hold up a build forever.

import { sleepUnlessAborted } from '../../lib/backoff.ts'
import { systemClock } from '../../lib/clock.ts'
import type { Logger } from '../../lib/logger.ts'
import { connectDatabase } from '../connection/connection.ts'
import { disableLoadBalancing } from '../connection/load-balancing.ts'
import { CONNECTION_DESCRIPTION, selectQueueHeads } from '../connection/lock-holder.ts'

const CHECK_INTERVAL_MS = 3_000

/** The queries of other roles are hidden, but the progress view lists their builds too. */
const LIST_WAITING_BUILDS = `
SELECT pid
FROM pg_stat_activity
JOIN pg_locks USING (pid)
WHERE datname = current_database() AND waitstart < clock_timestamp() - interval '${CHECK_INTERVAL_MS} ms'
  AND (
    query ~ '^(CREATE|CREATE UNIQUE|DROP) INDEX CONCURRENTLY (IF EXISTS )?(public.)?prices_'
    OR pid IN (SELECT pid FROM pg_stat_progress_create_index)
  )`

const FIND_BLOCKER = `
SELECT ${CONNECTION_DESCRIPTION} AS blocker
FROM (${selectQueueHeads(LIST_WAITING_BUILDS)}) AS heads
JOIN pg_stat_activity USING (pid)
WHERE pid <> start_pid
ORDER BY xact_start, pid
LIMIT 1`

interface BuildWatch extends AsyncDisposable {
  /** Describes the connection that has most recently held up a build for several seconds. */
  readonly getBlocker: () => string | undefined
}

/** Watches the index builds of all processes. Once a build has given up, Postgres no longer knows what it was waiting for. */
export function watchBuilds(logger: Logger, url: string): BuildWatch {
  const stopping = new AbortController()
  let blocker: string | undefined

  async function watch(): Promise<void> {
    while (await sleepUnlessAborted(systemClock, CHECK_INTERVAL_MS, stopping.signal)) {
      blocker = (await findBlocker(logger, url, stopping.signal)) ?? blocker
    }
  }

  const watching = watch()
  return {
    getBlocker: () => blocker,
    async [Symbol.asyncDispose]() {
      stopping.abort()
      await watching
    },
  }
}

/** This needs its own connection. A query in the transaction that holds the build lock would make the build wait for that transaction. */
async function findBlocker(logger: Logger, url: string, signal: AbortSignal): Promise<string | undefined> {
  try {
    await using client = await connectDatabase({ logger }, url, { signal, queryTimeoutMs: CHECK_INTERVAL_MS })
    const { rows } = await client.query<{ blocker: string }>(disableLoadBalancing(FIND_BLOCKER))
    return rows[0]?.blocker
  } catch (error) {
    // If the database is down, the build reports that.
    if (!signal.aborted) logger.debug('failed to check whether an index build is waiting', { error })
    return undefined
  }
}
