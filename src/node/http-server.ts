import { randomBytes } from 'node:crypto'
import type { WaitingRoomComponents } from '../api/api-server.ts'
import type { ListenAddress } from '../api/server/http-server.ts'
import type { NodeView } from '../api/node-view.ts'
import type { Config } from '../config/config.ts'
import type { PriceReader } from '../db/read/price-reader.ts'
import type { Libp2pNetwork } from './libp2p-network.ts'
import type { NodeContext, RunningNode } from './components.ts'

/** How many ports are tried when any free one will do. */
const PORTS_TO_TRY = 200
const HTTP_STOP_MS = 1_500

/** Serves health, metrics and the waiting room while there is nothing else, since `reason`. */
export async function serveWaitingRoom(
  context: NodeContext,
  founding: Pick<WaitingRoomComponents, 'reason' | 'membership'>,
): Promise<void> {
  const { httpAddress, httpHosts: hosts } = context.config
  if (httpAddress.kind === 'off') return
  const [{ startWaitingRoomServer: startFoundingServer }, { loadAssets }] = await loadServer()
  const parts = { ...context, ...founding, files: await loadAssets() }
  const server = await startFoundingServer(parts, { address: toListenAddress(httpAddress), hosts })
  context.shutdown.add('HTTP server', () => server.close())
  await context.onHttp?.(server.url)
}

/** Starts the HTTP server of a node at the configured address, unless it is turned off. */
export async function serveNode(
  context: NodeContext,
  network: Libp2pNetwork,
  { view, prices }: { readonly view: NodeView; readonly prices?: PriceReader },
): Promise<RunningNode> {
  const { config, shutdown } = context
  const { peerId, addresses } = network
  const node = { peerId, addresses, readiness: () => view.getReadinessFailures(), stop: () => shutdown.run(context) }
  if (config.httpAddress.kind === 'off') return { ...node, httpUrl: undefined }
  const logger = context.logger.child('http')
  const [{ startApiServer }, { listLargeFiles: findLargeFiles, loadAssets }] = await loadServer()
  const files = [...(await loadAssets()), ...(await findLargeFiles())]
  const server = await startApiServer(
    { ...context, logger, view, prices, files },
    { address: toListenAddress(config.httpAddress), hosts: config.httpHosts, bootId: randomBytes(6).toString('hex') },
  )
  shutdown.add('HTTP server', () => server.close(), { atMostMs: HTTP_STOP_MS })
  await context.onHttp?.(server.url)
  server.forwardWebSockets(network.acceptWebSockets(server.url))
  logger.info(`dashboard at ${server.url}, health at ${server.url}/healthz`)
  return { ...node, httpUrl: server.url }
}

/** Only when it is used, for its memory. */
const loadServer = () => Promise.all([import('../api/api-server.ts'), import('../web/assets.ts')])

function toListenAddress({ kind, host, port }: Exclude<Config['httpAddress'], { kind: 'off' }>): ListenAddress {
  return { host, port, tries: kind === 'first-free' ? PORTS_TO_TRY : 1 }
}
