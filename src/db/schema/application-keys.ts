import type { Client } from 'pg'
import type { Logger } from '../../lib/logger.ts'
import { escapeUnprintable } from '../../lib/text.ts'
import { describeDatabase } from '../connection/database-target.ts'
import { OUR_TABLES } from '../connection/lock-holder.ts'
import { warnOnce } from '../connection/warn-once.ts'

/** Lists other tables' foreign keys to ours with ON DELETE CASCADE, SET NULL or SET DEFAULT, without their copies on partitions. */
const FIND_CASCADING_KEYS = `
WITH ours AS (SELECT oid FROM pg_class WHERE relnamespace = to_regnamespace('public') AND relname IN ${OUR_TABLES})
SELECT format('%I on %s', conname, conrelid::regclass) AS key, confrelid::regclass::text AS target
FROM pg_constraint
WHERE confrelid IN (TABLE ours) AND conrelid NOT IN (TABLE ours) AND confdeltype IN ('c', 'n', 'd') AND conparentid = 0
ORDER BY key`

/** Warns about each foreign key through which deleting one of our rows would delete or change an application's rows. */
export async function warnAboutCascadingKeys(logger: Logger, client: Client, url: string): Promise<void> {
  const { rows } = await client.query<{ key: string; target: string }>(FIND_CASCADING_KEYS)
  for (const { key, target } of rows) {
    warnOnce(
      logger,
      `the foreign key ${escapeUnprintable(key)} in ${describeDatabase(url)} deletes or changes your application's rows when a row ` +
        `of ${target} is deleted. Unless you want that, drop the key: see "Share the database" in docs/database-administration.md`,
    )
  }
}
