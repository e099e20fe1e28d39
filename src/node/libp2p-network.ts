import { withChildLogger } from '../lib/components.ts'
import type { LedgerConnection } from '../members/network-ledger.ts'
import type { PeerList } from '../p2p/connected-peers.ts'
import { createTopic } from '../p2p/gossip-topic.ts'
import { createHost } from '../p2p/host.ts'
import { type AcceptWebSocket, acceptWebSockets } from '../p2p/websocket-listener.ts'
import type { SavedPeers } from '../p2p/known-peers.ts'
import { loadPeerKey } from '../p2p/peer-key.ts'
import { PeerManager } from '../p2p/peer-manager.ts'
import { MIN_TARGET_PEERS, type PeerGoal } from '../p2p/peer-selection.ts'
import { type RequestStreams, createRequestStreams } from '../p2p/sync/request-streams.ts'
import { getTopicNames } from '../core/gossip/topics.ts'
import { DAYS_PROTOCOL } from '../days/days-message.ts'
import { MEMBERS_PROTOCOL } from '../members/members-message.ts'
import { createGossipsubMetrics, createLibp2pMetrics } from '../monitoring/libp2p-metrics.ts'
import { AGENT_VERSION, BOOTSTRAP_AGENT } from '../version.ts'
import type { NodeContext } from './components.ts'
import type { ConnectOptions, PeerNetwork } from './peers.ts'

/** Other nodes find a bootstrap node, which needs only a few connections to return to its network after a restart. */
const BOOTSTRAP_GOAL: PeerGoal = { targetPeers: 4, requiredPeers: [] }
/** For commands that connect without knowing the signers. */
const DEFAULT_GOAL: PeerGoal = { targetPeers: MIN_TARGET_PEERS, requiredPeers: [] }
/** Peers are told that this node ends; those that do not answer are not waited for, milliseconds. */
const HOST_STOP_MS = 2_000

export interface Libp2pNetwork extends PeerNetwork {
  /** Multiaddrs at which this node listens, with its peer id. */
  readonly addresses: readonly string[]
  readonly peerList: PeerList
  readonly syncStreams: RequestStreams
  /** For the ledger of the members; nobody is known to be online. */
  readonly members: LedgerConnection
  /** Requests about signed days. */
  readonly dayStreams: RequestStreams
  /** Announces the HTTP server of this node at `url`. @returns takes the WebSockets that peers open there */
  acceptWebSockets(url: string): AcceptWebSocket
}

/** Starts the libp2p node. @param options - `savedPeers`: those of earlier runs. @default none are saved */
export async function openLibp2pNetwork(
  context: NodeContext,
  {
    access,
    receivesFrom,
    getPeerGoal,
    savedPeers,
  }: Partial<ConnectOptions> & { readonly savedPeers?: SavedPeers } = {},
): Promise<Libp2pNetwork> {
  const { config, logger, metrics, shutdown } = context
  const { bootstrap, constants, allowedPeers } = config
  const topics = getTopicNames(constants.network)
  const host = await createHost(withChildLogger(context, 'libp2p'), {
    privateKey: await loadPeerKey(config.dataDir, logger.child('keys')),
    listen: config.listenAddresses,
    announce: config.announceAddresses,
    agentVersion: bootstrap ? BOOTSTRAP_AGENT : AGENT_VERSION,
    networkKey: config.networkKey?.reveal(),
    allowPeers: allowedPeers,
    access,
    metrics: metrics && createLibp2pMetrics(metrics.registry),
    gossipsub: {
      topics: bootstrap ? [topics.status] : Object.values(topics),
      metrics: metrics && createGossipsubMetrics(metrics.registry),
    },
  })
  shutdown.add('libp2p node', () => host.stop(), { atMostMs: HOST_STOP_MS })
  const peerList = host.services.connectedPeers
  const on = (part: string) => ({ ...withChildLogger(context, part), host })
  const peerManager = new PeerManager(
    { ...on('peers'), savedPeers },
    {
      bootstrapAddresses: config.dialAddresses,
      getGoal: () => (bootstrap ? BOOTSTRAP_GOAL : (getPeerGoal?.() ?? DEFAULT_GOAL)),
      isAllowed: (peerId) =>
        (allowedPeers.length === 0 || allowedPeers.includes(peerId)) && access?.isBanned(peerId) !== true,
    },
  )
  shutdown.add('peer manager', () => peerManager.stop())
  const addresses = host.getMultiaddrs().map(String)
  return {
    peerId: host.peerId.toString(),
    peerList,
    addresses,
    members: {
      streams: createRequestStreams(on('members'), MEMBERS_PROTOCOL),
      addresses,
      getOnlineSigners: () => new Map(),
      dialer: peerManager,
    },
    openTopic: (name) => createTopic({ ...on('gossip'), receivesFrom }, name),
    syncStreams: createRequestStreams(on('sync')),
    dayStreams: createRequestStreams(on('days'), DAYS_PROTOCOL),
    acceptWebSockets: (url) => acceptWebSockets(host, url),
    connectedPeers: () => [...peerList.connections().keys()],
    hangUp: (peerId) => peerList.disconnect(peerId),
    start: () => peerManager.start(),
  }
}
