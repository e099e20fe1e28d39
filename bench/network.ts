import { appendFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { type HttpServer, startListening } from '../src/lib/http/http-server.ts'
import { HOST, NodeProcess, type Settings, type Version, runCommand } from './node-process.ts'
import type { Workbench } from './workbench.ts'

const CONNECT_TIMEOUT_MS = 240_000
const CONNECT_POLL_MS = 500

export interface NetworkPlan {
  readonly signers: number
  /** The addresses of further signers, whose nodes are not started. */
  readonly absentSigners?: readonly string[]
  readonly intervalSeconds: number
  readonly pairs?: number
  /**
   * Lets a measurement switch a network's price source off. While this returns more than 0, the source responds with an error,
   * and tells the nodes to retry after that many seconds.
   */
  readonly getSourceOffSeconds?: (networkIndex: number) => number
  /** Fills the database before the nodes start. */
  readonly fillDatabase?: (url: string) => Promise<void>
  /** Additional variables for the signing nodes. */
  readonly settings?: Settings
  /** Overrides variables for the first signing node. */
  readonly firstSignerSettings?: Settings
  /** The versions to start. By default, all versions of the workbench. */
  readonly versions?: readonly Version[]
  /**
   * If this callback is set, all signing nodes are launched at the same time, and the measurement doesn't wait for them to
   * connect. The callback runs as soon as their processes have been created.
   */
  readonly onLaunchedTogether?: () => void
}

/** A bootstrap node and signing nodes that run one version, with their own database and price source. */
export interface Network {
  readonly databaseUrl: string
  readonly bootstrap: NodeProcess
  readonly signers: readonly NodeProcess[]
  readonly httpUrls: readonly string[]
  /** The libp2p addresses of the signing nodes. */
  readonly multiaddrs: readonly string[]
  /** The libp2p ports of all nodes. */
  readonly ports: ReadonlySet<number>
}

interface StartingNetwork extends Network {
  readonly startSigner: (index: number) => Promise<void>
}

type Cleanup = () => Promise<unknown>

/**
 * Starts one network per version, calls `measure` when all signing nodes are connected, and then stops the networks. Nodes are
 * started alternately from each network, so that no version has run longer than another.
 */
export async function withNetworks<T>(
  workbench: Workbench,
  plan: NetworkPlan,
  measure: (networks: readonly Network[]) => Promise<T>,
): Promise<T> {
  const cleanups: Cleanup[] = []
  try {
    const networks: StartingNetwork[] = []
    const quotes = Array.from({ length: plan.pairs ?? 1 }, (_, index) => `Q${index + 1}`)
    for (const [index, version] of (plan.versions ?? workbench.versions).entries()) {
      const priceServer = await startPriceServer(quotes, () => plan.getSourceOffSeconds?.(index) ?? 0)
      cleanups.push(() => priceServer.close())
      const settings = {
        GP_FETCHPRICEINTERVAL: String(plan.intervalSeconds),
        GP_PAIRS: quotes.map((quote) => `ETH-${quote}`).join(','),
        GP_PRICEURL: priceServer.url,
        ...plan.settings,
      }
      networks.push(await createNetwork(workbench, version, { ...plan, settings }, cleanups))
    }

    await startSigners(workbench, networks, plan)
    return await measure(networks)
  } finally {
    await Promise.all(cleanups.map((cleanup) => cleanup()))
  }
}

async function startSigners(
  workbench: Workbench,
  networks: readonly StartingNetwork[],
  { signers, onLaunchedTogether }: NetworkPlan,
): Promise<void> {
  const launchers: (() => Promise<void>)[] = []
  for (let index = 0; index < signers; index++) {
    for (const network of networks) launchers.push(() => network.startSigner(index))
  }

  if (onLaunchedTogether !== undefined) {
    const launches = launchers.map((launch) => launch())
    onLaunchedTogether()
    await Promise.all(launches)
    return
  }

  for (const launch of launchers) await launch()
  for (const { httpUrls } of networks) await waitUntilConnected(workbench, httpUrls)
}

/** Creates the database and the keys, and starts the bootstrap node. */
async function createNetwork(
  workbench: Workbench,
  version: Version,
  { signers: signerCount, absentSigners = [], settings, firstSignerSettings, fillDatabase }: NetworkPlan,
  cleanups: Cleanup[],
): Promise<StartingNetwork> {
  const databaseUrl = await workbench.createDatabase(version)
  await fillDatabase?.(databaseUrl)

  // The ports are the bootstrap node's, then one libp2p port per signer, then one HTTP port per signer.
  const firstPort = await workbench.findPorts(2 * signerCount + 1)
  const firstHttpPort = firstPort + signerCount + 1
  const getMultiaddr = (nodeIndex: number): string => `/ip4/${HOST}/tcp/${firstPort + nodeIndex}`
  const httpAddresses = Array.from({ length: signerCount }, (_, index) => `${HOST}:${firstHttpPort + index}`)

  const directory = workbench.createDirectoryPath()
  const dataDirectories = httpAddresses.map((_, index) => join(directory, `node${index + 1}`))
  const signersFile = join(directory, 'signers.txt')
  await runCommand(version, ['keys', 'provision', '--signers', signersFile, ...dataDirectories])
  for (const address of absentSigners) await appendFile(signersFile, `${address}\n`)

  const startNode = async (dataDirectory: string, nodeSettings: Settings): Promise<NodeProcess> => {
    const node = new NodeProcess(version, dataDirectory, { GP_NETWORK: 'bench', ...nodeSettings })
    cleanups.push(() => node.stop())
    await node.started
    return node
  }
  const bootstrap = await startNode(join(directory, 'bootstrap'), {
    GP_BOOTSTRAP: 'true',
    GP_CONNECTIONADDR: getMultiaddr(0),
    GP_HTTPADDR: '',
  })
  const signers: NodeProcess[] = []

  return {
    databaseUrl,
    bootstrap,
    signers,
    httpUrls: httpAddresses.map((address) => `http://${address}`),
    multiaddrs: httpAddresses.map((_, index) => getMultiaddr(index + 1)),
    ports: new Set(Array.from({ length: signerCount + 1 }, (_, index) => firstPort + index)),
    async startSigner(index) {
      const signer = await startNode(dataDirectories[index] ?? '', {
        GP_BOOTSTRAPADDR: getMultiaddr(0),
        GP_CONNECTIONADDR: getMultiaddr(index + 1),
        GP_DATABASEURL: databaseUrl,
        GP_HTTPADDR: httpAddresses[index] ?? '',
        GP_MINIMUMSIGNERCOUNT: String(Math.min(3, signerCount)),
        GP_QUIETPERIOD: '2',
        GP_SIGNERS: `@${signersFile}`,
        GP_SOURCE: 'bench',
        ...settings,
        ...(index === 0 ? firstSignerSettings : {}),
      })
      signers.push(signer)
    },
  }
}

/** Waits until each signing node can exchange messages with all the others. */
async function waitUntilConnected(workbench: Workbench, httpUrls: readonly string[]): Promise<void> {
  const deadlineMs = performance.now() + CONNECT_TIMEOUT_MS
  for (const url of httpUrls) {
    for (;;) {
      const sumMetric = await readMetrics([url])
      if (sumMetric('gp_reachable_signers') >= httpUrls.length) break
      if (performance.now() > deadlineMs) throw new Error('timed out waiting for the nodes to connect to each other')
      await workbench.sleep(CONNECT_POLL_MS)
    }
  }
}

/**
 * Reads the metrics of nodes.
 *
 * @returns a function that sums a metric over all nodes, optionally only the samples with a label such as `topic="prices"`
 */
export async function readMetrics(httpUrls: readonly string[]): Promise<(name: string, label?: string) => number> {
  const responses = await Promise.all(httpUrls.map((url) => fetch(`${url}/metrics`)))
  const bodies = await Promise.all(responses.map((response) => response.text()))
  const metrics = bodies.join('\n')

  return (name, label = '') => {
    let total = 0
    for (const [line, value] of metrics.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\d+)$`, 'gm'))) {
      if (line.includes(label)) total += Number(value)
    }
    return total
  }
}

/** Serves a constant ETH price for each quote currency, in Coinbase's format. */
export function startPriceServer(
  quotes: readonly string[],
  getSourceOffSeconds: () => number,
  price = '3000.25',
): Promise<HttpServer> {
  const rates = Object.fromEntries(quotes.map((quote) => [quote, price]))
  const body = JSON.stringify({ data: { currency: 'ETH', rates } })
  const server = createServer((_, response) => {
    const offSeconds = getSourceOffSeconds()
    const status = offSeconds > 0 ? 503 : 200
    response.writeHead(status, { 'content-type': 'application/json', 'retry-after': `${offSeconds}` })
    response.end(body)
  })
  return startListening(server, 'the price server', { host: HOST, port: 0 })
}
