import { randomBytes } from 'node:crypto'
import type { FoundingComponents } from '../api/api-server.ts'
import type { ListenAddress } from '../api/http-app.ts'
import type { NodeView } from '../api/node-view.ts'
import type { Config } from '../config/config.ts'
import type { PriceReader } from '../db/read/price-reader.ts'
import type { Libp2pNetwork } from './libp2p-network.ts'
import type { NodeComponents, RunningNode } from './components.ts'
import type { Shutdown } from './shutdown.ts'

/** How many ports are tried when any free one will do. */
const PORTS_TO_TRY = 200
const HTTP_STOP_MS = 1_500

type HttpConfig = Pick<Config, 'httpAddress' | 'httpHosts'>

/**
 * Checks that a configured address is free, before anything else is started.
 *
 * @throws {HttpAddressError} when it is not
 */
export async function requireHttpAddress(address: Config['httpAddress']): Promise<void> {
  if (address.kind !== 'exact') return
  const { requireAddress } = await import('../api/http-app.ts')
  await requireAddress(address)
}

/** Serves health, metrics and the waiting room while there is nothing else, since `reason`. */
export async function serveFounding(
  components: NodeComponents,
  { httpAddress, httpHosts: hosts }: HttpConfig,
  founding: Pick<FoundingComponents, 'reason' | 'membership'>,
): Promise<{ close(): Promise<void> } | undefined> {
  if (httpAddress.kind === 'off') return undefined
  const [{ startFoundingServer }, { loadAssets }] = await Promise.all([
    import('../api/api-server.ts'),
    import('../web/assets.ts'),
  ])
  const files = await loadAssets()
  const server = await startFoundingServer(
    { ...components, ...founding, files },
    { address: portsOf(httpAddress), hosts },
  )
  await components.onHttp?.(server.url)
  return server
}

interface ServedParts {
  readonly view: NodeView
  readonly prices?: PriceReader | undefined
  readonly network: Libp2pNetwork
  readonly shutdown: Shutdown
}

/** Starts the HTTP server of a node at the configured address, unless it is turned off. */
export async function serveNode(
  components: NodeComponents,
  { httpAddress, httpHosts: hosts }: HttpConfig,
  { view, prices, network, shutdown }: ServedParts,
): Promise<RunningNode> {
  const { peerId, addresses } = network
  const node = { peerId, addresses, readiness: () => view.readiness(), stop: () => shutdown.run(components) }
  if (httpAddress.kind === 'off') return { ...node, httpUrl: undefined }
  const logger = components.logger.child('http')
  // Loaded only when used, for its memory.
  const [{ startApiServer }, { findLargeFiles, loadAssets }] = await Promise.all([
    import('../api/api-server.ts'),
    import('../web/assets.ts'),
  ])
  const files = [...(await loadAssets()), ...(await findLargeFiles())]
  const server = await startApiServer(
    { ...components, logger, view, prices, files },
    { address: portsOf(httpAddress), hosts, boot: randomBytes(6).toString('hex') },
  )
  shutdown.add('HTTP server', () => server.close(), { atMostMs: HTTP_STOP_MS })
  await components.onHttp?.(server.url)
  server.passWebSockets(network.acceptWebSockets(server.url))
  logger.info(`dashboard at ${server.url}, health at ${server.url}/readyz`)
  return { ...node, httpUrl: server.url }
}

function portsOf({ kind, host, port }: Exclude<Config['httpAddress'], { kind: 'off' }>): ListenAddress {
  return { host, port, tries: kind === 'first-free' ? PORTS_TO_TRY : 1 }
}
