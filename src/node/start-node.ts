import { existsSync } from 'node:fs'
import type { Config } from '../config/config.ts'
import type { Entry } from '../members/saved-network.ts'
import { startBootstrapNode } from './bootstrap-node.ts'
import { lockNodeDirectory } from './data-directory.ts'
import { requireHttpAddress } from './http-server.ts'
import type { NodeComponents, RunningNode } from './components.ts'
import { Shutdown } from './shutdown.ts'

/** A node is killed ten seconds after SIGTERM: the time for all steps of a shutdown, and for one, milliseconds. */
const SHUTDOWN_LIMITS = { allMs: 9_000, stepMs: 500 }

/**
 * Starts the node that the configuration describes. What is opened first is closed last.
 *
 * @param entry - how it enters a network that it does not know yet. @default as the configuration says
 * @throws with a message for operators when it cannot start; everything is closed again then
 */
export async function startNode(components: NodeComponents, config: Config, entry?: Entry): Promise<RunningNode> {
  try {
    // Before anything is created on disk.
    await requireHttpAddress(config.httpAddress)
  } catch (error) {
    // What uses the address may be the node that runs on this directory, and then that is the mistake.
    if (existsSync(config.dataDir)) lockNodeDirectory(components, config.dataDir)()
    throw error
  }
  const shutdown = new Shutdown({ clock: components.clock, ...SHUTDOWN_LIMITS })
  shutdown.add('lock of the directory', lockNodeDirectory(components, config.dataDir))
  try {
    if (config.bootstrap) return await startBootstrapNode(components, config, shutdown)
    // A bootstrap node does not load Postgres, price feeds and the rest.
    const { startGossipNode } = await import('./start-gossip-node.ts')
    return await startGossipNode(components, config, { entry, shutdown })
  } catch (error) {
    await shutdown.run(components)
    throw error
  }
}
