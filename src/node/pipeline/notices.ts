// Creates the components for statuses and refusals, which exist mainly to inform operators.

import type { ClockMonitor } from '../../core/consensus/clock-monitor.ts'
import type { EngineEvent } from '../../core/consensus/engine.ts'
import { NoticeSigner } from '../../core/consensus/notice-signer.ts'
import type { Signer } from '../../core/consensus/signer.ts'
import type { Inbox } from '../../core/gossip/inbox.ts'
import type { TableWriter } from '../../core/write/table-writer.ts'
import { createReporter } from '../../p2p/notices/local-report.ts'
import { RefusalPublisher } from '../../p2p/notices/refusal-publisher.ts'
import { createRefusalValidator } from '../../p2p/notices/refusal-validator.ts'
import { StatusPublisher } from '../../p2p/notices/status-publisher.ts'
import { StatusReceiver } from '../../p2p/notices/status-receiver.ts'
import type { Hex } from '../../protocol/hex.ts'
import type { NodeReport } from '../../protocol/status.ts'
import { AGENT_VERSION } from '../../version.ts'
import type { SyncClient } from './sync.ts'
import type { Wiring } from './wiring.ts'

interface StatusComponents {
  readonly signer: Signer
  readonly writer: TableWriter
  readonly sync: SyncClient | undefined
  readonly historyRoot: () => Hex | undefined
}

interface Statuses {
  readonly publisher: StatusPublisher
  readonly inbox: Inbox
  /** Compares this node's clock with the times in other nodes' statuses. */
  readonly clockMonitor: ClockMonitor
  readonly report: () => NodeReport
}

interface Refusals {
  readonly publisher: RefusalPublisher
  readonly inbox: Inbox
}

export interface Notices {
  readonly statuses: Statuses
  readonly refusals: Refusals
}

export function createNotices(wiring: Wiring, components: StatusComponents): Notices {
  const noticeSigner = new NoticeSigner(wiring.key)
  return { statuses: createStatuses(wiring, noticeSigner, components), refusals: createRefusals(wiring, noticeSigner) }
}

/** With a status, each node regularly describes itself to the others. */
function createStatuses(
  wiring: Wiring,
  noticeSigner: NoticeSigner,
  { signer, writer, sync, historyRoot }: StatusComponents,
): Statuses {
  const { clock, random, counters, logger, gossipLogger, settings, verifier, key, instance, network, events } = wiring
  const { peers, directory, scores, topics } = network

  const receiver = new StatusReceiver({
    clock,
    counters,
    logger,
    settings,
    verifier,
    directory,
    own: { signer: key.address, instance, onSharedKey: (status) => signer.checkForeignStatus(status) },
    readClock: async (peerId) => sync?.readClock(peerId),
  })
  receiver.events.subscribe((status) => events.emit(status))
  const { clockMonitor } = receiver

  const report = createReporter({
    events,
    clock,
    localSigner: key.address,
    peerId: peers.peerId,
    connectedPeers: () => peers.connectedPeers(),
    scores,
    clockOffsetMs: () => clockMonitor.getOthersAheadMs(),
    pendingRows: () => writer.countWaiting(),
    history: wiring.table.history,
    historyRoot,
  })
  const intervalMs = (): number => directory.getStatusIntervalMs()
  const publisher = new StatusPublisher(
    { clock, random, counters, logger: gossipLogger, topic: topics.status, noticeSigner, intervalMs, report },
    { peerId: peers.peerId, instance, settings, agent: AGENT_VERSION },
  )
  return { publisher, inbox: network.createInbox('status', receiver), clockMonitor, report }
}

/** With a refusal, a signer explains why it doesn't co-sign a statement. */
function createRefusals(wiring: Wiring, noticeSigner: NoticeSigner): Refusals {
  const { clock, counters, gossipLogger, settings, verifier, network, pool, getDriver } = wiring
  const handle = (event: EngineEvent): void => getDriver().handle(event)
  const publisher = new RefusalPublisher(
    { clock, counters, logger: gossipLogger, topic: network.topics.refusals, noticeSigner, pool, handle },
    settings,
  )
  const validator = createRefusalValidator(
    {
      clock,
      verifier,
      pool,
      deliver(refusals) {
        for (const refusal of refusals) handle({ kind: 'refused', refusal })
      },
    },
    settings,
  )
  return { publisher, inbox: network.createInbox('refusals', validator) }
}
