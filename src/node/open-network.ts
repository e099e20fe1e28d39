import type { Config } from '../config/config.ts'
import { ConfigError } from '../config/problem.ts'
import { withEnvironment } from '../db/connection/database-target.ts'
import type { TypedDataSigner } from '../keys/typed-data-signer.ts'
import { serveControl } from '../members/control-socket.ts'
import { NetworkLedger } from '../members/network-ledger.ts'
import { type NetworkSettings, settingsOf, warnOfVariables, withInvitation } from '../members/network-settings.ts'
import { measureDecisions } from '../members/open-decisions.ts'
import {
  type Entry,
  type SavedNetwork,
  awaitsFounding,
  findNetwork,
  isConfigured,
  otherNetworkError,
  writeNetwork,
} from '../members/saved-network.ts'
import { fixedConstants } from '../protocol/network.ts'
import type { Secp256k1 } from '../protocol/signature.ts'
import type { NodeComponents } from './components.ts'
import { serveFounding } from './http-server.ts'
import { type Libp2pConfig, openLibp2pNetwork } from './libp2p-network.ts'
import { requireNewNetwork, requireNoNetwork, requireSameNetwork, saveWithKey } from './network-of-key.ts'
import { Shutdown } from './shutdown.ts'

export type NetworkConfig = Libp2pConfig &
  Pick<Config, 'join' | 'httpAddress' | 'httpHosts'> &
  Partial<Pick<Config, 'databaseUrl'>>

interface OpenedNetwork<C> extends NetworkSettings<C> {
  /** Undefined in an open network, which has no members. */
  readonly ledger: NetworkLedger | undefined
}

interface Options<C> {
  readonly config: C
  readonly curve: Secp256k1
  /** Undefined where nothing is signed. */
  readonly key?: TypedDataSigner | undefined
  /** Its keystore, if the network can be saved there. */
  readonly ownKeystore?: string | undefined
  readonly entry?: Entry | undefined
  readonly shutdown: Shutdown
}

/**
 * Finds out what the constants of the network are. While it is being founded, this waits for its first version.
 *
 * @throws {ConfigError} when the data directory or the key belongs to another network
 */
export async function enterNetwork<C extends NetworkConfig>(
  components: NodeComponents,
  { config, curve, key, ownKeystore, entry, shutdown }: Options<C>,
): Promise<OpenedNetwork<C>> {
  const { clock } = components
  const saved = await findNetwork({ config, curve, own: key?.address, entry })
  if (saved === undefined) {
    if (ownKeystore !== undefined) requireNoNetwork(ownKeystore)
    return { ledger: undefined, constants: fixedConstants(config.constants), config }
  }

  const logger = components.logger.child('members')
  if (ownKeystore !== undefined && entry?.founds === true) requireNewNetwork(ownKeystore, saved.network, config.dataDir)
  const save = async (network: SavedNetwork): Promise<void> => {
    if (ownKeystore !== undefined) await requireSameNetwork(ownKeystore, network, config.dataDir)
    await writeNetwork(config.dataDir, network)
    if (ownKeystore !== undefined) await saveWithKey(logger, ownKeystore, network)
  }
  const ledger = new NetworkLedger(
    {
      ...components,
      logger,
      curve,
      key,
      async save(network) {
        try {
          await save(network)
        } catch (error) {
          if (error instanceof ConfigError) components.onFatal(error)
          throw error
        }
      },
      invitation: config.join?.reveal(),
      isJoining: entry?.founds === false,
      onOtherNetwork: () => components.onFatal(otherNetworkError(config.dataDir, saved)),
    },
    saved,
  )
  if (key !== undefined) measureDecisions(components.gauges, () => ledger.openDecisions())
  // A bootstrap node that knows its network need not write to its directory.
  if (awaitsFounding(saved) || (key !== undefined && !isConfigured(saved))) await save(saved)
  if (key !== undefined) {
    const connection = {
      network: saved.network,
      databaseUrl: config.databaseUrl && withEnvironment(config.databaseUrl.reveal()),
    }
    const control = await serveControl({ logger }, { directory: config.dataDir, control: ledger, connection })
    shutdown.add('control socket', () => control.close())
  }
  // Before the control socket, whose requests may wait for it.
  shutdown.add('ledger', () => ledger.stop())
  let { listenAddresses } = config
  if (awaitsFounding(saved)) {
    const founding = { config: withInvitation(config, saved), saved, entry }
    listenAddresses = await waitForFounding({ ...components, logger }, ledger, founding)
  }
  const opened = settingsOf(saved, {
    config: { ...config, listenAddresses },
    chain: () => ledger.chain,
    nowMs: clock.now().wallMs,
  })
  if (ledger.chain.length > 0) {
    warnOfVariables(logger, { configured: config.constants, current: opened.config.constants })
  }
  return { ledger, ...opened }
}

/**
 * Connects to nodes of the network for nothing but its members, until they have signed a version.
 *
 * @returns the addresses to listen on afterwards
 */
async function waitForFounding(
  components: NodeComponents,
  ledger: NetworkLedger,
  {
    config,
    saved,
    entry,
  }: { readonly config: NetworkConfig; readonly saved: SavedNetwork; readonly entry: Entry | undefined },
): Promise<readonly string[]> {
  const { logger, stopping } = components
  const shutdown = new Shutdown()
  const onStop = (): void => void ledger.stop()
  stopping?.addEventListener('abort', onStop)
  try {
    const network = await openLibp2pNetwork(
      { ...components, metrics: undefined },
      { config: { ...config, constants: { ...config.constants, network: saved.network } }, shutdown },
    )
    ledger.connect(network.members)
    network.start()
    const next =
      saved.draft !== undefined
        ? 'see who asks to join with gossip-price members, and name the first members with gossip-price members add'
        : 'its members see the request of this node with gossip-price members'
    const state = `waiting for a signed version of the network ${saved.network}: ${next}`
    const server = await serveFounding(components, config, {
      reason: state,
      membership: () => ledger.membership(),
    })
    shutdown.add('HTTP server', () => server?.close())
    entry?.onInvitation?.((await ledger.membership()).invitation)
    logger.info(state)
    await ledger.waitForVersion()
    return keepPorts(config.listenAddresses, network.addresses)
  } finally {
    stopping?.removeEventListener('abort', onStop)
    await shutdown.run(components)
  }
}

/** `listen` with the ports that were chosen for port 0, since others know them by now. */
function keepPorts(listen: readonly string[], actual: readonly string[]): readonly string[] {
  return listen.map((address) => {
    const [, port] = /\/tcp\/(\d+)/.exec(actual.find((each) => kindOf(each) === kindOf(address)) ?? '') ?? []
    return port === undefined ? address : address.replace(/\/tcp\/0(?=\/|$)/, `/tcp/${port}`)
  })
}

/** The address family, and whether it is a WebSocket. */
function kindOf(address: string): string {
  return `${address.split('/')[1]} ${address.includes('/ws')}`
}
