import { Inbox, type Validator } from '../core/gossip/inbox.ts'
import { IncompatiblePeers, type PeerSummary, type TopicLabel } from '../core/gossip/incompatible-peers.ts'
import { forPart } from '../lib/components.ts'
import { NodeDirectory } from '../p2p/notices/node-directory.ts'
import { PeerScores } from '../core/gossip/peer-scores.ts'
import { type Topic, topicNames } from '../core/gossip/topics.ts'
import { trafficLimits } from '../core/gossip/traffic-limits.ts'
import { type ConstantsByRound, constantsAt } from '../protocol/network.ts'
import type { ConnectOptions, NodeComponents, PeerNetwork } from './components.ts'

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
  components: NodeComponents,
  connect: (options: ConnectOptions) => Promise<Network>,
  { constants, isBootstrap }: { readonly constants: ConstantsByRound; readonly isBootstrap: boolean },
): Promise<JoinedNetwork<Network>> {
  const { clock } = components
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
      ...forPart(components, 'peers'),
      signersOf: (peerId) => directory.signersOf(peerId),
      wasSignerPeer: (peerId) => directory.wasSignerPeer(peerId),
      connectedPeers,
      hangUp: (peerId) => peers?.hangUp(peerId),
    },
    () => trafficLimits(constantsAt(constants, clock.now().wallMs)),
  )
  peers = await connect({ access: scores, audienceOf: (peerId) => directory.audienceOf(peerId) })
  const summaries = (): readonly PeerSummary[] =>
    peers.peerList?.peers() ?? connectedPeers().map((peerId) => ({ peerId }))
  const incompatiblePeers = new IncompatiblePeers(
    { ...forPart(components, 'peers'), peers: summaries, scores },
    constants,
  )
  const names = topicNames(constants.network)
  const topics = {
    prices: peers.openTopic(names.prices),
    status: peers.openTopic(names.status),
    refusals: peers.openTopic(names.refusals),
  }
  const inboxComponents = { ...forPart(components, 'inbox'), scores, incompatiblePeers }
  return {
    peers,
    directory,
    scores,
    incompatiblePeers,
    topics,
    createInbox: (label, validator) => new Inbox(inboxComponents, { topic: topics[label], label, validator }),
  }
}
