import type { Client } from 'pg'
import type { Logger } from '../../lib/logger.ts'
import { escapeUnprintable } from '../../lib/text.ts'
import { describeDatabase } from '../connection/database-target.ts'
import { warnOnce } from '../connection/warn-once.ts'

const FIND_REPLICA_SETTING = `
SELECT source, quote_ident(session_user) AS role, quote_ident(current_database()) AS database
FROM pg_settings
WHERE name = 'session_replication_role' AND setting = 'replica'`

interface ReplicaSetting {
  /** Where the value comes from, as in `pg_settings`. */
  readonly source: string
  readonly role: string
  readonly database: string
}

/**
 * Warns if `session_replication_role` turns off our triggers. Guides to data migrations set it for a role or a whole server. Only a
 * superuser could override it in our transactions.
 */
export async function warnAboutReplicaRole(logger: Logger, client: Client, url: string): Promise<void> {
  const { rows } = await client.query<ReplicaSetting>(FIND_REPLICA_SETTING)
  const [setting] = rows
  if (setting === undefined) return
  warnOnce(
    logger,
    `session_replication_role is replica in ${describeDatabase(url)}, so no trigger runs: the views show disputed rows, and ` +
      `nothing is notified. ${escapeUnprintable(describeRemedy(setting))}. Then restart the nodes, whose connections keep the ` +
      'setting, and run `gossip-price verify`. If it reports rows, see "Delete invalid rows" in docs/audit-database.md',
  )
}

function describeRemedy({ source, role, database }: ReplicaSetting): string {
  switch (source) {
    case 'database':
      return describeReset(`DATABASE ${database}`)
    case 'user':
      return describeReset(`ROLE ${role}`)
    case 'database user':
      return describeReset(`ROLE ${role} IN DATABASE ${database}`)
    case 'global':
      return describeReset('ROLE ALL')
    case 'client':
      return 'Remove it from the options in GP_DATABASEURL or PGOPTIONS'
    case 'session':
      return 'Another client of a connection pooler has probably set it in a shared session, so restart the pooler'
    default:
      return `${describeReset('SYSTEM')}, or remove it from the server's configuration, and reload or restart the server`
  }
}

function describeReset(target: string): string {
  return `As an administrator, run \`ALTER ${target} RESET session_replication_role\``
}
