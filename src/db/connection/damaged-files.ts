// Recognizes the errors with which a running Postgres reports a damaged table or index.

import { CORRUPT_POSTGRES_SECTION } from '../../lib/manual-links.ts'
import { SQL_STATE } from './sql-state.ts'

/** The directories in which Postgres stores tables and indexes. The quotes around a path depend on the server's language. */
const STORAGE_PATH = /\b(?:base|global|pg_tblspc)\/\d/

export const DAMAGED_FILES_ADVICE =
  'Check its disk, and keep your earlier backups. REINDEX repairs an index, but a table needs a backup. For the embedded ' +
  `Postgres, follow ${CORRUPT_POSTGRES_SECTION}.`

/** @param reason - the server's message */
export function isDamagedFileError(sqlState: string, reason: string): boolean {
  // An extension's missing library has this code too.
  if (sqlState === SQL_STATE.undefinedFile) return STORAGE_PATH.test(reason)
  return sqlState === SQL_STATE.dataCorrupted || sqlState === SQL_STATE.indexCorrupted
}
