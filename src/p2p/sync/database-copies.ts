import type { Components } from '../../lib/components.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { Hex } from '../../protocol/hex.ts'
import type { DatabaseIdentity } from './history-session.ts'

/** During a failover, some nodes still name the former server, milliseconds. */
export const FAILOVER_GRACE_MS = 120_000
/** Pairs of servers that are remembered. */
const SERVERS_LIMIT = 256
/** Copies of a database have this part of the name in common: 0x and 16 hexadecimal digits. */
const DATABASE_NAME_LENGTH = 18

interface DatabaseCopiesComponents extends Pick<Components, 'clock' | 'logger'> {
  /** The server that this node writes to; undefined while it does not answer. */
  readonly table: DatabaseIdentity
  /** The database of this node, for people. */
  readonly database: string
  /** The signer of a peer, for people. */
  readonly formatPeer: (peerId: string) => string
}

/**
 * Reports peers that write to another copy of this node's database. After a failover, a former primary server can accept
 * writes again, and the nodes whose connection string leads there use it.
 *
 * @returns takes the server that a peer names now
 */
export function watchDatabaseCopies({
  clock,
  logger,
  table,
  database,
  formatPeer: nameOf,
}: DatabaseCopiesComponents): (peerId: string, theirs: Hex | undefined) => void {
  /** Since when two servers are in use, on the monotonic clock; undefined once that was reported. */
  const since = new RecentMap<string, number | undefined>({ limit: SERVERS_LIMIT })
  return (peerId, theirs) => {
    const own = table.server
    if (own === undefined || theirs === undefined || own === theirs) return
    if (own.slice(0, DATABASE_NAME_LENGTH) !== theirs.slice(0, DATABASE_NAME_LENGTH)) return
    const servers = `${own} ${theirs}`
    const { monoMs } = clock.now()
    if (!since.has(servers)) since.set(servers, monoMs)
    const sinceMs = since.get(servers)
    if (sinceMs === undefined || monoMs - sinceMs < FAILOVER_GRACE_MS) return
    since.set(servers, undefined)
    logger.error(
      `this node writes to ${database}, and the node of ${nameOf(peerId)} to another copy of this database, as when a former ` +
        'primary server returns after a failover. Stop the former one, let it follow as a standby, and correct the ' +
        'GP_DATABASEURL that leads there',
    )
  }
}
