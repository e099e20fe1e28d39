import type { Components } from '../lib/components.ts'
import type { PendingRowStore } from '../core/consensus/pending-rows.ts'
import type { PriceTable } from '../core/consensus/price-rows.ts'
import type { SigningHistory } from '../core/consensus/signer.ts'
import type { TableEvent } from '../core/events.ts'
import type { TypedDataSigner } from '../keys/typed-data-signer.ts'
import type { PeerList } from '../p2p/connected-peers.ts'
import type { AccessPolicy } from '../p2p/connection-gater.ts'
import type { RequestStreams } from '../p2p/sync/request-streams.ts'
import type { Topic } from '../core/gossip/topics.ts'
import type { PriceSource } from '../core/price-source.ts'
import type { Hex } from '../protocol/hex.ts'
import type { PriceHistory } from '../protocol/history.ts'
import type { Secp256k1 } from '../protocol/signature.ts'
import type { Metrics } from '../monitoring/metrics.ts'
import type { EvidenceStore } from '../core/consensus/equivocation.ts'

/** What every node uses. */
export interface NodeComponents extends Components {
  /** For `/metrics` and the metrics of libp2p; undefined for none. */
  readonly metrics?: Pick<Metrics, 'registry' | 'text' | 'contentType'> | undefined
  /** Called when the node cannot go on and must be stopped. */
  readonly onFatal: (error: Error) => void
  /** Called with the URL of each HTTP server that this node starts. */
  readonly onHttp?: (url: string) => Promise<void>
  /** Aborted when the node is to stop, also while it starts: it may have to wait for the founding of its network. */
  readonly stopping?: AbortSignal | undefined
}

/**
 * What a gossip node uses of the outside world. A running node has SQLite, Postgres, an exchange and libp2p behind it; the
 * simulator runs the same node on simulated ones.
 */
export interface NodeBackends<Network extends PeerNetwork = PeerNetwork> {
  readonly curve: Secp256k1
  readonly key: TypedDataSigner
  readonly signingHistory: SigningHistory
  readonly pendingRows: PendingRowStore
  readonly evidence: EvidenceStore
  readonly priceSource: PriceSource
  readonly table: TableBackend
  /** Identifies this process among all that ever sign with its key: 0x and 32 random hexadecimal digits. */
  readonly instance: Hex
  /** Resolves when the event loop has handled other events. */
  readonly nextTurn: () => Promise<unknown>
  /** Joins the peer-to-peer network; nothing is sent or received before {@link PeerNetwork.start}. */
  connect(options: ConnectOptions): Promise<Network>
}

/** The table that a node writes to. */
export interface TableBackend {
  readonly table: PriceTable
  /** The database, for people. */
  readonly name: string
  /** Whether other nodes may write to it, so that nodes take turns. */
  readonly isShared: boolean
  /** The committed history, to compare it with that of peers; undefined when there is none. */
  readonly history?: PriceHistory | undefined
  /** Must be called with every event of the table's writer. */
  readonly onEvent?: ((event: TableEvent) => void) | undefined
}

export interface ConnectOptions {
  /** Decides which peers may connect. */
  readonly access: AccessPolicy
  /** The peers that receive what a peer publishes, as far as is known. */
  readonly audienceOf: (peerId: string) => readonly string[]
}

export interface PeerNetwork {
  /** This node's own. */
  readonly peerId: string
  openTopic(name: string): Topic
  /** Requests to peers, beside gossip. */
  readonly syncStreams?: RequestStreams
  connectedPeers(): readonly string[]
  /** What is known of the connected peers beside their ids. */
  readonly peerList?: Pick<PeerList, 'peers'>
  hangUp(peerId: string): void
  /** Starts to look for peers. */
  start(): void
}

export interface RunningNode {
  readonly peerId: string
  /** Multiaddrs at which it can be reached, with its peer id. */
  readonly addresses: readonly string[]
  /** `http://HOST:PORT`; undefined when it serves no HTTP. */
  readonly httpUrl: string | undefined
  /** Why it cannot do its work now, a sentence each. */
  readiness(): readonly string[]
  /** Idempotent. */
  stop(): Promise<void>
}
