import type { PoolView } from '../core/consensus/statement-pool.ts'
import type { TableWriter } from '../core/table-writer.ts'
import { type BudgetShare, type SignatureVerifier, TimeBudget } from '../core/gossip/signature-verifier.ts'
import { forPart } from '../lib/components.ts'
import { watchDatabaseCopies } from '../p2p/sync/database-copies.ts'
import { HistorySync } from '../p2p/sync/history-sync.ts'
import { PeerSync } from '../p2p/sync/peer-sync.ts'
import { SyncServer } from '../p2p/sync/server.ts'
import type { RequestStreams } from '../p2p/sync/request-streams.ts'
import type { ValidationResult } from '../core/gossip/validation-result.ts'
import { type ConstantsByRound, signerText } from '../protocol/network.ts'
import type { NodeComponents, TableBackend } from './components.ts'
import type { JoinedNetwork } from './peers.ts'

/** Time for verifying history while the node does its other work. */
const HISTORY_TIME: BudgetShare = { burstMs: 500, share: 0.5 }

export interface SyncOptions {
  /** How often a random peer is asked, milliseconds. */
  readonly syncIntervalMs: number
  /** How far back history is synchronised, milliseconds: 0 is none, Infinity all. */
  readonly historyMs: number
}

interface SyncDependencies {
  readonly network: Pick<JoinedNetwork, 'directory' | 'scores' | 'incompatiblePeers'>
  readonly streams: RequestStreams
  readonly pool: PoolView
  readonly table: Pick<TableWriter, 'write' | 'server'>
  readonly backend: Pick<TableBackend, 'name' | 'history'>
  readonly verifier: SignatureVerifier
  /** Validates a price message. */
  readonly receive: (data: Uint8Array, peerId: string) => Promise<ValidationResult>
  readonly constants: ConstantsByRound
  readonly options: SyncOptions
}

/** Serves the requests of peers from now on. @returns what sends requests to them, once it is started */
export function createSync(components: NodeComponents, parts: SyncDependencies): PeerSync {
  const { network, streams, pool, table, verifier, constants, options } = parts
  const { directory, scores, incompatiblePeers } = network
  const common = { ...forPart(components, 'sync'), constants, table, pending: pool }
  // In an open network anybody could make up a history.
  const historyMs = constants.signers.open ? 0 : options.historyMs
  const history = historyMs === 0 ? undefined : parts.backend.history
  if (constants.signers.open && Number.isFinite(options.historyMs) && options.historyMs > 0) {
    common.logger.info('GP_HISTORY has no effect: an open network has no history to synchronise')
  }
  const blame: typeof scores.penalize = (peerId, fault) => {
    incompatiblePeers.faulty(peerId, { source: 'sync', code: fault.code })
    scores.penalize(peerId, fault)
  }
  const signersOf = (peerId: string): readonly string[] => directory.signersOf(peerId)
  const server = new SyncServer({ ...common, history, signersOf, scores, blame }, historyMs)
  streams.serve((request, peerId) => server.respond(request, peerId))

  const nameOf = (peerId: string): string => {
    const [signer] = directory.signersOf(peerId)
    return signer === undefined ? `peer ${peerId}` : signerText(constants, signer)
  }
  const budget = new TimeBudget(common, HISTORY_TIME)
  return new PeerSync(
    {
      ...common,
      streams,
      blame,
      receive: parts.receive,
      history: history && new HistorySync({ ...common, history, verifier, budget }, historyMs),
      onServer: watchDatabaseCopies({ ...common, database: parts.backend.name, nameOf }),
      isBanned: (peerId) => scores.isBanned(peerId),
    },
    { intervalMs: options.syncIntervalMs },
  )
}
