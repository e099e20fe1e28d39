import type { Components } from '../../lib/components.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { Hex } from '../../protocol/hex.ts'
import type { DatabaseIdentity } from './history-session.ts'

/** During a failover, some nodes briefly keep reporting the former server. A difference is logged only if it lasts this long. */
export const FAILOVER_GRACE_MS = 120_000
const MAX_TRACKED_SERVER_PAIRS = 256
/** A server id starts with `0x` and 16 hexadecimal digits that identify the database. All copies of the database share them. */
const DATABASE_ID_LENGTH = 18

interface DatabaseCopiesComponents extends Pick<Components, 'clock' | 'logger'> {
  /** Identifies the server that this node writes to. */
  readonly table: DatabaseIdentity
  /** A description of this node's database, for the log. */
  readonly database: string
  readonly isSignerPeer: (peerId: string) => boolean
  /** Describes a peer for the log. */
  readonly formatPeer: (peerId: string) => string
}

/**
 * Detects a split brain, in which a peer writes to a different copy of this node's database. That can happen after a failover, when
 * the former primary accepts writes again and some nodes' connection strings still lead to it.
 *
 * Any peer learns this node's server id from its requests, and could make up a similar one. So only the peers of signers count.
 *
 * @returns a function to call whenever a peer reports the id of its database server. It returns whether that is a different copy
 */
export function watchDatabaseCopies(
  components: DatabaseCopiesComponents,
): (peerId: string, peerServer: Hex | undefined) => boolean {
  const { clock, logger, table, database, isSignerPeer, formatPeer } = components
  /** When each combination of local and peer server was first seen, on the monotonic clock, or 'reported' once it has been logged. */
  const firstSeenMs = new RecentMap<string, number | 'reported'>({ limit: MAX_TRACKED_SERVER_PAIRS })

  return (peerId, peerServer) => {
    const localServer = table.server
    if (localServer === undefined || peerServer === undefined || localServer === peerServer) return false
    const isSameDatabase = localServer.slice(0, DATABASE_ID_LENGTH) === peerServer.slice(0, DATABASE_ID_LENGTH)
    if (!isSameDatabase || !isSignerPeer(peerId)) return false

    const key = `${localServer} ${peerServer}`
    const { monoMs } = clock.now()
    const sinceMs = firstSeenMs.get(key)
    if (sinceMs === undefined) {
      firstSeenMs.set(key, monoMs)
      return true
    }
    if (sinceMs === 'reported' || monoMs - sinceMs < FAILOVER_GRACE_MS) return true

    firstSeenMs.set(key, 'reported')
    logger.error(
      `this node writes to ${database}, but ${formatPeer(peerId)} reports that it writes to a different copy of this database. ` +
        'This happens when a former primary server returns after a failover. Check whether two of your servers accept writes. ' +
        'If so, correct the GP_DATABASEURL that points to the former primary, and back that server up before you make it a standby',
    )
    return true
  }
}
