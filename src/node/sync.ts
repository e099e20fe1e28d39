import type { Config } from '../config/config.ts'
import type { PoolView } from '../core/consensus/statement-pool.ts'
import type { TableWriter } from '../core/table-writer.ts'
import { type TimeBudgetOptions, TimeBudget } from '../core/gossip/signature-verifier.ts'
import { withChildLogger } from '../lib/components.ts'
import { watchDatabaseCopies } from '../p2p/sync/database-copies.ts'
import { HistorySync } from '../p2p/sync/history-sync.ts'
import { PeerSync } from '../p2p/sync/peer-sync.ts'
import { createSyncServer } from '../p2p/sync/sync-server.ts'
import type { RequestStreams } from '../p2p/sync/request-streams.ts'
import type { Inbox } from '../core/gossip/inbox.ts'
import { formatSignerLabel } from '../protocol/network.ts'
import type { NetworkContext, TableBackend } from './components.ts'
import type { JoinedNetwork } from './peers.ts'

/** Time for verifying history while the node does its other work. */
const HISTORY_TIME: TimeBudgetOptions = { burstMs: 500, share: 0.5 }

interface SyncParts {
  readonly network: Pick<JoinedNetwork, 'directory' | 'scores' | 'incompatiblePeers'>
  readonly streams: RequestStreams
  readonly pool: PoolView
  readonly writer: Pick<TableWriter, 'write' | 'server'>
  readonly table: Pick<TableBackend, 'name' | 'history'>
  /** Of price messages. */
  readonly inbox: Pick<Inbox, 'receive'>
}

/** Serves the requests of peers from now on. @returns what sends requests to them, once it is started */
export function createSync(
  context: Omit<NetworkContext, 'curve' | 'shutdown'>,
  { network: { directory, scores, incompatiblePeers }, streams, pool, writer, table, inbox }: SyncParts,
  options: Pick<Config, 'syncIntervalMs' | 'historyMs'>,
): PeerSync {
  const { constants } = context
  const common = { ...withChildLogger(context, 'sync'), table: writer, pending: pool }
  // In an open network anybody could make up a history.
  const historyMs = constants.signers.open ? 0 : options.historyMs
  const history = historyMs === 0 ? undefined : table.history
  if (constants.signers.open && Number.isFinite(options.historyMs) && options.historyMs > 0) {
    common.logger.info('GP_HISTORY has no effect: an open network has no history to synchronise')
  }
  const blame: typeof scores.penalize = (peerId, fault) => {
    incompatiblePeers.recordProblem(peerId, { source: 'sync', code: fault.code })
    scores.penalize(peerId, fault)
  }
  const signersOf = (peerId: string): readonly string[] => directory.getSigners(peerId)
  streams.serve(createSyncServer({ ...common, history, getSigners: signersOf, scores, penalize: blame }, historyMs))

  const nameOf = (peerId: string): string => {
    const [signer] = directory.getSigners(peerId)
    return signer === undefined ? `peer ${peerId}` : formatSignerLabel(constants, signer)
  }
  const budget = new TimeBudget(common, HISTORY_TIME)
  return new PeerSync(
    {
      ...common,
      streams,
      penalize: blame,
      receive: (data, peerId) => inbox.receive(data, peerId),
      history: history && new HistorySync({ ...common, history, budget }, historyMs),
      onServer: watchDatabaseCopies({ ...common, database: table.name, formatPeer: nameOf }),
      isBanned: (peerId) => scores.isBanned(peerId),
    },
    { intervalMs: options.syncIntervalMs },
  )
}
