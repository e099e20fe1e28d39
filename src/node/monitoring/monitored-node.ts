import type { ClockMonitor } from '../../core/consensus/clock-monitor.ts'
import type { Engine } from '../../core/consensus/engine.ts'
import type { Signer } from '../../core/consensus/signer.ts'
import type { NodeEvents } from '../../core/events.ts'
import type { Topic } from '../../core/gossip/topics.ts'
import type { TableWriter } from '../../core/write/table-writer.ts'
import type { NodeDirectory } from '../../p2p/notices/node-directory.ts'
import type { Round } from '../../protocol/statement.ts'
import type { NodeReport } from '../../protocol/status.ts'
import type { LateSignatures } from './late-signatures.ts'
import type { ReachProblem } from './reachability.ts'

/** The parts of a gossip node that logs, metrics and views read. */
export interface MonitoredNode {
  readonly events: NodeEvents
  readonly engine: Engine
  readonly signer: Signer
  readonly writer: Pick<
    TableWriter,
    'countWaiting' | 'getOldestWaitMs' | 'getOutageMs' | 'getProblem' | 'describeHold' | 'hasStarted'
  >
  readonly clockMonitor: Pick<ClockMonitor, 'getProblem' | 'getOthersAheadMs'>
  readonly directory: NodeDirectory
  readonly topics: { readonly prices: Topic; readonly status: Topic; readonly refusals: Topic }
  readonly lateSignatures: Pick<LateSignatures, 'getArrivalTimes'>
  /** Returns the diagnostic information that this node includes in its status messages. */
  report(): NodeReport
  /** Explains why this node can't exchange messages with enough signers for a quorum. Returns undefined if it can. */
  findReachProblem(): ReachProblem | undefined
  /** Explains that rounds can't become final because too many signers are reached only through other nodes, if that is so. */
  describeIndirectSigners(): string | undefined
  /** Whether enough signers for a quorum have shown themselves since startup, even without a status. True in an open network. */
  hasEarlyQuorum(): boolean
  /** Returns one sentence for each connected peer whose messages this node rejects or can't read. */
  incompatiblePeers(): readonly string[]
  /** Explains why rounds aren't becoming final. Returns undefined if they are. */
  getFinalityProblem(): string | undefined
  /** Returns the database's cursor, or undefined if it is unknown. */
  getFirstOpenRound(): Round | undefined
  /** Returns when the latest local price was observed, on the monotonic clock. */
  lastPriceAtMs(): number | undefined
  /** Whether the database has responded since this node started. */
  hasReachedDatabase(): boolean
  /** Whether this node has signed a proposal in the round in which it started, or in a later one. */
  hasProposed(): boolean
}
