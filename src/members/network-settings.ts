import { type Config, requireConfig } from '../config/config.ts'
import type { Clock } from '../lib/clock.ts'
import type { Logger } from '../lib/logger.ts'
import { SecretValue } from '../lib/secret-value.ts'
import {
  type ConstantsByRound,
  type NetworkConstants,
  toAgreedConstants,
  getConstantsAtTime,
  describeConstantDifferences,
  createFixedConstants,
} from '../protocol/network.ts'
import { getVersionConstants } from '../protocol/members/network-version.ts'
import type { Secp256k1 } from '../protocol/signature.ts'
import { type VersionChain, createConstantsByRound } from '../protocol/members/version-chain.ts'
import { type FindNetworkOptions, type SavedNetwork, isAwaitingFirstVersion, findNetwork } from './saved-network.ts'

type NetworkConfig = Pick<Config, 'constants' | 'dialAddresses' | 'networkKey'>

/** What a node works with. */
export interface NetworkSettings<C> {
  readonly constants: ConstantsByRound
  /** The configuration, with what the invitation and the versions of the network say. */
  readonly config: C
}

/**
 * The settings that a node used last, for commands that run in its place.
 *
 * @returns undefined when its network has no version yet
 */
export async function readLastSettings<C extends NetworkConfig & FindNetworkOptions['config']>(
  { curve, clock }: { readonly curve: Secp256k1; readonly clock: Clock },
  config: C,
): Promise<NetworkSettings<C> | undefined> {
  const saved = await findNetwork({ config, curve, localSigner: undefined })
  if (saved === undefined) return { constants: createFixedConstants(config.constants), config }
  if (isAwaitingFirstVersion(saved)) return undefined
  return getNetworkSettings(saved, { config, chain: () => saved.chain, nowMs: clock.now().wallMs })
}

/** @param options - `chain`: the versions at any time; there is one, unless variables configure the network */
export function getNetworkSettings<C extends NetworkConfig>(
  saved: SavedNetwork,
  { config, chain, nowMs }: { readonly config: C; readonly chain: () => VersionChain; readonly nowMs: number },
): NetworkSettings<C> {
  const { root } = saved
  // Without a version, as they are written in the variables.
  const variables =
    root.kind === 'configured' && chain().length > 0 ? getVersionConstants(root.version) : config.constants
  const constants = createConstantsByRound({ chain, configured: root.kind === 'configured' ? variables : undefined })
  return { constants, config: { ...applyInvitation(config, saved), constants: getConstantsAtTime(constants, nowMs) } }
}

export function applyInvitation<C extends NetworkConfig>(config: C, { addresses, networkKey }: SavedNetwork): C {
  return {
    ...config,
    dialAddresses: [...new Set([...config.dialAddresses, ...addresses])],
    networkKey: config.networkKey ?? (networkKey && new SecretValue(networkKey)),
  }
}

/** Variables are needed no more once there is a version; those that are left from before may say something else. */
export function warnAboutIgnoredVariables(
  logger: Logger,
  { configured, current }: { readonly configured: NetworkConstants; readonly current: NetworkConstants },
): void {
  const ours = toAgreedConstants(configured)
  const isSet = new Set(
    describeConstantDifferences(ours, toAgreedConstants(requireConfig({}).constants)).map(variableOf),
  )
  for (const phrase of describeConstantDifferences(ours, toAgreedConstants(current))) {
    const variable = variableOf(phrase)
    if (!isSet.has(variable)) continue
    logger.warn(
      `${variable} has no effect, since the members of the network have agreed on something else: ${CHANGED_BY[variable] ?? 'only a new network can have another value'}. Remove the variable`,
    )
  }
}

const BY_COMMAND = 'change it with gossip-price network change'
const CHANGED_BY: Readonly<Record<string, string>> = {
  GP_SIGNERS: 'add, remove or replace signers with gossip-price members',
  GP_MINIMUMSIGNERCOUNT: BY_COMMAND,
  GP_PAIRS: BY_COMMAND,
  GP_SOURCE: BY_COMMAND,
  GP_QUIETPERIOD: BY_COMMAND,
  GP_MAXDEVIATION: BY_COMMAND,
}

/** The variable that a phrase of {@link describeConstantDifferences} begins with. */
function variableOf(phrase: string): string {
  return phrase.split(' ')[0] ?? ''
}
