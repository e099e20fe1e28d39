// CREATE INDEX CONCURRENTLY waits for every transaction that holds an older snapshot, whichever table it has read. The snapshot of a query
// with parameters lasts until the transaction's next query, so a reader that never commits can hold up a build forever.

import { sleepUnlessAborted } from '../../lib/backoff.ts'
import { systemClock } from '../../lib/clock.ts'
import type { Logger } from '../../lib/logger.ts'
import { connectDatabase } from './connection.ts'
import { disableLoadBalancing } from './load-balancing.ts'
import { CONNECTION_DESCRIPTION } from './lock-holder.ts'

const CHECK_INTERVAL_MS = 3_000

const FIND_BLOCKER = `
SELECT ${CONNECTION_DESCRIPTION} AS blocker
FROM pg_stat_activity
WHERE pid IN (
  SELECT unnest(pg_blocking_pids(pid)) FROM pg_stat_activity
  WHERE datname = current_database() AND query ~ '^(CREATE|DROP) INDEX CONCURRENTLY (IF EXISTS public.)?prices_'
)
ORDER BY xact_start, pid
LIMIT 1`

/**
 * Resolves with a description of the connection that holds up an index build, once two checks in a row have found the same one.
 * Resolves with undefined when the signal aborts.
 */
export async function waitForBlockedBuild(
  logger: Logger,
  url: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  let previousBlocker: string | undefined
  while (await sleepUnlessAborted(systemClock, CHECK_INTERVAL_MS, signal)) {
    const blocker = await findBlocker(logger, url, signal)
    if (blocker !== undefined && blocker === previousBlocker) return blocker
    previousBlocker = blocker
  }
  return undefined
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
