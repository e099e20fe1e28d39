import { raceSignal } from '../../lib/async.ts'
import type { Logger } from '../../lib/logger.ts'
import { connectDatabase } from '../connection/connection.ts'
import { toUnavailableError } from '../connection/database-errors.ts'
import { describeDatabase } from '../connection/database-target.ts'

/** Every query plan is fast on a smaller table, and autovacuum analyzes a new table long before it is this large. */
const MIN_TABLE_BYTES = 1_000_000

/** Returns a row if `prices` needs statistics and has none. Row-level security would hide them from `pg_stats`. */
const FIND_MISSING_STATISTICS = `
SELECT pg_has_role(relowner, 'USAGE') AS "isOwner", relowner::regrole::text AS owner
FROM pg_class
WHERE oid = to_regclass('public.prices')
  AND pg_relation_size(oid) >= ${MIN_TABLE_BYTES}
  AND EXISTS (SELECT FROM public.prices)
  AND NOT row_security_active(oid)
  AND NOT EXISTS (SELECT FROM pg_stats WHERE schemaname = 'public' AND tablename = 'prices')`

/** Waiting for the lock could deadlock with an index build. Whoever holds it, another node or autovacuum, will analyze the table. */
const ANALYZE_PRICES = 'ANALYZE (SKIP_LOCKED) public.prices'

/**
 * Analyzes `prices` if it has no planner statistics, or warns if the role isn't allowed to. `pg_upgrade` and restores can leave a table
 * without statistics, and queries then pick the wrong index and time out.
 *
 * @throws {TableUnavailableError}
 */
export async function collectMissingStatistics(
  { logger }: { readonly logger: Logger },
  { url, signal }: { readonly url: string; readonly signal: AbortSignal },
): Promise<void> {
  try {
    await using client = await connectDatabase({ logger }, url, { signal })
    const { rows } = await raceSignal(
      client.query<{ isOwner: boolean; owner: string }>(FIND_MISSING_STATISTICS),
      signal,
    )
    const [table] = rows
    if (table === undefined) return

    const problem = `the table prices in ${describeDatabase(url)} has no statistics`
    if (!table.isOwner) {
      logger.warn(`${problem}, so some queries will be slow: run ANALYZE in that database as the role ${table.owner}`)
      return
    }
    logger.info(`${problem}: running ANALYZE`)
    await raceSignal(client.query(ANALYZE_PRICES), signal)
  } catch (error) {
    signal.throwIfAborted()
    throw toUnavailableError(error, url)
  }
}
