import type { NodeEvents } from '../../core/events.ts'
import type { PeerScores } from '../../core/gossip/peer-scores.ts'
import type { Clock } from '../../lib/clock.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { Address } from '../../protocol/address.ts'
import type { Hex } from '../../protocol/hex.ts'
import type { PriceHistory } from '../../protocol/history.ts'
import type { Attestation } from '../../protocol/statement.ts'
import { type NodeReport, MAX_REPORTED_PEERS, MAX_REPORTED_SIGNERS, type ReceivedCount } from '../../protocol/status.ts'

/** In an open network, anybody can create new keys, so only the most recently active signers are counted. */
const MAX_COUNTED_SIGNERS = 1_024

interface LocalReportOptions {
  readonly events: NodeEvents
  readonly clock: Clock
  readonly localSigner: Address
  /** The peer id of this node. */
  readonly peerId: string
  readonly connectedPeers: () => readonly string[]
  readonly scores: Pick<PeerScores, 'isSignerPeer'>
  /** Returns how far the clocks of the other nodes are ahead of this node's clock, if that is known. */
  readonly clockOffsetMs: () => number | undefined
  /** Returns the number of rows that are waiting to be written to the table. */
  readonly pendingRows: () => number
  readonly history: Pick<PriceHistory, 'newestObservedMs'> | undefined
  readonly historyRoot: () => Hex | undefined
}

/**
 * Starts collecting statistics from the node's events, and returns a function that creates a diagnostic report. The report is part
 * of the *status*, the signed message in which a node regularly describes itself to the network.
 */
export function createReporter(options: LocalReportOptions): () => NodeReport {
  const { events, clock, localSigner, clockOffsetMs, pendingRows, history, historyRoot } = options
  const startedAtMs = clock.now().monoMs
  /** For each other signer, how many of its proposed prices (statements) and signatures this node has received. */
  const received = new RecentMap<Address, ReceivedCount>({ limit: MAX_COUNTED_SIGNERS })
  /** The observation time of the newest row that was committed while this node was running. */
  let newestCommittedMs: number | undefined

  /** @param attestation - contains only the signatures that are new to this node */
  function countReceived({ statement, signatures }: Attestation): void {
    for (const signer of signatures.keys()) {
      if (signer === localSigner) continue
      const count = received.get(signer) ?? { statements: 0, signatures: 0 }
      // A statement always arrives with its proposer's signature, so a new signature from the proposer means a new statement.
      const newStatements = signer === statement.proposer ? 1 : 0
      received.set(signer, { signer, statements: count.statements + newStatements, signatures: count.signatures + 1 })
    }
  }

  events.subscribe((activity) => {
    if (activity.kind === 'engine' && activity.event.kind === 'received') countReceived(activity.event.attestation)
    if (activity.kind === 'table' && activity.event.kind === 'committed') {
      for (const { attestation } of activity.event.rows) {
        newestCommittedMs = getLaterTime(newestCommittedMs, attestation?.statement.observedAt)
      }
    }
  })

  return () => {
    const offsetMs = clockOffsetMs()
    return {
      uptimeMs: Math.floor(clock.now().monoMs - startedAtMs),
      peers: selectReportedPeers(options),
      // Rounding can result in -0. Adding 0 turns that into 0, so that the report equals its decoded form.
      clockOffsetMs: offsetMs === undefined ? undefined : Math.round(offsetMs) + 0,
      received: selectMostActiveSigners([...received.values()]),
      outbox: pendingRows(),
      lastCommittedAtMs: getLaterTime(newestCommittedMs, history?.newestObservedMs),
      historyRoot: historyRoot(),
    }
  }
}

/**
 * Selects the peers to list. The peers of signers come first, because anybody can create other peer ids.
 *
 * If there are too many, the selection starts after this node's own id in sorted order, and wraps around. In a network with up to
 * twice {@link MAX_REPORTED_PEERS} nodes, this ensures that of any two connected nodes, at least one lists the other.
 */
function selectReportedPeers({ peerId, connectedPeers, scores }: LocalReportOptions): readonly string[] {
  const sorted = [...new Set(connectedPeers())].toSorted()
  const rotated = [...sorted.filter((peer) => peer > peerId), ...sorted.filter((peer) => peer <= peerId)]
  const signerPeers = rotated.filter((peer) => scores.isSignerPeer(peer))
  return [...new Set([...signerPeers, ...rotated])].slice(0, MAX_REPORTED_PEERS).toSorted()
}

/** Returns as many of the highest counts as fit into a report, sorted by signer as the protocol requires. */
function selectMostActiveSigners(counts: readonly ReceivedCount[]): readonly ReceivedCount[] {
  return counts
    .toSorted((a, b) => getTotal(b) - getTotal(a))
    .slice(0, MAX_REPORTED_SIGNERS)
    .toSorted((a, b) => (a.signer < b.signer ? -1 : 1))
}

function getTotal({ statements, signatures }: ReceivedCount): number {
  return statements + signatures
}

function getLaterTime(a: number | undefined, b: number | undefined): number | undefined {
  if (a === undefined || b === undefined) return a ?? b
  return Math.max(a, b)
}
