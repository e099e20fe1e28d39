import type { Clock } from '../../lib/clock.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { PeerScores } from '../../core/gossip/peer-scores.ts'
import type { Address } from '../../protocol/address.ts'
import type { Hex } from '../../protocol/hex.ts'
import type { PriceHistory } from '../../protocol/history.ts'
import type { Attestation } from '../../protocol/statement.ts'
import { type NodeReport, MAX_REPORTED_PEERS, MAX_REPORTED_SIGNERS, type ReceivedCount } from '../../protocol/status.ts'
import type { NodeEvents } from '../../core/events.ts'

/** In an open network keys cost nothing: the signers that sent something last are counted. */
const COUNTED_SIGNERS_LIMIT = 1_024

interface LocalReportOptions {
  readonly events: NodeEvents
  readonly clock: Clock
  /** The signer of this node. */
  readonly localSigner: Address
  /** The peer id of this node. */
  readonly peerId: string
  readonly connectedPeers: () => readonly string[]
  readonly scores: Pick<PeerScores, 'isSignerPeer'>
  /** How far the clocks of the others are ahead of this one, milliseconds. */
  readonly clockOffsetMs: () => number | undefined
  /** Rows that wait for the table. */
  readonly pendingRows: () => number
  readonly history: Pick<PriceHistory, 'newestObservedMs'> | undefined
  readonly historyRoot: () => Hex | undefined
}

/** @returns gives what this node reports of itself in its statuses */
export function createReporter(options: LocalReportOptions): () => NodeReport {
  const { events, clock, localSigner: own, clockOffsetMs, pendingRows, history, historyRoot } = options
  const startedAtMs = clock.now().monoMs
  /** What was received of each signer from others. */
  const received = new RecentMap<Address, ReceivedCount>({ limit: COUNTED_SIGNERS_LIMIT })
  /** When the newest row was observed that was committed while this node ran, milliseconds since the Unix epoch. */
  let committedAtMs: number | undefined

  /** @param attestation - with those signatures only that were not held before */
  const count = ({ statement, signatures }: Attestation): void => {
    for (const signer of signatures.keys()) {
      if (signer === own) continue
      const { statements, signatures: before } = received.get(signer) ?? { statements: 0, signatures: 0 }
      // The proposer's signature comes with its statement, so a new one is a new statement.
      const isProposer = signer === statement.proposer
      received.set(signer, { signer, statements: statements + (isProposer ? 1 : 0), signatures: before + 1 })
    }
  }
  events.subscribe((activity) => {
    if (activity.kind === 'engine' && activity.event.kind === 'received') count(activity.event.attestation)
    const rows = activity.kind === 'table' && activity.event.kind === 'committed' ? activity.event.rows : []
    for (const { attestation } of rows) committedAtMs = newest(committedAtMs, attestation?.statement.observedAt)
  })

  return () => {
    const offsetMs = clockOffsetMs()
    return {
      uptimeMs: Math.floor(clock.now().monoMs - startedAtMs),
      peers: reportedPeers(options),
      // + 0 turns −0 into 0: that is what is signed.
      clockOffsetMs: offsetMs === undefined ? undefined : Math.round(offsetMs) + 0,
      received: [...received.values()]
        .toSorted((a, b) => b.statements + b.signatures - (a.statements + a.signatures))
        .slice(0, MAX_REPORTED_SIGNERS)
        .toSorted((a, b) => (a.signer < b.signer ? -1 : 1)),
      outbox: pendingRows(),
      lastCommittedAtMs: newest(committedAtMs, history?.newestObservedMs),
      historyRoot: historyRoot(),
    }
  }
}

/**
 * Selects the peers to list. The peers of signers come first, because anybody can create other peer ids.
 *
 * If there are too many, the list continues from this node's own id in sorted order, wrapping around. Every connection is
 * then listed by at least one of its ends, in networks of up to twice the limit.
 */
function reportedPeers({ peerId, connectedPeers, scores }: LocalReportOptions): readonly string[] {
  const sorted = [...new Set(connectedPeers())].toSorted()
  const connected = [...sorted.filter((peer) => peer > peerId), ...sorted.filter((peer) => peer <= peerId)]
  const signerPeers = connected.filter((peer) => scores.isSignerPeer(peer))
  return [...new Set([...signerPeers, ...connected])].slice(0, MAX_REPORTED_PEERS).toSorted()
}

function newest(a: number | undefined, b: number | undefined): number | undefined {
  return a === undefined || (b !== undefined && b > a) ? b : a
}
