import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { getErrorMessage } from '../../lib/errors.ts'
import type { Logger } from '../../lib/logger.ts'
import { PACKAGE_DIRECTORY } from '../../version.ts'
import { connectDatabase } from '../connection/connection.ts'

/** Any role can change its own settings, and lock them in an open transaction. */
const RESET_SETTINGS = `
  SET lock_timeout = '5s';
  ALTER ROLE prices_guest RESET ALL;
  ALTER ROLE prices_guest IN DATABASE prices RESET ALL;`

/**
 * Gives prices_guest, the read-only login of the Compose cluster, the privileges and settings of prices_reader. It is a separate role
 * because the password of prices_reader is the operator's. A failure is only a warning, so that a guest can't keep the nodes from starting.
 */
export async function grantGuestAccess(logger: Logger, url: string): Promise<void> {
  const readerStatements = await readFile(join(PACKAGE_DIRECTORY, 'sql', 'prices-reader.sql'), 'utf8')
  await using client = await connectDatabase({ logger }, url)
  try {
    await client.query(`${RESET_SETTINGS}\n${readerStatements.replaceAll('prices_reader', 'prices_guest')}`)
  } catch (error) {
    logger.warn(
      `prices_guest may be unable to read the prices: ${getErrorMessage(error)}. Close its sessions, and run: docker compose run --rm migrate`,
    )
  }
}
