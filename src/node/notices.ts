import type { ClockMonitor } from '../core/consensus/clock-offset.ts'
import type { EngineEvent } from '../core/consensus/engine.ts'
import { NoticeSigner } from '../core/consensus/notice-signer.ts'
import type { PoolView } from '../core/consensus/statement-pool.ts'
import type { NodeEvents } from '../core/events.ts'
import type { SignatureVerifier } from '../core/gossip/signature-verifier.ts'
import { forPart } from '../lib/components.ts'
import { createReporter } from '../p2p/notices/own-report.ts'
import { RefusalValidator } from '../p2p/notices/refusal-validator.ts'
import { Refuser } from '../p2p/notices/refuser.ts'
import { StatusPublisher } from '../p2p/notices/status-publisher.ts'
import { StatusReceiver } from '../p2p/notices/status-receiver.ts'
import type { ConstantsByRound } from '../protocol/network.ts'
import type { SignedRefusal } from '../protocol/refusal.ts'
import type { NodeReport, NodeStatus } from '../protocol/status.ts'
import { AGENT_VERSION } from '../version.ts'
import type { NodeBackends, NodeComponents } from './components.ts'
import { createHistoryRoot } from './history-root.ts'
import type { JoinedNetwork } from './peers.ts'
import type { Shutdown } from './shutdown.ts'

interface NoticeOptions {
  readonly constants: ConstantsByRound
  readonly network: JoinedNetwork
  readonly pool: PoolView
  readonly verifier: SignatureVerifier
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
  stopWith(shutdown: Shutdown): void
}

/** Creates what sends the statuses and refusals of this node, and what validates those of others. */
export function createNotices(components: NodeComponents, backends: NodeBackends, options: NoticeOptions): Notices {
  const gossip = forPart(components, 'gossip')
  const { clock } = components
  const { constants, network, pool, verifier, events, handle, pendingRows, onSharedKey, historyMs } = options
  const { peers, directory, scores, topics, createInbox } = network
  const { instance } = backends
  const { history } = backends.table
  const own = backends.key.address
  const noticeSigner = new NoticeSigner(backends.key)

  const ownKey = { signer: own, instance, onSharedKey }
  const receiver = new StatusReceiver({ ...components, constants, directory, verifier, own: ownKey })
  receiver.events.subscribe((status) => events.emit(status))
  const { clockMonitor } = receiver
  const report = createReporter({
    events,
    clock,
    own,
    connectedPeers: () => peers.connectedPeers(),
    scores,
    clockOffsetMs: () => clockMonitor.othersAheadMs(),
    pendingRows,
    history,
    historyRoot: createHistoryRoot({ ...forPart(components, 'sync'), history }, { constants, historyMs }),
  })
  const statuses = new StatusPublisher(
    { ...gossip, topic: topics.status, noticeSigner, intervalMs: () => directory.intervalMs(), report },
    { peerId: peers.peerId, instance, constants, agent: AGENT_VERSION },
  )

  const refuser = new Refuser({ ...gossip, topic: topics.refusals, noticeSigner, pool, handle }, constants)
  const deliver = (received: readonly SignedRefusal[]): void => {
    for (const refusal of received) handle({ kind: 'refused', refusal })
  }
  const refusalValidator = new RefusalValidator({ pool, verifier, clock, deliver }, constants)

  const inboxes = [createInbox('status', receiver), createInbox('refusals', refusalValidator)]
  return {
    clockMonitor,
    refuser,
    report,
    start() {
      for (const inbox of inboxes) inbox.start()
      statuses.start()
    },
    stopWith(shutdown) {
      shutdown.add('publisher of refusals', () => refuser.stop())
      shutdown.add('publisher of statuses', () => statuses.stop())
      shutdown.add('topics of statuses and refusals', () => inboxes.forEach((inbox) => inbox.stop()))
    },
  }
}
