import type { ClockMonitor } from '../core/consensus/clock-offset.ts'
import type { EngineEvent } from '../core/consensus/engine.ts'
import { NoticeSigner } from '../core/consensus/notice-signer.ts'
import type { PoolView } from '../core/consensus/statement-pool.ts'
import type { NodeEvents } from '../core/events.ts'
import type { TypedDataSigner } from '../keys/typed-data-signer.ts'
import { forPart } from '../lib/components.ts'
import { createReporter } from '../p2p/notices/own-report.ts'
import { createRefusalValidator } from '../p2p/notices/refusal-validator.ts'
import { Refuser } from '../p2p/notices/refuser.ts'
import { StatusPublisher } from '../p2p/notices/status-publisher.ts'
import { StatusReceiver } from '../p2p/notices/status-receiver.ts'
import type { Hex } from '../protocol/hex.ts'
import type { SignedRefusal } from '../protocol/refusal.ts'
import type { NodeReport, NodeStatus } from '../protocol/status.ts'
import { AGENT_VERSION } from '../version.ts'
import type { NetworkContext, TableBackend } from './components.ts'
import { createHistoryRoot } from './history-root.ts'
import type { JoinedNetwork } from './peers.ts'

export interface NoticeBackends {
  readonly key: TypedDataSigner
  readonly table: TableBackend
  readonly network: JoinedNetwork
  /** Identifies this process among all that ever sign with its key: 0x and 32 random hexadecimal digits. */
  readonly instance: Hex
}

interface NoticeOptions {
  readonly pool: PoolView
  readonly events: NodeEvents
  /** Passes an event to the engine. */
  readonly handle: (event: EngineEvent) => void
  /** Rows that wait for the table. */
  readonly pendingRows: () => number
  /** Called with every status that another process has signed with the key of this node. */
  readonly onSharedKey: (status: NodeStatus) => void
  /** How far back history goes, milliseconds. */
  readonly historyMs: number
}

export interface Notices {
  /** Compares the clock of this machine with those of others. */
  readonly clockMonitor: ClockMonitor
  readonly refuser: Refuser
  /** What this node reports in its statuses. */
  readonly report: () => NodeReport
  start(): void
  /** Adds its parts to the shutdown, where the order of all is decided. */
  addToShutdown(): void
}

/** Creates what sends the statuses and refusals of this node, and what validates those of others. */
export function createNotices(context: NetworkContext, backends: NoticeBackends, options: NoticeOptions): Notices {
  const gossip = forPart(context, 'gossip')
  const { constants, shutdown } = context
  const { key, table, network, instance } = backends
  const { pool, events, handle, onSharedKey } = options
  const { peers, directory, scores, topics, createInbox } = network
  const noticeSigner = new NoticeSigner(key)

  const receiver = new StatusReceiver({ ...context, directory, own: { signer: key.address, instance, onSharedKey } })
  receiver.events.subscribe((status) => events.emit(status))
  const { clockMonitor } = receiver
  const report = createReporter({
    ...context,
    ...options,
    own: key.address,
    connectedPeers: () => peers.connectedPeers(),
    scores,
    clockOffsetMs: () => clockMonitor.othersAheadMs(),
    history: table.history,
    historyRoot: createHistoryRoot({ ...forPart(context, 'sync'), history: table.history }, { ...options, constants }),
  })
  const statuses = new StatusPublisher(
    { ...gossip, topic: topics.status, noticeSigner, intervalMs: () => directory.intervalMs(), report },
    { peerId: peers.peerId, instance, constants, agent: AGENT_VERSION },
  )

  const refuser = new Refuser({ ...gossip, topic: topics.refusals, noticeSigner, pool, handle }, constants)
  const deliver = (received: readonly SignedRefusal[]): void => {
    for (const refusal of received) handle({ kind: 'refused', refusal })
  }
  const refusalValidator = createRefusalValidator({ ...context, pool, deliver }, constants)

  const inboxes = [createInbox('status', receiver), createInbox('refusals', refusalValidator)]
  return {
    clockMonitor,
    refuser,
    report,
    start() {
      for (const inbox of inboxes) inbox.start()
      statuses.start()
    },
    addToShutdown() {
      shutdown.add('publisher of refusals', () => refuser.stop())
      shutdown.add('publisher of statuses', () => statuses.stop())
      shutdown.add('topics of statuses and refusals', () => inboxes.forEach((inbox) => inbox.stop()))
    },
  }
}
