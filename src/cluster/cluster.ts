import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { UNISWAP } from '../protocol/uniswap-v3.ts'
import { requireConfig, requireVariables } from '../config/config.ts'
import type { Environment } from '../config/variables.ts'
import { connectionFile } from '../db/connection/connection-file.ts'
import { clearPgVariables } from '../db/connection/database-target.ts'
import { startEmbeddedPostgres } from '../db/embedded/embedded-postgres.ts'
import { migrate } from '../db/connection/migrations.ts'
import { lockFile } from '../db/disk/sqlite.ts'
import { createControlClient } from '../members/control-socket.ts'
import { provisionSigner } from '../node/data-directory.ts'
import { openUniswapPool } from '../node/uniswap-pool.ts'
import { Shutdown } from '../node/shutdown.ts'
import type { NetworkConstants } from '../protocol/network.ts'
import { createExchangeSources } from '../sources/source-prices.ts'
import { fetchPrices } from '../core/price-source.ts'
import { startSimulatedPriceServer } from '../sources/simulated-price-server.ts'
import { type ClusterOptions, isSimulationRequested, getNodeNames, planProcesses } from './cluster-plan.ts'
import { type NodeProcess, type NodeProcessComponents, startNodeProcess } from './node-process.ts'
import { findBusyPort, findFreePortRange } from '../lib/free-port.ts'
import { getErrorCode } from '../lib/errors.ts'

interface ClusterComponents extends NodeProcessComponents {
  /** Called with the number of signing nodes that have started, from when Postgres runs. An error ends the start. */
  readonly onProgress?: (startedNodes: number) => void
}

export interface Cluster {
  readonly constants: NetworkConstants
  /** Undefined when GP_HTTPADDR is empty. */
  readonly dashboardUrl: string | undefined
  readonly isSimulated: boolean
  /** Says which source cannot be reached, if prices are simulated for that reason. */
  readonly sourceWarning: string | undefined
  stop(): Promise<void>
}

/** Nodes stop first, then Postgres. */
export const CLUSTER_STOP_TIMEOUT_MS = 25_000
const FIRST_POSTGRES_PORT = 5431
/** The same for all clusters, so that prices go on where they were when one is started again. */
const SIMULATION_SEED = 'gossip-price'

/**
 * Starts a network on this machine: Postgres, a bootstrap node and signing nodes, each in a process of its own.
 *
 * @throws with a message for people; nothing is left running then
 */
export async function startCluster(
  components: ClusterComponents,
  options: ClusterOptions,
  env: Environment,
): Promise<Cluster> {
  const shutdown = new Shutdown()
  return start({ ...components, shutdown }, options, env).catch(async (error: unknown) => {
    await shutdown.run(components)
    throw error
  })
}

type StartComponents = ClusterComponents & { readonly shutdown: Shutdown }

async function start(components: StartComponents, options: ClusterOptions, env: Environment): Promise<Cluster> {
  const { clock, logger, onProgress, shutdown } = components
  const { dataDir, nodes } = options
  shutdown.add('lock', lockDataDirectory(dataDir))

  const isRequested = isSimulationRequested(env, options)
  const unreachable = isRequested ? undefined : await whyUnreachable(components, env, options)
  const simulate = isRequested || unreachable !== undefined
  const firstPort = options.portBase ?? (await findFreePortRange(nodes + 1))
  const busy = await findBusyPort(nodes + 1, firstPort)
  if (busy !== undefined) {
    throw new Error(`port ${busy} is in use: stop what uses it, or choose other ports with --port-base`)
  }

  const signers: string[] = []
  for (const name of getNodeNames(nodes)) {
    signers.push(await provisionSigner({ clock, logger: logger.child(name) }, { directory: join(dataDir, name) }))
  }

  // The option also starts a server of prices; otherwise there may be one already.
  const runningUrl = isRequested && options.simulate !== true ? env['GP_PRICEURL']?.trim() : undefined
  const simulatedUrl = simulate ? runningUrl || (await serveSimulatedPrices(components)) : undefined
  const plan = { options, env, simulatedUrl, signers, firstPort }
  // Finds mistakes in the environment before anything is started that would fail because of them.
  const [first, ...others] = planProcesses({ ...plan, databaseUrl: 'postgres://localhost' })
  const { constants } = requireConfig(first.env)
  for (const process of others) requireConfig(process.env)

  const nodeEnv = { ...env }
  let databaseUrl = env['GP_DATABASEURL']?.trim()
  if (!databaseUrl) {
    for (const each of [process.env, nodeEnv]) clearPgVariables(each)
    databaseUrl = await startPostgres(components, options)
  }
  await migrate({ logger: logger.child('postgres') }, { url: databaseUrl })
  await connectionFile.write(dataDir, databaseUrl)
  shutdown.add('connection file', () => connectionFile.remove(dataDir))

  // Another cluster may have taken the ports since.
  const freePort = options.portBase ?? (await findFreePortRange(nodes + 1))
  const planned = planProcesses({ ...plan, env: nodeEnv, databaseUrl, firstPort: freePort })
  let started = 0
  onProgress?.(started)
  const processes: NodeProcess[] = []
  shutdown.add('nodes', () => Promise.all(processes.map((process) => process.stop())))
  for (const each of planned) processes.push(startNodeProcess({ ...components, logger: logger.child('nodes') }, each))
  // The first process is the bootstrap node, and the second one serves the dashboard.
  const [, dashboardUrl] = await Promise.all(
    processes.map(async ({ ready }, index) => {
      const { httpUrl } = await ready
      if (index > 0) onProgress?.(++started)
      return httpUrl
    }),
  )

  return {
    constants: {
      ...constants,
      quietPeriodMs: (await readQuietPeriodMs(components, dataDir)) ?? constants.quietPeriodMs,
    },
    dashboardUrl,
    isSimulated: simulate,
    sourceWarning: unreachable,
    stop: () => shutdown.run(components),
  }
}

/** The quiet period that the nodes use. After `gossip-price network change`, it can differ from the configured one. */
async function readQuietPeriodMs({ logger }: ClusterComponents, dataDir: string): Promise<number | undefined> {
  try {
    const { before, current } = await createControlClient(join(dataDir, 'node1')).getMembership()
    return (before ?? current)?.quietPeriod
  } catch (error) {
    logger.warn('cannot read the quiet period from node1, so the configured value is shown', { error })
    return undefined
  }
}

/** @throws when another cluster uses the directory */
function lockDataDirectory(directory: string): () => void {
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  const release = lockFile(join(directory, 'cluster.lock'))
  if (release !== undefined) return release
  throw new Error(`a cluster runs on ${directory} already: stop it, or choose another directory with --data-dir`)
}

/** Why there are no prices; undefined when there are. */
async function whyUnreachable(
  { clock, logger }: ClusterComponents,
  env: Environment,
  { interval }: ClusterOptions,
): Promise<string | undefined> {
  const withInterval = interval === undefined ? env : { ...env, GP_FETCHPRICEINTERVAL: String(interval) }
  const values = requireVariables(withInterval, ['rpc', 'priceUrl', 'source', 'pairs', 'intervalMs', 'maxDeviation'])
  const { source: sources, rpc, pairs } = values
  const textOf = (reason?: string): string | undefined =>
    reason && `${sources.join(', ').toUpperCase()} CANNOT BE REACHED: ${reason}`
  // The price of this round may not be confirmed yet.
  if (rpc !== undefined && sources.includes(UNISWAP.source)) return textOf((await openUniswapPool(rpc, clock)).fault)
  const priceSource = createExchangeSources({ clock, logger }, { ...values, sources })
  const { failures: faults } = await fetchPrices(
    { priceSource, logger },
    pairs.slice(0, 1),
    new AbortController().signal,
  )
  return textOf(faults[0]?.reason)
}

async function serveSimulatedPrices({ clock, logger, shutdown }: StartComponents): Promise<string> {
  const server = await startSimulatedPriceServer(
    { clock, logger: logger.child('prices') },
    { seed: SIMULATION_SEED, host: '127.0.0.1', port: 0 },
  )
  shutdown.add('simulated prices', () => server.close())
  return server.url
}

async function startPostgres({ clock, logger, shutdown }: StartComponents, options: ClusterOptions): Promise<string> {
  const { dataDir, portBase, nodes } = options
  let port = portBase === undefined ? await findFreePortRange(1, FIRST_POSTGRES_PORT) : portBase + nodes + 1
  for (;;) {
    try {
      const settings = { directory: `${dataDir}/postgres`, port, database: 'prices' }
      const postgres = await startEmbeddedPostgres({ clock, logger: logger.child('postgres') }, settings)
      shutdown.add('Postgres', () => postgres.stop())
      return postgres.url
    } catch (error) {
      if (portBase !== undefined || getErrorCode(error) !== 'port-in-use') throw error
      // Another cluster, which starts at the same time, was faster.
      port = await findFreePortRange(1, port + 1)
    }
  }
}
