import type { Logger } from '../../lib/logger.ts'
import { connectDatabase } from './connection.ts'
import type { ReadOnlyCause } from './database-errors.ts'

const TIMEOUT_MS = 3_000

const FIND_READ_ONLY_CAUSE = `
SELECT CASE
  WHEN pg_is_in_recovery() THEN 'standby'
  WHEN current_setting('default_transaction_read_only') = 'on' THEN 'setting'
END AS cause`

/**
 * Finds out why a server has rejected a write as read-only, because Postgres reports the same error for both causes. Returns undefined
 * if the server accepts writes again, or if this lookup fails.
 */
export async function findReadOnlyCause(
  logger: Logger,
  url: string,
  signal?: AbortSignal,
): Promise<ReadOnlyCause | undefined> {
  try {
    const options = { timeoutMs: TIMEOUT_MS, queryTimeoutMs: TIMEOUT_MS, signal }
    await using client = await connectDatabase({ logger }, url, options)
    const { rows } = await client.query<{ cause: ReadOnlyCause | null }>(FIND_READ_ONLY_CAUSE)
    return rows[0]?.cause ?? undefined
  } catch (error) {
    logger.debug('failed to find out why the database is read-only', { error })
    return undefined
  }
}
