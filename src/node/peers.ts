import { Inbox, type Validator } from '../core/gossip/inbox.ts'
import { IncompatiblePeers, type PeerSummary, type TopicLabel } from '../core/gossip/incompatible-peers.ts'
import { withChildLogger } from '../lib/components.ts'
import type { PeerList } from '../p2p/connected-peers.ts'
import type { AccessPolicy } from '../p2p/connection-gater.ts'
import type { RequestStreams } from '../p2p/sync/request-streams.ts'
import { NodeDirectory } from '../p2p/notices/node-directory.ts'
import { type PeerGoal, getSignerPeerGoal } from '../p2p/peer-selection.ts'
import { PeerScores } from '../core/gossip/peer-scores.ts'
import { type Topic, getTopicNames } from '../core/gossip/topics.ts'
import { getTrafficLimits } from '../core/gossip/traffic-limits.ts'
import { getConstantsAtTime } from '../protocol/network.ts'
import { getRoundAt } from '../protocol/statement.ts'
import type { NetworkContext } from './components.ts'

export interface ConnectOptions {
  /** Decides which peers may connect. */
  readonly access: AccessPolicy
  /** Whether a peer is known to receive the messages that `author` publishes, without anybody forwarding them. */
  readonly receivesFrom: (peerId: string, author: string) => boolean
  /** Returns the connections that this node should keep. */
  readonly getPeerGoal: () => PeerGoal
}

/** Nothing is sent or received before it is started. */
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

export interface JoinedNetwork<Network extends PeerNetwork = PeerNetwork> {
  readonly peers: Network
  /** The newest status of each node. */
  readonly directory: NodeDirectory
  readonly scores: PeerScores
  readonly incompatiblePeers: IncompatiblePeers
  readonly topics: Readonly<Record<TopicLabel, Topic>>
  readonly createInbox: (label: TopicLabel, validator: Validator) => Inbox
}

/**
 * Joins the peer-to-peer network. Scores decide who may connect, a ban ends connections, and statuses tell which peers are
 * signers': network, scores and directory need each other.
 *
 * @param options - `isBootstrap`: without a signer set, a bootstrap node only knows of its own connections
 */
export async function joinPeers<Network extends PeerNetwork>(
  context: NetworkContext,
  connect: (options: ConnectOptions) => Promise<Network>,
  { isBootstrap }: { readonly isBootstrap: boolean },
): Promise<JoinedNetwork<Network>> {
  const { clock, constants } = context
  const ofPeers = withChildLogger(context, 'peers')
  let peers: Network | undefined
  const connectedPeers = (): readonly string[] => peers?.connectedPeers() ?? []
  const { open } = constants.signers
  const directory = new NodeDirectory(
    { clock },
    isBootstrap
      ? { open: false, isConnected: open ? (peerId) => connectedPeers().includes(peerId) : undefined }
      : { open },
  )
  const scores = new PeerScores(
    {
      ...ofPeers,
      getPeerSigners: (peerId) => directory.getSigners(peerId),
      wasSignerPeer: (peerId) => directory.wasSignerPeer(peerId),
      connectedPeers,
      hangUp: (peerId) => peers?.hangUp(peerId),
    },
    () => getTrafficLimits(getConstantsAtTime(constants, clock.now().wallMs)),
  )
  const getPeerGoal = (): PeerGoal => {
    const signerCount = constants.signers.getSizeAt(getRoundAt(clock.now().wallMs, constants.intervalMs))
    const signerPeers = directory.getSignerPeers().filter((peerId) => peerId !== peers?.peerId)
    return getSignerPeerGoal(signerCount, signerPeers)
  }
  peers = await connect({
    access: scores,
    receivesFrom: (peerId, author) => directory.receivesFrom(peerId, author),
    getPeerGoal,
  })
  const summaries = (): readonly PeerSummary[] =>
    peers.peerList?.peers() ?? connectedPeers().map((peerId) => ({ peerId }))
  const incompatiblePeers = new IncompatiblePeers({ ...ofPeers, peers: summaries, scores }, constants)
  const names = getTopicNames(constants.network)
  const topics = {
    prices: peers.openTopic(names.prices),
    status: peers.openTopic(names.status),
    refusals: peers.openTopic(names.refusals),
  }
  const createInbox: JoinedNetwork['createInbox'] = (label, validator) =>
    new Inbox(
      { ...withChildLogger(context, 'inbox'), scores, incompatiblePeers },
      { topic: topics[label], label, validator },
    )
  return { peers, directory, scores, incompatiblePeers, topics, createInbox }
}
