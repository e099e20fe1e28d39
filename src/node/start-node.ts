import { existsSync } from 'node:fs'
import type { EntryOptions } from '../agreements/members/saved-network.ts'
import type { Config } from '../config/config.ts'
import type { Logger } from '../lib/logger.ts'
import { StatusReceiver } from '../p2p/notices/status-receiver.ts'
import { type NodeComponents, type NodeContext, type RunningNode, loadCurve } from './components.ts'
import { lockNodeDirectory } from './data-directory.ts'
import { enterNetwork } from './enter-network.ts'
import { serveNode } from './http-server.ts'
import { openLibp2pNetwork } from './libp2p-network.ts'
import { createLoadMonitor } from './load-monitor.ts'
import { measureNode } from './monitoring/node-metrics.ts'
import { joinPeers } from './peers.ts'
import { Shutdown } from './shutdown.ts'
import { createBootstrapView } from './views/bootstrap-view.ts'

/** A node is killed ten seconds after SIGTERM, so the whole shutdown has to finish before that. */
const SHUTDOWN_LIMITS = { allMs: 9_000, stepMs: 500 }

/**
 * Starts either a gossip node or a bootstrap node, depending on the configuration.
 *
 * @param entry - how the node joins or creates a network that it doesn't know yet. By default, the configuration decides
 * @throws an error with a message for operators if the node can't start. Everything that was opened has been closed by then
 */
export async function startNode(
  components: NodeComponents,
  config: Config,
  entry?: EntryOptions,
): Promise<RunningNode> {
  const { clock, logger } = components
  await assertHttpAddressAvailable(logger, config)

  const shutdown = new Shutdown({ clock, ...SHUTDOWN_LIMITS })
  const unlockDirectory = lockNodeDirectory({ logger }, config.dataDir)
  shutdown.add('data directory lock', unlockDirectory)
  try {
    const nodeLogger = logger.child('node')
    const { isBusy, counters } = createLoadMonitor({ clock, counters: components.counters })
    const { curve, verifier } = loadCurve({ clock, counters: components.counters, logger: nodeLogger })
    const context = { ...components, counters, isBusy, config, curve, verifier, shutdown }
    if (config.bootstrap) return await startBootstrapNode({ ...context, logger: nodeLogger })

    // The import is dynamic, so that a bootstrap node doesn't load the code for Postgres, price sources and signing.
    const { startGossipNode } = await import('./start-gossip-node.ts')
    return await startGossipNode(context, entry)
  } catch (error) {
    await shutdown.run({ logger })
    throw error
  }
}

/** Fails early if an explicitly configured HTTP address is taken, before anything has been created on disk. */
async function assertHttpAddressAvailable(logger: Logger, { httpAddress, dataDir }: Config): Promise<void> {
  if (httpAddress.kind !== 'exact') return
  try {
    const { assertAddressAvailable } = await import('../api/server/http-server.ts')
    await assertAddressAvailable(httpAddress)
  } catch (error) {
    // The address may be held by a node that is using the same directory. If so, locking throws the more helpful error.
    if (existsSync(dataDir)) {
      const unlock = lockNodeDirectory({ logger }, dataDir)
      unlock()
    }
    throw error
  }
}

/**
 * Starts a bootstrap node, through which other nodes join the network. It serves the DHT, relays connections and receives
 * statuses. It receives no prices, publishes nothing, and needs neither a database nor a signing key.
 */
async function startBootstrapNode(initialContext: NodeContext): Promise<RunningNode> {
  const context = await enterNetwork(initialContext)
  const { clock, counters, gauges, logger, config, settings, versions, verifier, agreementDriver, shutdown } = context
  const network = await joinPeers(context, (options) => openLibp2pNetwork(context, options), { isBootstrap: true })
  const { peers, directory, topics } = network
  const { peerList, addresses } = peers

  const receiver = new StatusReceiver({ clock, counters, logger, settings, verifier, directory })
  const inbox = network.createInbox('status', receiver)
  shutdown.add('status topic', () => inbox.stop())

  const isPrivate = config.networkKey !== undefined
  const view = createBootstrapView({ clock, logger, settings, versions, receiver, directory, peerList, isPrivate })
  shutdown.add('view', () => view.stop())
  measureNode(gauges, { status: topics.status }, view)
  const node = await serveNode(context, peers, { view })

  agreementDriver?.connect(peers.members)
  view.start()
  inbox.start()
  peers.start()

  if (settings.signers.open) {
    logger.info('GP_SIGNERS is not set: each node is shown as it describes itself, and no status is forwarded')
  }
  logger.info('the bootstrap node is listening; other nodes can join through any of these addresses', { addresses })
  return node
}
