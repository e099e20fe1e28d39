import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { NodeProcess, type Settings, type Version, runCommand } from './node-process.ts'
import type { Workbench } from './workbench.ts'

const HOST = '127.0.0.1'
const CONNECT_TIMEOUT_MS = 240_000
const CONNECT_POLL_MS = 500

export interface NetworkPlan {
  readonly signers: number
  readonly intervalSeconds: number
  readonly pairs?: number
  /** For how many seconds from now on the network with this index gets no prices. Nodes ask again after that. */
  readonly secondsWithoutPrices?: (network: number) => number
  /** Of the signing nodes. */
  readonly settings?: Settings
  /** The versions to start. By default, all versions of the workbench. */
  readonly versions?: readonly Version[]
  /**
   * If this is set, all signing nodes are launched at the same time, and the measurement doesn't wait for them to connect.
   * It is called when their processes have been created.
   */
  readonly onLaunchedTogether?: () => void
}

/** A bootstrap node and signing nodes of one version, with a database and a price source of their own. */
export interface Network {
  readonly databaseUrl: string
  readonly bootstrap: NodeProcess
  readonly signers: readonly NodeProcess[]
  readonly httpUrls: readonly string[]
  /** Ports on which the nodes accept connections of each other. */
  readonly ports: ReadonlySet<number>
}

/**
 * Starts a network of each version, one node after the other and the versions in turn. When all signing nodes are connected,
 * calls `measure`, and stops them afterwards.
 */
export async function withNetworks<T>(
  workbench: Workbench,
  plan: NetworkPlan,
  measure: (networks: readonly Network[]) => Promise<T>,
): Promise<T> {
  const cleanUps: (() => Promise<unknown>)[] = []
  try {
    const starting = []
    for (const [index, version] of (plan.versions ?? workbench.versions).entries()) {
      const quotes = Array.from({ length: plan.pairs ?? 1 }, (_, number) => `Q${number + 1}`)
      const prices = await startPriceServer(quotes, () => plan.secondsWithoutPrices?.(index) ?? 0)
      cleanUps.push(prices.close)
      const settings = {
        GP_FETCHPRICEINTERVAL: String(plan.intervalSeconds),
        GP_PAIRS: quotes.map((quote) => `ETH-${quote}`).join(','),
        GP_PRICEURL: prices.url,
        ...plan.settings,
      }
      starting.push(await createNetwork(workbench, version, { signers: plan.signers, settings }, cleanUps))
    }
    const launches: Promise<void>[] = []
    for (let index = 0; index < plan.signers; index++) {
      for (const { startSigner } of starting) {
        launches.push(startSigner(index))
        if (plan.onLaunchedTogether === undefined) await Promise.all(launches)
      }
    }
    plan.onLaunchedTogether?.()
    await Promise.all(launches)
    if (plan.onLaunchedTogether === undefined) {
      for (const { httpUrls } of starting) await untilConnected(workbench, httpUrls)
    }
    return await measure(starting)
  } finally {
    await Promise.all(cleanUps.map((cleanUp) => cleanUp()))
  }
}

async function createNetwork(
  workbench: Workbench,
  version: Version,
  { signers: count, settings }: { readonly signers: number; readonly settings: Settings },
  cleanUps: (() => Promise<unknown>)[],
): Promise<Network & { readonly startSigner: (index: number) => Promise<void> }> {
  const databaseUrl = await workbench.createDatabase(version)
  const firstPort = await workbench.findPorts(2 * count + 1)
  const addressOf = (index: number): string => `/ip4/${HOST}/tcp/${firstPort + index}`
  const httpAddresses = Array.from({ length: count }, (_, index) => `${HOST}:${firstPort + count + 1 + index}`)
  const directory = workbench.newDirectory()
  const directories = httpAddresses.map((_, index) => join(directory, `node${index + 1}`))
  const signersFile = join(directory, 'signers.txt')
  await runCommand(version, ['keys', 'provision', '--signers', signersFile, ...directories])

  const start = async (dataDirectory: string, own: Settings): Promise<NodeProcess> => {
    const node = new NodeProcess(version, dataDirectory, { GP_NETWORK: 'bench', ...own })
    cleanUps.push(() => node.stop())
    await node.started
    return node
  }
  const bootstrap = await start(join(directory, 'bootstrap'), {
    GP_BOOTSTRAP: 'true',
    GP_CONNECTIONADDR: addressOf(0),
    GP_HTTPADDR: '',
  })
  const signers: NodeProcess[] = []

  return {
    databaseUrl,
    bootstrap,
    signers,
    httpUrls: httpAddresses.map((address) => `http://${address}`),
    ports: new Set(Array.from({ length: count + 1 }, (_, index) => firstPort + index)),
    async startSigner(index) {
      const signer = await start(directories[index] ?? '', {
        GP_BOOTSTRAPADDR: addressOf(0),
        GP_CONNECTIONADDR: addressOf(index + 1),
        GP_DATABASEURL: databaseUrl,
        GP_HTTPADDR: httpAddresses[index] ?? '',
        GP_MINIMUMSIGNERCOUNT: String(Math.min(3, count)),
        GP_QUIETPERIOD: '2',
        GP_SIGNERS: `@${signersFile}`,
        GP_SOURCE: 'bench',
        ...settings,
      })
      signers.push(signer)
    },
  }
}

/** Waits until each signing node can exchange messages with all others. */
async function untilConnected(workbench: Workbench, httpUrls: readonly string[]): Promise<void> {
  const deadline = performance.now() + CONNECT_TIMEOUT_MS
  for (const url of httpUrls) {
    while ((await readMetrics([url]))('gp_reachable_signers') < httpUrls.length) {
      if (performance.now() > deadline) throw new Error('the nodes did not connect to each other')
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
  const metrics = await Promise.all(httpUrls.map(async (url) => (await fetch(`${url}/metrics`)).text()))
  return (name, label = '') => {
    const samples = [...metrics.join('\n').matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\d+)$`, 'gm'))]
    return samples.filter(([line]) => line.includes(label)).reduce((sum, [, value]) => sum + Number(value), 0)
  }
}

/** Serves constant prices of ETH in the format of Coinbase. */
async function startPriceServer(
  quotes: readonly string[],
  closedSeconds: () => number,
): Promise<{ readonly url: string; readonly close: () => Promise<void> }> {
  const rates = Object.fromEntries(quotes.map((quote) => [quote, '3000.25']))
  const body = JSON.stringify({ data: { currency: 'ETH', rates } })
  const server = createServer((_, response) => {
    const seconds = closedSeconds()
    response.writeHead(seconds > 0 ? 503 : 200, { 'content-type': 'application/json', 'retry-after': `${seconds}` })
    response.end(body)
  })
  server.listen(0, HOST)
  await once(server, 'listening')
  return {
    url: `http://${HOST}:${(server.address() as AddressInfo).port}`,
    async close() {
      const closed = once(server, 'close')
      server.close()
      server.closeAllConnections()
      await closed
    },
  }
}
