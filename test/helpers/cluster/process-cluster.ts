import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { connectionFile } from '../../../src/db/connection/connection-file.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { freePorts } from '../ports.ts'
import { provisionSigner } from '../../../src/node/runtime/data-directory.ts'
import type { Address } from '../../../src/protocol/address.ts'
import { type Command, waitForExit, startCommand } from '../cli/child-process.ts'
import { ClusterLog } from './cluster-log.ts'
import { type CoinbaseMock, startCoinbaseMock } from '../core/sources/coinbase-mock.ts'
import { defer } from '../defer.ts'
import { RecordingLogger } from '../recorders.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

/** The addresses of a node of the cluster. */
export interface NodeHost {
  /** The multiaddr that it listens on. */
  readonly listen: string
  /** The host at which this node reaches the services of the test: database and price source. */
  readonly servicesHost: string
  readonly through?: readonly string[]
}

export interface ClusterPlan {
  readonly nodes: number
  /** The round length in seconds. */
  readonly interval: number
  /** Returns the database URL for the node with this index, or undefined if the node runs its own Postgres. */
  readonly getDatabaseUrl: (number: number) => string | undefined
  /** By default all nodes use the loopback address. */
  readonly hosts?: readonly NodeHost[]
  /** The price source; by default the cluster starts one. */
  readonly coinbase?: CoinbaseMock
  /** Additional variables for all nodes. */
  readonly env?: Readonly<Record<string, string>>
  /** Returns additional variables for the node with this index. They take precedence over all others. */
  readonly getNodeEnv?: (number: number) => Readonly<Record<string, string>>
  /**
   * The number of nodes that are started later.
   *
   * @default 0
   */
  readonly late?: number
}

/** A closed network of node processes. */
export interface ProcessCluster {
  readonly nodes: readonly ClusterNode[]
  /** Their addresses, in the same order. */
  readonly signers: readonly Address[]
  readonly log: ClusterLog
  readonly coinbase: CoinbaseMock
  /** The round length in seconds. */
  readonly interval: number
  /** Starts all nodes except the late ones, and waits until rows are committed. */
  start(): Promise<void>
}

const QUORUM = 3

/** Creates a cluster without starting it. */
export async function createProcessCluster(t: TestContext, plan: ClusterPlan): Promise<ProcessCluster> {
  const { nodes: count, interval, late = 0 } = plan
  const directory = await temporaryDirectory(t)
  const coinbase = plan.coinbase ?? (await startCoinbaseMock())
  defer(t, () => coinbase.close())
  const hosts = plan.hosts ?? (await reserveLoopbackHosts(count))
  const log = new ClusterLog()
  const dataDirs = hosts.map((_, number) => join(directory, `node${number}`))
  const signers: Address[] = []
  for (const dataDir of dataDirs) signers.push(await provisionKey(dataDir))
  const common = {
    GP_FETCHPRICEINTERVAL: `${interval}`,
    GP_QUIETPERIOD: '1',
    GP_MINIMUMSIGNERCOUNT: `${QUORUM}`,
    GP_SIGNERS: signers.join(','),
    GP_SYNCINTERVAL: '2',
    GP_HISTORY: 'all',
    GP_HTTPADDR: '127.0.0.1:0',
    GP_LOGLEVEL: 'debug',
    GP_LOGFORMAT: 'json',
  }
  const nodes = dataDirs.map((dataDir, number) => {
    const host = hosts[number]
    if (host === undefined) throw new Error('a node without a place')
    const others = hosts.filter((other) => other !== host).map(({ listen }) => listen)
    const databaseUrl = plan.getDatabaseUrl(number)
    return new ClusterNode(
      { t, log },
      {
        name: `node${number}`,
        directory,
        dataDir,
        databaseUrl,
        host,
        env: {
          ...common,
          GP_CONNECTIONADDR: host.listen,
          GP_BOOTSTRAPADDR: others.join(','),
          GP_DATADIR: dataDir,
          GP_DATABASEURL: databaseUrl === undefined ? '' : onHost(databaseUrl, host.servicesHost),
          GP_PRICEURL: onHost(coinbase.url, host.servicesHost),
          ...plan.env,
          ...plan.getNodeEnv?.(number),
        },
      },
    )
  })
  return {
    nodes,
    signers,
    log,
    coinbase,
    interval,
    async start() {
      for (const node of nodes.slice(0, count - late)) node.start()
      await log.waitForRounds(1)
    },
  }
}

export interface ClusterNodeInit {
  readonly name: string
  readonly directory: string
  readonly dataDir: string
  /** The URL for the test; undefined if the node has its own Postgres. */
  readonly databaseUrl: string | undefined
  readonly host: NodeHost
  readonly env: Readonly<Record<string, string>>
}

/** A node, of which at most one process runs at a time. */
export class ClusterNode {
  readonly name: string
  readonly dataDir: string
  readonly #components: { readonly t: TestContext; readonly log: ClusterLog }
  readonly #init: ClusterNodeInit
  #command: Command | undefined
  /** The index of the first log record of the current process. */
  #firstRecord = 0

  constructor(components: { readonly t: TestContext; readonly log: ClusterLog }, init: ClusterNodeInit) {
    this.#components = components
    this.#init = init
    this.name = init.name
    this.dataDir = init.dataDir
  }

  get isRunning(): boolean {
    return this.#command !== undefined
  }

  /** Whether the current process is connected to the others. */
  get hasJoined(): boolean {
    return (
      this.isRunning &&
      this.#components.log.findRecords(this.name, /^joined the network$/, this.#firstRecord).length > 0
    )
  }

  start(): void {
    if (this.#command !== undefined) throw new Error(`${this.name} runs`)
    const { t, log } = this.#components
    const { directory, env, host } = this.#init
    const { through = [] } = host
    this.#firstRecord = log.records.length
    this.#command = startCommand(t, ['node'], {
      directory,
      env,
      through,
      onLine: (line) => log.take(this.name, line),
    })
  }

  /** Runs `gossip-price health` on the node's host. Returns its output if it fails. */
  async findHealthProblem(): Promise<string | undefined> {
    const { directory, dataDir, host } = this.#init
    const { through = [] } = host
    const health = startCommand(this.#components.t, ['health', '--data-dir', dataDir], { directory, through })
    return (await health.ended) === 0 ? undefined : health.lines.join('\n')
  }

  send(signal: NodeJS.Signals): void {
    this.#getRunningCommand().send(signal)
  }

  /** Sends SIGKILL; resolves when the process has exited. */
  async kill(): Promise<void> {
    await this.#end('SIGKILL')
  }

  /**
   * Stops the node, and waits until it and its descendants have exited.
   *
   * @returns its exit code or signal
   */
  async stop(): Promise<number | NodeJS.Signals | null> {
    const processes = await this.#getRunningCommand().descendants()
    const end = await this.#end('SIGTERM')
    await waitForExit(processes)
    return end
  }

  /**
   * Returns the URL at which the test can reach the node's database. An embedded database is only available while the
   * node runs.
   */
  async getDatabaseUrl(): Promise<string> {
    const { databaseUrl, dataDir } = this.#init
    if (databaseUrl !== undefined) return databaseUrl
    const [found] = await connectionFile.find([dataDir])
    if (found === undefined) throw new Error(`${this.name} has no known database`)
    return found.url
  }

  #getRunningCommand(): Command {
    if (this.#command === undefined) throw new Error(`${this.name} is not running`)
    return this.#command
  }

  async #end(signal: NodeJS.Signals): Promise<number | NodeJS.Signals | null> {
    const command = this.#getRunningCommand()
    this.#command = undefined
    command.send(signal)
    return command.ended
  }
}

/** Creates a key with its signing history, so that the node may sign immediately. */
function provisionKey(directory: string): Promise<Address> {
  return provisionSigner({ clock: systemClock, logger: new RecordingLogger() }, { directory })
}

async function reserveLoopbackHosts(count: number): Promise<NodeHost[]> {
  const base = await freePorts(count)
  return Array.from({ length: count }, (_, number) => {
    return { listen: `/ip4/127.0.0.1/tcp/${base + number}`, servicesHost: '127.0.0.1' }
  })
}

function onHost(url: string, host: string): string {
  const other = new URL(url)
  other.hostname = host
  return other.href
}
