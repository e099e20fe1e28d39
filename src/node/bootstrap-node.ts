import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Config } from '../config/config.ts'
import { SignatureVerifier } from '../core/gossip/signature-verifier.ts'
import { createTimeSlice } from '../lib/async.ts'
import { receiveStatuses } from '../p2p/notices/status-receiver.ts'
import { BootstrapView } from '../views/bootstrap-view.ts'
import { startHttpServer } from './http-server.ts'
import { openLibp2pNetwork } from './libp2p-network.ts'
import { measureNode } from '../monitoring/node-metrics.ts'
import { type NetworkConfig, enterNetwork } from './open-network.ts'
import { joinPeers } from './peers.ts'
import type { NodeComponents, RunningNode } from './components.ts'
import { loadCurve } from './secp256k1.ts'
import { Shutdown } from './shutdown.ts'

export type BootstrapConfig = NetworkConfig & Pick<Config, 'httpAddress' | 'httpHosts'>

/**
 * Starts a node that others join the network by. It serves the DHT, relays connections and receives statuses. It receives
 * no prices, publishes nothing, and needs neither a database nor a signing key.
 *
 * @throws with a message for operators when it cannot start
 */
export async function startBootstrapNode(components: NodeComponents, config: BootstrapConfig): Promise<RunningNode> {
  const logger = components.logger.child('node')
  const shutdown = new Shutdown()
  try {
    return await start({ ...components, logger }, config, shutdown)
  } catch (error) {
    await shutdown.run({ logger })
    throw error
  }
}

async function start(
  components: NodeComponents,
  configured: BootstrapConfig,
  shutdown: Shutdown,
): Promise<RunningNode> {
  const { clock, logger } = components
  const curve = loadCurve(components)
  const { ledger, config, constants } = await enterNetwork(components, {
    config: configured,
    curve,
    key: undefined,
    shutdown,
  })
  const { peers, directory, topics, createInbox } = await joinPeers(
    components,
    (options) => openLibp2pNetwork(components, { ...options, config, shutdown }),
    { constants, isBootstrap: true },
  )
  const { peerId, peerList, addresses } = peers
  const verifier = new SignatureVerifier({ curve, yieldToEventLoop: createTimeSlice(clock, nextTurn) })
  const receiver = receiveStatuses(components, { constants, directory, verifier, createInbox })
  shutdown.add('topic of status', () => receiver.inbox.stop())
  const view = new BootstrapView({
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
  const server = await startHttpServer(components, {
    address: config.httpAddress,
    hosts: config.httpHosts,
    view,
    network: peers,
  })
  shutdown.add('HTTP server', () => server?.close())

  ledger?.connect({
    streams: peers.memberStreams,
    addresses: () => addresses,
    online: () => new Map(),
    dialled: peers.dialled,
  })
  view.start()
  receiver.inbox.start()
  peers.start()
  if (constants.signers.open) {
    logger.info('GP_SIGNERS is not set: each node is shown as it describes itself, and no status is forwarded')
  }
  logger.info('the bootstrap node listens; others join by any of these addresses', { addresses })
  return {
    peerId,
    addresses,
    httpUrl: server?.url,
    readiness: () => view.readiness(),
    stop: () => shutdown.run({ logger }),
  }
}
