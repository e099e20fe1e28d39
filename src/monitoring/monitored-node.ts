import type { ClockMonitor } from '../core/consensus/clock-monitor.ts'
import type { Engine } from '../core/consensus/engine.ts'
import type { Signer } from '../core/consensus/signer.ts'
import type { TableWriter } from '../core/table-writer.ts'
import type { NodeDirectory } from '../p2p/notices/node-directory.ts'
import type { Topic } from '../core/gossip/topics.ts'
import type { NodeReport } from '../protocol/status.ts'
import type { NodeEvents } from '../core/events.ts'
import type { LateSignatures } from './late-signatures.ts'
import type { ReachProblem } from './reachability.ts'

/** What monitoring reads of a gossip node. */
export interface MonitoredNode {
  readonly events: NodeEvents
  readonly engine: Engine
  readonly signer: Signer
  readonly writer: Pick<TableWriter, 'countWaiting' | 'getOldestWaitMs' | 'getOutageMs' | 'getProblem'>
  readonly clockMonitor: Pick<ClockMonitor, 'getProblem' | 'getOthersAheadMs'>
  readonly directory: NodeDirectory
  readonly topics: { readonly prices: Topic; readonly status: Topic; readonly refusals: Topic }
  readonly lateSignatures: Pick<LateSignatures, 'getArrivalTimes'>
  /** What this node reports in its statuses. */
  report(): NodeReport
  /** Why a quorum is out of reach; undefined while enough signers can exchange messages with this node. */
  findReachProblem(): ReachProblem | undefined
  /** A sentence for each connected peer whose messages this node cannot read or rejected. */
  incompatiblePeers(): readonly string[]
  /** When the newest price was observed, on the monotonic clock; undefined when there is none. */
  lastPriceAtMs(): number | undefined
}
