import { Inbox, type Validator } from '../../core/gossip/inbox.ts'
import { IncompatiblePeers, type PeerSummary, type TopicLabel } from '../../core/gossip/incompatible-peers.ts'
import { PeerScores } from '../../core/gossip/peer-scores.ts'
import { type Topic, getTopicNames } from '../../core/gossip/topics.ts'
import { getTrafficLimits } from '../../core/gossip/traffic-limits.ts'
import { NodeDirectory, type NodeDirectoryOptions } from '../../p2p/notices/node-directory.ts'
import { type SavedPeerClaims, SignerPeers } from '../../p2p/notices/signer-peers.ts'
import type { PeerList } from '../../p2p/peers/connected-peers.ts'
import type { AccessPolicy } from '../../p2p/peers/connection-gater.ts'
import { type PeerGoal, getSignerPeerGoal } from '../../p2p/peers/peer-selection.ts'
import type { RequestStreams } from '../../p2p/sync/request-streams.ts'
import type { Address } from '../../protocol/address.ts'
import { getSettingsAtTime } from '../../protocol/network.ts'
import { getRoundAt } from '../../protocol/statement.ts'
import type { NetworkContext } from '../runtime/components.ts'

export interface ConnectOptions {
  /** Decides which peers may connect. */
  readonly access: AccessPolicy
  /** Whether a peer is known to receive the messages that `author` publishes, without anybody forwarding them. */
  readonly receivesFrom: (peerId: string, author: string) => boolean
  /** Returns the connections that this node should keep. */
  readonly getPeerGoal: () => PeerGoal
}

/** A node's connection to its peers, through either libp2p or the simulator. Nothing is sent or received before `start`. */
export interface PeerNetwork {
  /** This node's peer id. */
  readonly peerId: string
  openTopic(name: string): Topic
  /** The streams for sync requests, which go to individual peers rather than through gossip. */
  readonly syncStreams?: RequestStreams
  /** Runs a task that a peer has caused. If the peer is unknown, its CPU time counts against the budget of such peers. */
  readonly chargeWhile?: <T>(peerId: string, task: () => Promise<T>) => Promise<T>
  connectedPeers(): readonly string[]
  /** Details about the connected peers, such as their software. */
  readonly peerList?: Pick<PeerList, 'peers'>
  /** Returns the configured bootstrap address that leads to a peer, if there is one. */
  findBootstrapAddress?(peerId: string): string | undefined
  /** Whether this node knows an address at which to contact another node. If this method is missing, it does. */
  hasPeerAddresses?(): boolean
  /** Dials a peer without waiting for its turn, unless it is connected or a dial is in progress. */
  dialNow(peerId: string): void
  /** Closes all connections to a peer. */
  hangUp(peerId: string): void
  /** Starts looking for peers. */
  start(): void
}

/** A {@link PeerNetwork} together with the gossip topics and everything that tracks its peers. */
export interface JoinedNetwork<Network extends PeerNetwork = PeerNetwork> {
  readonly peers: Network
  /** The latest status of each node. */
  readonly directory: NodeDirectory
  /** The last known peer id of each signer. */
  readonly signerPeers: SignerPeers
  /** Returns the signers whose limits apply to a peer. It is empty for an unknown peer. */
  readonly getPeerSigners: (peerId: string) => readonly Address[]
  readonly scores: PeerScores
  readonly incompatiblePeers: IncompatiblePeers
  readonly topics: Readonly<Record<TopicLabel, Topic>>
  readonly createInbox: (label: TopicLabel, validator: Validator) => Inbox
}

interface JoinOptions {
  readonly isBootstrap: boolean
  readonly savedClaims?: SavedPeerClaims | undefined
}

/**
 * Joins the peer-to-peer network. The network, the peer scores and the node directory are created together because they depend
 * on each other: scores decide who may connect, a ban closes connections, and the directory knows which peers are signers.
 */
export async function joinPeers<Network extends PeerNetwork>(
  context: Pick<NetworkContext, 'clock' | 'counters' | 'logger' | 'settings' | 'verifier'>,
  connect: (options: ConnectOptions) => Promise<Network>,
  { isBootstrap, savedClaims }: JoinOptions,
): Promise<JoinedNetwork<Network>> {
  const { clock, counters, settings } = context
  const logger = context.logger.child('peers')
  // This stays undefined until `connect` resolves, but the callbacks below can be called before that.
  let peers: Network | undefined
  const connectedPeers = (): readonly string[] => peers?.connectedPeers() ?? []

  const signerPeers = new SignerPeers({ clock, logger, settings, savedClaims })
  const directory = new NodeDirectory(
    { clock },
    {
      ...getDirectoryOptions(settings.signers.open, isBootstrap, connectedPeers),
      onClaim: ({ signer, status: { peerId, sentAt } }) => signerPeers.record({ signer, peerId, sentAt }),
    },
  )
  // In an open network, anybody can be a signer. So a peer counts as one only until its status expires, and is never protected.
  const getPeerSigners = (peerId: string): readonly Address[] =>
    settings.signers.open ? directory.getSigners(peerId) : signerPeers.getSigners(peerId)
  const getProtectedRoles = (peerId: string): readonly string[] => {
    const signers = signerPeers.getSigners(peerId)
    if (signers.length > 0) return signers

    const bootstrapAddress = peers?.findBootstrapAddress?.(peerId)
    return bootstrapAddress === undefined ? [] : [bootstrapAddress]
  }
  const scores = new PeerScores(
    {
      clock,
      counters,
      logger,
      getPeerSigners,
      getProtectedRoles,
      hangUp: (peerId) => peers?.hangUp(peerId),
    },
    () => getTrafficLimits(getSettingsAtTime(settings, clock.now().wallMs)),
  )

  const getPeerGoal = (): PeerGoal => {
    const signerCount = settings.signers.getSizeAt(getRoundAt(clock.now().wallMs, settings.intervalMs))
    const peerIds = settings.signers.open ? directory.getSignerPeers() : signerPeers.getPeers()
    const otherPeerIds = peerIds.filter((peerId) => peerId !== peers?.peerId)
    return getSignerPeerGoal(signerCount, otherPeerIds)
  }
  peers = await connect({
    access: scores,
    receivesFrom: (peerId, author) => directory.receivesFrom(peerId, author),
    getPeerGoal,
  })

  const listPeers = (): readonly PeerSummary[] =>
    peers.peerList?.peers() ?? connectedPeers().map((peerId) => ({ peerId }))
  const incompatiblePeers = new IncompatiblePeers({ clock, logger, peers: listPeers, scores }, settings)

  const topicNames = getTopicNames(settings.network)
  const topics = {
    prices: peers.openTopic(topicNames.prices),
    status: peers.openTopic(topicNames.status),
    refusals: peers.openTopic(topicNames.refusals),
  }
  const createInbox = (label: TopicLabel, validator: Validator): Inbox => {
    const { yieldToEventLoop } = context.verifier
    const components = {
      clock,
      counters,
      logger: context.logger.child('inbox'),
      scores,
      incompatiblePeers,
      yieldToEventLoop,
    }
    return new Inbox(components, { topic: topics[label], label, validator })
  }
  return { peers, directory, signerPeers, getPeerSigners, scores, incompatiblePeers, topics, createInbox }
}

function getDirectoryOptions(
  open: boolean,
  isBootstrap: boolean,
  connectedPeers: () => readonly string[],
): NodeDirectoryOptions {
  // Without a signer list, a bootstrap node only keeps track of the nodes that are directly connected to it.
  if (isBootstrap && open) return { open: false, isConnected: (peerId) => connectedPeers().includes(peerId) }
  return { open }
}
