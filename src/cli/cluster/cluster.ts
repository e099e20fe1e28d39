import type { Components } from '../../lib/components.ts'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { UNISWAP } from '../../protocol/uniswap-v3.ts'
import { requireConfig } from '../../config/config.ts'
import { requireVariables } from '../../config/read-variables.ts'
import type { Environment } from '../../config/variables.ts'
import { connectionFile } from '../../db/connection/connection-file.ts'
import { forgetEnvironment } from '../../db/connection/database-target.ts'
import { type EmbeddedPostgres, startEmbeddedPostgres } from '../../db/embedded/embedded-postgres.ts'
import { migrate } from '../../db/connection/migrations.ts'
import { lockFile } from '../../db/disk/sqlite.ts'
import { provisionSigner } from '../../node/data-directory.ts'
import { openPool } from '../../node/open-pool.ts'
import { Shutdown } from '../../node/shutdown.ts'
import type { NetworkConstants } from '../../protocol/network.ts'
import { createSourcePrices } from '../../exchanges/source-prices.ts'
import { fetchPrices } from '../../core/price-source.ts'
import { startSimulatedPriceServer } from '../../exchanges/simulated-price-server.ts'
import { PACKAGE_DIRECTORY } from '../../version.ts'
import { type ClusterOptions, isSimulated, nodeNames, planProcesses } from './cluster-plan.ts'
import { NodeProcess } from './node-process.ts'
import { findBusyPort, findPorts } from './ports.ts'
import { codeOf } from '../../lib/error-code.ts'

export interface ClusterComponents extends Pick<Components, 'clock' | 'logger'> {
  /** Called with each line that a node logs. */
  readonly onLine: (name: string, line: string) => void
  /** Called when Postgres runs, and when a signing node does. An error that it throws ends the start. */
  readonly onProgress: (progress: ClusterProgress) => void
  /** Called when the cluster cannot go on and has to be stopped. */
  readonly onFatal: (error: Error) => void
}

export interface ClusterProgress {
  readonly hasPostgres: boolean
  /** Signing nodes that have started. */
  readonly nodes: number
}

interface Unreachable {
  /** The names in GP_SOURCE. */
  readonly unreachable: readonly string[]
  readonly reason: string
}

export interface Cluster {
  readonly constants: NetworkConstants
  /** Undefined when GP_HTTPADDR is empty. */
  readonly dashboardUrl: string | undefined
  /** Why prices are simulated; undefined when they are real. */
  readonly simulated: 'requested' | Unreachable | undefined
  stop(): Promise<void>
}

const FIRST_POSTGRES_PORT = 5431
/** The same for all clusters, so that prices go on where they were when one is started again. */
const SIMULATION_SEED = 'gossip-price'
const MAIN = join(PACKAGE_DIRECTORY, 'dist/main.js')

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
  try {
    return await start(components, { options, env, shutdown })
  } catch (error) {
    await shutdown.run(components)
    throw error
  }
}

interface Start {
  readonly options: ClusterOptions
  readonly env: Environment
  readonly shutdown: Shutdown
}

async function start(components: ClusterComponents, { options, env, shutdown }: Start): Promise<Cluster> {
  const { clock, logger, onFatal, onProgress } = components
  const { dataDir, nodes } = options
  shutdown.add('lock', lockDataDirectory(dataDir))

  const isRequested = isSimulated(env, options)
  const unreachable = isRequested ? undefined : await whyUnreachable(components, env, options)
  const simulate = isRequested || unreachable !== undefined
  const firstPort = options.portBase ?? (await findPorts(nodes + 1))
  const busy = await findBusyPort(nodes + 1, firstPort)
  if (busy !== undefined) {
    throw new Error(`port ${busy} is in use: stop what uses it, or choose other ports with --port-base`)
  }

  const signers: string[] = []
  for (const name of nodeNames(nodes)) {
    signers.push(await provisionSigner({ clock, logger: logger.child(name) }, { directory: join(dataDir, name) }))
  }

  // The option also starts a server of prices; otherwise there may be one already.
  const runningUrl = isRequested && options.simulate !== true ? env['GP_PRICEURL']?.trim() : undefined
  const simulatedUrl = simulate ? runningUrl || (await serveSimulatedPrices(components, shutdown)) : undefined
  const plan = { options, env, simulatedUrl, signers, firstPort }
  // Finds mistakes in the environment before anything is started that would fail because of them.
  const [first, ...others] = planProcesses({ ...plan, databaseUrl: 'postgres://localhost' })
  const { constants } = requireConfig(first.env)
  for (const process of others) requireConfig(process.env)

  const nodeEnv = { ...env }
  let databaseUrl = env['GP_DATABASEURL']?.trim()
  if (!databaseUrl) {
    for (const each of [process.env, nodeEnv]) forgetEnvironment(each)
    databaseUrl = await startPostgres(components, { options, shutdown })
  }
  await migrate({ logger: logger.child('postgres') }, { url: databaseUrl })
  await connectionFile.write(dataDir, databaseUrl)
  shutdown.add('connection file', () => connectionFile.remove(dataDir))

  // Another cluster may have taken the ports since.
  const freePort = options.portBase ?? (await findPorts(nodes + 1))
  const nodePlan = { ...plan, env: nodeEnv, databaseUrl, firstPort: freePort }
  let started = 0
  onProgress({ hasPostgres: true, nodes: started })
  const processes = planProcesses(nodePlan).map(({ name, env: own }) => {
    const onLine = (line: string): void => components.onLine(name, line)
    return new NodeProcess(
      { clock, logger: logger.child('nodes'), onLine, onFatal },
      { name, args: [MAIN, 'node'], env: own },
    )
  })
  shutdown.add('nodes', () => Promise.all(processes.map((process) => process.stop())))
  for (const process of processes) process.start()
  const ready = await Promise.all(
    processes.map(async (process) => {
      const message = await process.ready
      if (nodeNames(nodes).includes(process.name)) onProgress({ hasPostgres: true, nodes: ++started })
      return message
    }),
  )

  return {
    constants,
    dashboardUrl: ready.find(({ httpUrl }) => httpUrl !== undefined)?.httpUrl,
    simulated: isRequested ? 'requested' : unreachable,
    stop: () => shutdown.run(components),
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
): Promise<Unreachable | undefined> {
  const withInterval = interval === undefined ? env : { ...env, GP_FETCHPRICEINTERVAL: String(interval) }
  const {
    source: sources,
    rpc,
    ...options
  } = requireVariables(withInterval, ['rpc', 'priceUrl', 'source', 'pairs', 'intervalMs', 'maxDeviation'])
  if (rpc !== undefined && sources.includes(UNISWAP.source)) {
    // The price of this round may not be confirmed yet.
    const { fault } = await openPool(rpc, clock)
    return fault === undefined ? undefined : { unreachable: sources, reason: fault }
  }
  const priceSource = createSourcePrices({ clock, logger }, { ...options, sources })
  const { faults } = await fetchPrices({ priceSource, logger }, options.pairs.slice(0, 1), new AbortController().signal)
  return faults[0] && { unreachable: sources, reason: faults[0].reason }
}

async function serveSimulatedPrices({ clock, logger }: ClusterComponents, shutdown: Shutdown): Promise<string> {
  const server = await startSimulatedPriceServer(
    { clock, logger: logger.child('prices') },
    { seed: SIMULATION_SEED, host: '127.0.0.1', port: 0 },
  )
  shutdown.add('simulated prices', () => server.close())
  return server.url
}

async function startPostgres(
  { clock, logger }: ClusterComponents,
  { options, shutdown }: Pick<Start, 'options' | 'shutdown'>,
): Promise<string> {
  const { dataDir, portBase, nodes } = options
  const startAt = (port: number): Promise<EmbeddedPostgres> =>
    startEmbeddedPostgres(
      { clock, logger: logger.child('postgres') },
      { directory: `${dataDir}/postgres`, port, database: 'prices' },
    )
  const startAtFreePort = async (from: number): Promise<EmbeddedPostgres> => {
    const port = await findPorts(1, from)
    return startAt(port).catch((error: unknown) => {
      // Another cluster, which starts at the same time, was faster.
      if (codeOf(error) === 'port-in-use') return startAtFreePort(port + 1)
      throw error
    })
  }
  const postgres = await (portBase === undefined ? startAtFreePort(FIRST_POSTGRES_PORT) : startAt(portBase + nodes + 1))
  shutdown.add('Postgres', () => postgres.stop())
  return postgres.url
}
