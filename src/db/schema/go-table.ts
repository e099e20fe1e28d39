import type { Client } from 'pg'
import type { Logger } from '../../lib/logger.ts'
import { describeDatabase } from '../connection/database-target.ts'
import { warnOnce } from '../connection/warn-once.ts'

/** Returns a row if the Go program's table exists without the trigger from sql/rate.sql. The column rules out other tables of that name. */
const FIND_IDLE_GO_TABLE = `
SELECT FROM pg_class
JOIN pg_attribute ON attrelid = oid AND attname = 'lastsigned_time'
WHERE oid = to_regclass('public.rate') AND relkind = 'r'
  AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = to_regclass('public.prices') AND tgname = 'copy_price_to_rate')`

/** Warns if the database comes from the Go program, whose readers would otherwise get old prices without noticing. */
export async function warnAboutGoTable(logger: Logger, client: Client, url: string): Promise<void> {
  const { rows } = await client.query(FIND_IDLE_GO_TABLE)
  if (rows.length === 0) return
  warnOnce(
    logger,
    `the Go program's table rate in ${describeDatabase(url)} gets no new rows, because nodes write to the table prices. To keep ` +
      'it up to date, run sql/rate.sql (see docs/migrate-from-go.md). If nothing reads it anymore, rename it',
  )
}
