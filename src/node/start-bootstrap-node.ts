import { StatusReceiver } from '../p2p/notices/status-receiver.ts'
import { serveNode } from './backends/http-server.ts'
import { openLibp2pNetwork } from './backends/libp2p-network.ts'
import { measureNode } from './monitoring/metrics/node-metrics.ts'
import { joinPeers } from './pipeline/peers.ts'
import type { NodeContext, RunningNode } from './runtime/components.ts'
import { enterNetwork } from './settings/enter-network.ts'
import { createBootstrapView } from './views/bootstrap-view.ts'

/**
 * Starts a bootstrap node, through which other nodes join the network. It serves the DHT, relays connections and receives
 * statuses. It receives no prices, publishes nothing, and needs neither a database nor a signing key.
 */
export async function startBootstrapNode(initialContext: NodeContext): Promise<RunningNode> {
  const context = await enterNetwork(initialContext)
  const { clock, counters, gauges, logger, config, settings, versions, verifier, agreementDriver, shutdown } = context
  const network = await joinPeers(context, (options) => openLibp2pNetwork(context, options), { isBootstrap: true })
  const { peers, directory, topics } = network
  const { peerList, addresses, listPeerNetworks } = peers

  const receiver = new StatusReceiver({ clock, counters, logger, settings, verifier, directory, readClock: undefined })
  const inbox = network.createInbox('status', receiver)
  shutdown.add('status topic', () => inbox.stop())

  const isPrivate = config.networkKey !== undefined
  const view = createBootstrapView({
    clock,
    logger,
    settings,
    versions,
    receiver,
    directory,
    peerList,
    isPrivate,
    listPeerNetworks,
  })
  shutdown.add('view', () => view.stop())
  measureNode(gauges, { status: topics.status }, view)
  const node = await serveNode(context, peers, { view })

  agreementDriver?.connect(peers.members)
  view.start()
  inbox.start()
  peers.start()

  if (settings.signers.open) {
    logger.info('GP_SIGNERS lists no signers: each node is shown as it describes itself, and no status is forwarded')
  }
  logger.info('the bootstrap node is listening; other nodes can join through any of these addresses', { addresses })
  return node
}
