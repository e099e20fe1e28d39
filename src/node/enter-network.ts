import { ConfigError } from '../config/problem.ts'
import { inlinePgVariables } from '../db/connection/database-target.ts'
import type { TypedDataSigner } from '../keys/typed-data-signer.ts'
import { startControlServer } from '../members/control-socket.ts'
import { NetworkLedger } from '../members/network-ledger.ts'
import { getNetworkSettings, warnAboutIgnoredVariables, applyInvitation } from '../members/network-settings.ts'
import { registerDecisionMetrics } from '../members/open-decisions.ts'
import {
  type EntryOptions,
  type SavedNetwork,
  isAwaitingFirstVersion,
  findNetwork,
  isStaticallyConfigured,
  createOtherNetworkError,
  writeNetwork,
} from '../members/saved-network.ts'
import { logPlannedNetwork } from '../monitoring/start-log.ts'
import { createFixedConstants } from '../protocol/network.ts'
import type { VersionChain } from '../protocol/members/version-chain.ts'
import type { NetworkContext, NodeContext } from './components.ts'
import { serveWaitingRoom } from './http-server.ts'
import { openLibp2pNetwork } from './libp2p-network.ts'
import { requireNewNetwork, requireNoNetwork, requireSameNetwork, saveNetworkInKeystore } from './keystore-network.ts'
import { Shutdown } from './shutdown.ts'

export interface NodeKey {
  readonly key: TypedDataSigner
  /** Its keystore, where that is in the data directory; files that the operator named are never changed. */
  readonly ownKeystore?: string | undefined
}

/** Its configuration has what the invitation and the versions of the network say. */
export interface EnteredContext extends NodeContext, NetworkContext {
  /** Undefined in an open network, which has no members. */
  readonly ledger: NetworkLedger | undefined
  readonly versions: () => VersionChain
}

/**
 * Finds out what the constants of the network are. While it is being founded, this waits for its first version.
 *
 * @param options - no key where nothing is signed
 * @throws {ConfigError} when the data directory or the key belongs to another network
 */
export async function enterNetwork(
  context: NodeContext,
  { key, ownKeystore, entry }: Partial<NodeKey> & { readonly entry?: EntryOptions | undefined } = {},
): Promise<EnteredContext> {
  const { config, curve, clock, shutdown } = context
  const saved = await findNetwork({ config, curve, localSigner: key?.address, entry })
  if (saved === undefined) {
    if (ownKeystore !== undefined) requireNoNetwork(ownKeystore)
    if (key !== undefined) await openControlSocket(context, config.constants.network, undefined)
    return { ...context, constants: createFixedConstants(config.constants), ledger: undefined, versions: () => [] }
  }

  const logger = context.logger.child('members')
  if (ownKeystore !== undefined && entry?.createsNetwork === true)
    requireNewNetwork(ownKeystore, saved.network, config.dataDir)
  const save = async (network: SavedNetwork): Promise<void> => {
    if (ownKeystore !== undefined) await requireSameNetwork(ownKeystore, network, config.dataDir)
    await writeNetwork(config.dataDir, network)
    if (ownKeystore !== undefined) await saveNetworkInKeystore(logger, ownKeystore, network)
  }
  const ledger = new NetworkLedger(
    {
      ...context,
      logger,
      key,
      async save(network) {
        try {
          await save(network)
        } catch (error) {
          if (error instanceof ConfigError) context.onFatal(error)
          throw error
        }
      },
      invitation: config.join?.reveal(),
      isJoining: entry?.createsNetwork === false,
      onOtherNetwork: () => context.onFatal(createOtherNetworkError(config.dataDir, saved)),
    },
    saved,
  )
  if (key !== undefined) registerDecisionMetrics(context.gauges, () => ledger.getOpenDecisions())
  // A bootstrap node that knows its network need not write to its directory.
  if (isAwaitingFirstVersion(saved) || (key !== undefined && !isStaticallyConfigured(saved))) await save(saved)
  if (key !== undefined) await openControlSocket(context, saved.network, ledger)
  // Before the control socket, whose requests may wait for it.
  shutdown.add('ledger', () => ledger.stop())
  let { listenAddresses } = config
  if (isAwaitingFirstVersion(saved)) {
    const invited = { ...applyInvitation(config, saved), constants: { ...config.constants, network: saved.network } }
    const founding = { ...context, logger, config: invited, shutdown: new Shutdown() }
    listenAddresses = await waitForFirstVersion(founding, ledger, { saved, entry })
  }
  const versions = (): VersionChain => ledger.chain
  const opened = getNetworkSettings(saved, {
    config: { ...config, listenAddresses },
    chain: versions,
    nowMs: clock.now().wallMs,
  })
  if (ledger.chain.length > 0) {
    warnAboutIgnoredVariables(logger, { configured: config.constants, current: opened.config.constants })
  }
  return { ...context, ...opened, ledger, versions }
}

/**
 * Makes a signing node visible to commands on this machine.
 *
 * @param ledger - undefined in an open network
 */
async function openControlSocket(
  context: NodeContext,
  network: string,
  ledger: NetworkLedger | undefined,
): Promise<void> {
  const { config, logger, shutdown } = context
  const connection = { network, databaseUrl: config.databaseUrl && inlinePgVariables(config.databaseUrl.reveal()) }
  const options = { directory: config.dataDir, control: ledger, connection }
  const socket = await startControlServer({ logger: logger.child('members') }, options)
  shutdown.add('control socket', () => socket.close())
}

/**
 * Connects to nodes of the network for nothing but its members, until they have signed a version.
 *
 * @param context - with a shutdown of its own, which is run at the end
 * @returns the addresses to listen on afterwards
 */
async function waitForFirstVersion(
  context: NodeContext,
  ledger: NetworkLedger,
  { saved, entry }: { readonly saved: SavedNetwork; readonly entry: EntryOptions | undefined },
): Promise<readonly string[]> {
  const { config, logger, stopping, shutdown } = context
  const onStop = (): void => void ledger.stop()
  stopping?.addEventListener('abort', onStop)
  try {
    const network = await openLibp2pNetwork({ ...context, metrics: undefined })
    ledger.connect(network.members)
    network.start()
    const next =
      saved.draft !== undefined
        ? 'see who asks to join with gossip-price members, and name the first members with gossip-price members add'
        : 'its members see the request of this node with gossip-price members'
    const state = `waiting for a signed version of the network ${saved.network}: ${next}`
    await serveWaitingRoom(context, { reason: state, membership: () => ledger.getMembership() })
    entry?.onInvitation?.((await ledger.getMembership()).invitation)
    logger.info(state)
    if (saved.draft !== undefined) logPlannedNetwork(logger, saved.draft)
    await ledger.waitForVersion()
    return keepPorts(config.listenAddresses, network.addresses)
  } finally {
    stopping?.removeEventListener('abort', onStop)
    await shutdown.run(context)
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
