import { MIGRATIONS_DIRECTORY } from '../../../src/db/schema/installation.ts'
import { MIGRATION_FILE } from '../../../src/db/schema/migration-status.ts'

/** The options with which node-pg-migrate, the migrator of releases up to 0.4, reads our migrations and no other files. */
export const OUR_MIGRATIONS = { dir: MIGRATIONS_DIRECTORY, ignorePattern: `(?!${MIGRATION_FILE.source}).*` }
