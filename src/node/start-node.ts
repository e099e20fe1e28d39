import { existsSync } from 'node:fs'
import type { Config } from '../config/config.ts'
import { withChildLogger } from '../lib/components.ts'
import type { EntryOptions } from '../members/saved-network.ts'
import { measureNode } from '../monitoring/node-metrics.ts'
import { StatusReceiver } from '../p2p/notices/status-receiver.ts'
import { createBootstrapView } from '../views/bootstrap-view.ts'
import { type NodeComponents, type NodeContext, type RunningNode, loadCurve } from './components.ts'
import { lockNodeDirectory } from './data-directory.ts'
import { serveNode } from './http-server.ts'
import { openLibp2pNetwork } from './libp2p-network.ts'
import { enterNetwork } from './enter-network.ts'
import { createBusyCheck } from './load-monitor.ts'
import { joinPeers } from './peers.ts'
import { Shutdown } from './shutdown.ts'

/** A node is killed ten seconds after SIGTERM: the time for all steps of a shutdown, and for one, milliseconds. */
const SHUTDOWN_LIMITS = { allMs: 9_000, stepMs: 500 }

/**
 * Starts the node that the configuration describes.
 *
 * @param entry - how it enters a network that it does not know yet. @default as the configuration says
 * @throws with a message for operators when it cannot start; everything is closed again then
 */
export async function startNode(
  components: NodeComponents,
  config: Config,
  entry?: EntryOptions,
): Promise<RunningNode> {
  try {
    // A configured address must be free, before anything is created on disk.
    if (config.httpAddress.kind === 'exact') {
      const { assertAddressAvailable: requireAddress } = await import('../api/server/http-server.ts')
      await requireAddress(config.httpAddress)
    }
  } catch (error) {
    // What uses the address may be the node that runs on this directory, and then that is the mistake.
    if (existsSync(config.dataDir)) lockNodeDirectory(components, config.dataDir)()
    throw error
  }
  const shutdown = new Shutdown({ clock: components.clock, ...SHUTDOWN_LIMITS })
  shutdown.add('lock of the directory', lockNodeDirectory(components, config.dataDir))
  try {
    const isBusy = createBusyCheck(components.clock)
    const context = { ...components, ...loadCurve(withChildLogger(components, 'node')), config, shutdown, isBusy }
    if (config.bootstrap) return await startBootstrapNode(withChildLogger(context, 'node'))
    // A bootstrap node does not load Postgres, price feeds and the rest.
    const { startGossipNode } = await import('./start-gossip-node.ts')
    return await startGossipNode(context, entry)
  } catch (error) {
    await shutdown.run(components)
    throw error
  }
}

/**
 * Starts a node that others join the network by. It serves the DHT, relays connections and receives statuses. It receives
 * no prices, publishes nothing, and needs neither a database nor a signing key.
 */
async function startBootstrapNode(starting: NodeContext): Promise<RunningNode> {
  const context = await enterNetwork(starting)
  const { config, constants, ledger, logger, shutdown } = context
  const network = await joinPeers(context, (options) => openLibp2pNetwork(context, options), { isBootstrap: true })
  const { peers, directory, topics } = network
  const { peerList, addresses } = peers
  const receiver = new StatusReceiver({ ...context, directory })
  const inbox = network.createInbox('status', receiver)
  shutdown.add('topic of status', () => inbox.stop())
  const isPrivate = config.networkKey !== undefined
  const view = createBootstrapView({ ...context, receiver, directory, peerList, isPrivate })
  shutdown.add('view', () => view.stop())
  measureNode(context.gauges, { status: topics.status }, view)
  const node = await serveNode(context, peers, { view })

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
