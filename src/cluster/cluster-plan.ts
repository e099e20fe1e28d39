import type { Environment } from '../config/variables.ts'
import { SIMULATED_SOURCE, SIMULATED_SUFFIX, isSimulatedNetwork } from '../protocol/network.ts'

const DEFAULT_INTERVAL_SECONDS = 600
const DEFAULT_NETWORK = 'gossip-price'
/** A cluster uses the normal 30-second quiet period, unless that would be more than a fifth of a round. */
const MAX_QUIET_PERIOD_SECONDS = 30
const MIN_QUIET_PERIODS_PER_ROUND = 5
export const DEFAULT_CLUSTER_DIR = '.gossip-price'

export interface ClusterOptions {
  /** Signing nodes, beside the bootstrap node. */
  readonly nodes: number
  /** Seconds; undefined: GP_FETCHPRICEINTERVAL. */
  readonly interval?: number | undefined
  /** Seconds; undefined: GP_QUIETPERIOD, or else a fifth of a round, at most 30. */
  readonly quietPeriod?: number | undefined
  readonly simulate?: boolean | undefined
  readonly dataDir: string
  /** The first of the ports to use; undefined: free ones. */
  readonly portBase?: number | undefined
}

/** What the environment of the nodes depends on. */
export interface ClusterPlan {
  readonly options: ClusterOptions
  readonly env: Environment
  /** The server of simulated prices; undefined when prices are real. */
  readonly simulatedUrl: string | undefined
  readonly databaseUrl: string
  readonly signers: readonly string[]
  /** The port of the bootstrap node; node 1 has the next one, and so on. */
  readonly firstPort: number
}

/** Each node of a cluster has its own. */
const OF_ONE_NODE = [
  'GP_DATADIR',
  'GP_SIGNERS',
  'GP_CONNECTIONADDR',
  'GP_BOOTSTRAPADDR',
  'GP_PRIVATEKEY',
  'GP_KEYFILE',
  'GP_REMOTESIGNER',
] as const

/** The variables that are set, and that a cluster does not use. */
export function listUnusedVariables(env: Environment): readonly string[] {
  return OF_ONE_NODE.filter((name) => env[name]?.trim())
}

/** Whether prices are to be simulated: by the option, by GP_SOURCE, or by a name of the network that only those may have. */
export function isSimulationRequested(env: Environment, { simulate }: Pick<ClusterOptions, 'simulate'>): boolean {
  const source = env['GP_SOURCE']?.trim() ?? ''
  if (simulate === true || source === SIMULATED_SOURCE) return true
  return source === '' && isSimulatedNetwork(env['GP_NETWORK']?.trim() ?? '')
}

/** The variables that describe the network of a cluster. */
function networkVariables({ env, options: { interval, quietPeriod }, simulatedUrl }: ClusterPlan): Environment {
  const seconds = interval ?? Number(env['GP_FETCHPRICEINTERVAL']?.trim() || DEFAULT_INTERVAL_SECONDS)
  const base = env['GP_NETWORK']?.trim().replace(new RegExp(`${SIMULATED_SUFFIX}$`), '') || DEFAULT_NETWORK
  // Rounds depend on the interval, so one other than the default makes another network; so do simulated prices.
  const network = seconds === DEFAULT_INTERVAL_SECONDS ? base : `${base}-${seconds}s`
  // An invalid interval is reported as such.
  const quietSeconds = Math.min(seconds / MIN_QUIET_PERIODS_PER_ROUND, MAX_QUIET_PERIOD_SECONDS)
  const defaultQuietPeriod = seconds > 0 ? String(quietSeconds) : undefined
  return {
    ...(interval !== undefined && { GP_FETCHPRICEINTERVAL: String(interval) }),
    ...(simulatedUrl !== undefined && { GP_SOURCE: SIMULATED_SOURCE, GP_PRICEURL: simulatedUrl }),
    GP_QUIETPERIOD: quietPeriod?.toString() ?? (env['GP_QUIETPERIOD']?.trim() || defaultQuietPeriod),
    GP_NETWORK: simulatedUrl === undefined ? network : `${network}${SIMULATED_SUFFIX}`,
  }
}

export function getNodeNames(nodes: number): readonly string[] {
  return Array.from({ length: nodes }, (_, index) => `node${index + 1}`)
}

export interface PlannedProcess {
  readonly name: string
  readonly env: Environment
}

/** The bootstrap node and the signing nodes, each with its whole environment. */
export function planProcesses(plan: ClusterPlan): readonly [PlannedProcess, ...PlannedProcess[]] {
  const { options, env, databaseUrl, signers, firstPort } = plan
  const common: Environment = {
    ...env,
    ...networkVariables(plan),
    GP_SIGNERS: signers.join(','),
    GP_HTTPADDR: '',
    GP_LOGFORMAT: 'json',
    // Each node has a key of its own. Empty values also override those in .env.
    GP_PRIVATEKEY: '',
    GP_KEYFILE: '',
    GP_KEYPASSWORDFILE: '',
    GP_REMOTESIGNER: '',
    GP_REMOTESIGNERADDRESS: '',
    GP_REMOTESIGNERCERTFILE: '',
  }
  const processOf = (name: string, port: number, own: Environment): PlannedProcess => ({
    name,
    env: { ...common, GP_CONNECTIONADDR: addressOf(port), GP_DATADIR: `${options.dataDir}/${name}`, ...own },
  })
  const signing = getNodeNames(options.nodes).map((name, index) =>
    processOf(name, firstPort + 1 + index, {
      GP_BOOTSTRAP: 'false',
      GP_BOOTSTRAPADDR: addressOf(firstPort),
      GP_DATABASEURL: databaseUrl,
      // One dashboard shows all nodes.
      GP_HTTPADDR: index === 0 ? env['GP_HTTPADDR'] : '',
    }),
  )
  return [processOf('bootstrap', firstPort, { GP_BOOTSTRAP: 'true', GP_BOOTSTRAPADDR: '' }), ...signing]
}

function addressOf(port: number): string {
  return `/ip4/127.0.0.1/tcp/${port}`
}
