// Explains why the embedded Postgres has exited during its start.

import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { CORRUPT_POSTGRES_SECTION } from '../../lib/manual-links.ts'
import { EmbeddedPostgresError } from './binaries.ts'
import { type ServerPaths, hasData } from './data-directory.ts'

/** How many characters from the end of the server's log are included in an error. */
const MAX_LOG_TAIL_LENGTH = 2_000
/** What Postgres logs if its files are missing or don't fit together. */
const CORRUPT_DATA_MESSAGE =
  /PANIC:|invalid checkpoint|could not locate|incorrect checksum|invalid page|(?:FATAL|postgres):.*No such file|could not find the database system/
/** A full disk also causes a panic, but the data is intact. */
const DISK_FULL_MESSAGE = /No space left|Disk quota/
const MISSING_SETTINGS_MESSAGE = /could not access the server configuration file.*No such file/

/** @param logOffset - the size of the log before this attempt, so that output from earlier runs is left out */
export async function createStartFailedError(paths: ServerPaths, logOffset: number): Promise<EmbeddedPostgresError> {
  const output = await text(createReadStream(paths.log, { start: logOffset }))
  const logTail = output.slice(-MAX_LOG_TAIL_LENGTH).trimEnd()
  const failure = `Postgres failed to start in ${paths.data}. The last lines of ${paths.log} are:\n${logTail}`
  const advice = getAdvice(paths, logTail)
  return new EmbeddedPostgresError('start-failed', advice === undefined ? failure : `${failure}\n${advice}`)
}

function getAdvice(paths: ServerPaths, logTail: string): string | undefined {
  if (MISSING_SETTINGS_MESSAGE.test(logTail) && hasData(paths)) {
    return (
      `${join(paths.data, 'postgresql.conf')} contains only settings, and the node supplies those that it needs. ` +
      'Copy the file from a backup, or create it as an empty file, and start again.'
    )
  }
  if (CORRUPT_DATA_MESSAGE.test(logTail) && !DISK_FULL_MESSAGE.test(logTail)) {
    return (
      `Its files seem to be corrupt, which happens if they are copied while it is running. Keep ${paths.directory}, ` +
      `and follow ${CORRUPT_POSTGRES_SECTION}.`
    )
  }
  return undefined
}
