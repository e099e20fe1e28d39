import { type Config, requireConfig } from '../../config/config.ts'
import type { Clock } from '../../lib/clock.ts'
import type { Logger } from '../../lib/logger.ts'
import { SecretValue } from '../../lib/secrets/secret-value.ts'
import { getVersionSettings, normalizeSettings } from '../../protocol/members/network-version.ts'
import type { VersionChain } from '../../protocol/members/version-chain.ts'
import {
  type SettingsByRound,
  type NetworkSettings,
  toStatusSettings,
  getSettingsAtTime,
  describeSettingDifferences,
  createFixedSettings,
} from '../../protocol/network.ts'
import type { Secp256k1 } from '../../protocol/signature.ts'
import { createSettingsByRound } from '../../protocol/trust/round-rules.ts'
import { type FindNetworkOptions, type SavedNetwork, isAwaitingFirstVersion, findNetwork } from './saved-network.ts'

type NetworkConfig = Pick<Config, 'settings' | 'signerNames' | 'dialAddresses' | 'networkKey'>

/**
 * The configuration that a node actually runs with. If the members have signed a network *version*, which lists the agreed
 * members and settings, it overrides the GP_* variables.
 */
export interface EffectiveConfig<C> {
  readonly settings: SettingsByRound
  readonly versions: () => VersionChain
  /** The configuration, with the values from the invitation and from the current network version applied. */
  readonly config: C
}

interface ConfigSources<C> {
  readonly config: C
  /** Returns the current chain of versions. It is empty only if the network is statically configured. */
  readonly chain: () => VersionChain
  readonly nowMs: number
}

const USE_CHANGE_COMMAND = 'change it with gossip-price network change'
/** How to change each setting once the network has versions. Settings that aren't listed can never change. */
const ADVICE_BY_VARIABLE: Readonly<Record<string, string>> = {
  GP_SIGNERS: 'add, remove or replace signers with gossip-price members',
  GP_MINIMUMSIGNERCOUNT: USE_CHANGE_COMMAND,
  GP_PAIRS: USE_CHANGE_COMMAND,
  GP_SOURCE: USE_CHANGE_COMMAND,
  GP_QUIETPERIOD: USE_CHANGE_COMMAND,
  GP_MAXDEVIATION: USE_CHANGE_COMMAND,
}

/** If a network was statically configured at first, a node checks the first version against these variables. */
const ROOT_VARIABLES: ReadonlySet<string> = new Set([
  'GP_SIGNERS',
  'GP_MINIMUMSIGNERCOUNT',
  'GP_MAXIMUMSIGNERCOUNT',
  'GP_FETCHPRICEINTERVAL',
  'GP_NETWORK',
])

/**
 * Reads the configuration that a node last ran with, for commands that work on its data directory.
 *
 * @returns undefined if the node is still waiting for its network's first version
 */
export async function readEffectiveConfig<C extends NetworkConfig & FindNetworkOptions['config']>(
  { curve, clock }: { readonly curve: Secp256k1; readonly clock: Clock },
  config: C,
): Promise<EffectiveConfig<C> | undefined> {
  const saved = await findNetwork({ config, curve, localSigner: undefined })
  if (saved === undefined) return { settings: createFixedSettings(config.settings), versions: () => [], config }
  if (isAwaitingFirstVersion(saved)) return undefined
  return getEffectiveConfig(saved, { config, chain: () => saved.chain, nowMs: clock.now().wallMs })
}

/** Combines a node's configuration with its saved network. */
export function getEffectiveConfig<C extends NetworkConfig>(
  saved: SavedNetwork,
  { config, chain, nowMs }: ConfigSources<C>,
): EffectiveConfig<C> {
  // These settings apply to the rounds before the first version.
  let configured: NetworkSettings | undefined
  if (saved.root.kind === 'configured') {
    // Until there is a version, they come from the current GP_* variables. After that, they are fixed in network.json.
    configured = chain().length === 0 ? config.settings : getVersionSettings(saved.root.version)
  }
  const agreed = createSettingsByRound({ chain, configured })
  const settings: SettingsByRound = {
    ...agreed,
    getSignerName: (signer) => agreed.getSignerName(signer) ?? config.signerNames?.get(signer),
  }
  return {
    settings,
    versions: chain,
    config: { ...applyInvitation(config, saved), settings: getSettingsAtTime(settings, nowMs) },
  }
}

/** Adds the addresses and the network key that a node saved from its invitation. A configured key takes precedence. */
export function applyInvitation<C extends NetworkConfig>(config: C, { addresses, networkKey }: SavedNetwork): C {
  return {
    ...config,
    dialAddresses: [...new Set([...config.dialAddresses, ...addresses])],
    networkKey: config.networkKey ?? (networkKey && new SecretValue(networkKey)),
  }
}

interface VariableComparison {
  readonly configured: NetworkSettings
  readonly current: NetworkSettings
  /** Whether the network was statically configured before its first version. */
  readonly wasStatic: boolean
}

/** Warns about each GP_* variable that is still set, but disagrees with the current network version and is therefore ignored. */
export function warnAboutIgnoredVariables(
  logger: Logger,
  { configured, current, wasStatic }: VariableComparison,
): void {
  // A variable counts as set if its value differs from the default.
  const defaults = requireConfig({}).settings
  const nonDefaultVariables = new Set(listDifferingVariables(configured, defaults))
  for (const variable of listDifferingVariables(normalizeSettings(configured), current)) {
    if (!nonDefaultVariables.has(variable)) continue
    const advice = ADVICE_BY_VARIABLE[variable] ?? 'only a new network with a different name can have another value'
    const action =
      wasStatic && ROOT_VARIABLES.has(variable)
        ? 'Unless you have switched to managed membership, keep its value from before the first signed change, which ' +
          'this node needs if it ever loses network.json'
        : 'Remove the variable'
    logger.warn(
      `${variable} has no effect, because the members of the network have agreed on a different value: ${advice}. ${action}`,
    )
  }
}

function listDifferingVariables(a: NetworkSettings, b: NetworkSettings): readonly string[] {
  const differences = describeSettingDifferences(toStatusSettings(a), toStatusSettings(b))
  // Each description starts with the name of its variable.
  return differences.map((description) => description.split(' ')[0] ?? '')
}
