// The procedures of the manual that several messages refer to. A message links a procedure instead of repeating its steps.

export const STOLEN_KEY_SECTION = '"Someone with a stolen signing key" in docs/security.md'
export const UNLISTED_KEY_SECTION = '"If a key is unlisted" in docs/setting-changes.md'
export const RAISED_QUORUM_SECTION = '"If the old quorum was unusual" in docs/setting-changes.md'
export const MISSING_CHANGES_SECTION = '"If signed changes are missing" in docs/backup-details.md'
export const CLONED_NODE_SECTION = '"If a node was cloned" in docs/data-directory.md'
export const CORRUPT_POSTGRES_SECTION = '"If the embedded Postgres is corrupt" in docs/data-directory.md'
export const INVALID_ROWS_SECTION = '"Delete invalid rows" in docs/audit-database.md'
export const REUSED_NAME_SECTION = '"If a network name was reused" in docs/audit-database.md'

/** Add this sentence wherever a network with members reports genuine signatures as invalid. */
export const REUSED_NAME_ADVICE = `The prices may belong to an earlier network with the same name: before you delete any, see ${REUSED_NAME_SECTION}`

/** Add this sentence to every message that suggests a value for GP_SIGNERS. */
export const WHERE_TO_EDIT = 'With npm start, Compose or Helm, see "Where to edit the list" in docs/setting-changes.md'

/** The advice for rows that are missing from a database. */
export const MERGE_A_BACKUP = 'run gossip-price merge with a backup (see "Merge a backup" in docs/database-backups.md)'

/** The advice for tables that `gossip-price backup` doesn't save. */
export const USE_PG_DUMP = 'see "Dump the database" in docs/database-backups.md'
