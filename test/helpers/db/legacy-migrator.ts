import { MIGRATIONS_DIRECTORY } from '../../../src/db/schema/installation.ts'
import { MIGRATION_FILE } from '../../../src/db/schema/migration-status.ts'

/** The options with which node-pg-migrate, the migrator of releases up to 0.4, reads our migrations and no other files. */
export const OUR_MIGRATIONS = { dir: MIGRATIONS_DIRECTORY, ignorePattern: `(?!${MIGRATION_FILE.source}).*` }

/** Some migrations before 0033 need the column that it drops. Run this before you apply them again. */
export const UNDO_DROPPED_COLUMN =
  'ALTER TABLE signer_quiet_periods ADD COLUMN IF NOT EXISTS since_time timestamptz NOT NULL DEFAULT now()'
