import { setImmediate as nextTurn } from 'node:timers/promises'
import { SignatureVerifier } from '../core/gossip/signature-verifier.ts'
import { createTimeSlice } from '../lib/async.ts'
import { forPart } from '../lib/components.ts'
import { StatusReceiver } from '../p2p/notices/status-receiver.ts'
import { createBootstrapView } from '../views/bootstrap-view.ts'
import { serveNode } from './http-server.ts'
import { openLibp2pNetwork } from './libp2p-network.ts'
import { measureNode } from '../monitoring/node-metrics.ts'
import { type NetworkConfig, enterNetwork } from './open-network.ts'
import { joinPeers } from './peers.ts'
import type { NodeComponents, RunningNode } from './components.ts'
import { loadCurve } from './secp256k1.ts'
import type { Shutdown } from './shutdown.ts'

/**
 * Starts a node that others join the network by. It serves the DHT, relays connections and receives statuses. It receives
 * no prices, publishes nothing, and needs neither a database nor a signing key.
 */
export async function startBootstrapNode(
  all: NodeComponents,
  configured: NetworkConfig,
  shutdown: Shutdown,
): Promise<RunningNode> {
  const components = forPart(all, 'node')
  const { clock, logger } = components
  const curve = loadCurve(components)
  const { ledger, config, constants } = await enterNetwork(components, { config: configured, curve, shutdown })
  const { peers, directory, topics, createInbox } = await joinPeers(
    components,
    (options) => openLibp2pNetwork(components, { ...options, config, shutdown }),
    { constants, isBootstrap: true },
  )
  const { peerList, addresses } = peers
  const verifier = new SignatureVerifier({ curve, yieldToEventLoop: createTimeSlice(clock, nextTurn) })
  const receiver = new StatusReceiver({ ...components, constants, directory, verifier })
  const inbox = createInbox('status', receiver)
  shutdown.add('topic of status', () => inbox.stop())
  const view = createBootstrapView({
    receiver,
    directory,
    peerList,
    clock,
    logger,
    constants,
    versions: () => ledger?.chain ?? [],
    isPrivate: config.networkKey !== undefined,
  })
  shutdown.add('view', () => view.stop())
  measureNode(components.gauges, { status: topics.status }, view)
  const node = await serveNode(components, config, { view, network: peers, shutdown })

  ledger?.connect(peers.members)
  view.start()
  inbox.start()
  peers.start()
  if (constants.signers.open) {
    logger.info('GP_SIGNERS is not set: each node is shown as it describes itself, and no status is forwarded')
  }
  logger.info('the bootstrap node listens; others join by any of these addresses', { addresses })
  return node
}
