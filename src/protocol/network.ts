import { memoize } from '../lib/memoize.ts'
import { formatCount } from '../lib/text.ts'
import type { Address } from './address.ts'
import { hashString } from './eip712.ts'
import { type Hex, ZERO_HASH, toHex } from './hex.ts'
import { formatDecimal } from './price.ts'
import { type SignerSet, formatSignerEntry } from './signer-set.ts'
import { type Round, getRoundAt } from './statement.ts'
import type { StatusSettings } from './status.ts'

/** The settings that all nodes of a network must share. The protocol and the HTTP API call them constants. */
export interface NetworkSettings extends Omit<StatusSettings, 'signerCount' | 'signersHash'> {
  readonly signers: SignerSet
}

/**
 * Looks up a network's settings for any round. Members can change the pairs, source, quiet period, quorum, deviation and
 * signers while the network runs, so those values are only valid for the round for which they were looked up.
 */
export interface SettingsByRound extends Pick<NetworkSettings, 'network' | 'intervalMs' | 'maximumSigners'> {
  /**
   * The signers of all rounds. The entries for future rounds can change, but the set never switches between being open (anyone may
   * sign) and being restricted to a list.
   */
  readonly signers: SignerSet
  /** True if the static configuration from before the first version is unknown, so that `at` infers the quorum of those rounds. */
  readonly isEarlierQuorumAssumed?: boolean
  /** Returns an immutable object. Rounds with the same settings share the same object. */
  at(round: Round): NetworkSettings
  /** Returns a signer's display name, if it has one. Other people choose these names, so treat them as untrusted. */
  getSignerName(signer: Address): string | undefined
  /** Whether members have signed a network version. Variables such as GP_SIGNERS then have no effect, so no advice may suggest them. */
  hasVersions(): boolean
}

/** For anything that a *repeat* can cause, which is a second version of a change with another start. */
export const REPEAT_ADVICE = 'see docs/repeated-changes.md'

/** The unit of `maxDeviation` is parts per billion, so 1% is 10^7. */
export const DEVIATION_SCALE = 10n ** 9n

/** The name of the built-in price source for trying out the software. */
export const SIMULATED_SOURCE = 'simulated'

/** The name of a network with simulated prices must end in this suffix, so that they can never be mixed with real prices. */
export const SIMULATED_SUFFIX = '-simulated'

/** The maximum number of pairs in a network. A status message lists them all, and this many can fill half of its size limit. */
export const MAX_PAIRS = 64

/** The most signatures that a statement can have in any network. More might not fit into a message. */
export const MAX_SIGNATURES = 64

/** What {@link hashSignerSet} returns for an open network, in which anyone may sign. */
export const OPEN_SIGNERS_HASH: Hex = ZERO_HASH

/** Creates the lookup for a statically configured network, whose settings are the same in every round. */
export function createFixedSettings(settings: NetworkSettings): SettingsByRound {
  const { network, intervalMs, maximumSigners, signers } = settings
  return {
    network,
    intervalMs,
    maximumSigners,
    signers,
    at: () => settings,
    getSignerName: () => undefined,
    hasVersions: () => false,
  }
}

/** Returns the settings that apply at a wall-clock time, given in milliseconds since the Unix epoch. */
export function getSettingsAtTime(settings: SettingsByRound, wallMs: number): NetworkSettings {
  return settings.at(getRoundAt(wallMs, settings.intervalMs))
}

export function isSimulatedNetwork(network: string): boolean {
  return network.endsWith(SIMULATED_SUFFIX)
}

/**
 * Formats a signer for messages: its address, followed by its name if it has one. The name is quoted because it is untrusted.
 *
 * @param addressLength - the number of characters of the address to show. By default, all of them are shown.
 */
export function formatSignerLabel(
  { getSignerName }: Pick<SettingsByRound, 'getSignerName'>,
  signer: Address,
  addressLength: number = signer.length,
): string {
  const address = signer.slice(0, addressLength)
  const name = getSignerName(signer)
  return name === undefined ? address : `${address} ${JSON.stringify(name)}`
}

/** Computes the hash with which nodes compare their signer sets: keccak256 of the sorted entries, joined by commas. */
export function hashSignerSet(signers: SignerSet): Hex {
  if (signers.open) return OPEN_SIGNERS_HASH
  const entries = signers.entries.map(formatSignerEntry).toSorted()
  return toHex(hashString(entries.join(',')))
}

/** Converts settings to the form that status messages carry. The result doesn't depend on the order of pairs or signers. */
export const toStatusSettings = /* @__PURE__ */ memoize((settings: NetworkSettings): StatusSettings => {
  const { pairs, signers, ...otherSettings } = settings
  return {
    ...otherSettings,
    pairs: pairs.toSorted(),
    signerCount: signers.entries.length,
    signersHash: hashSignerSet(signers),
  }
})

/** The environment variable for each setting except the signers. `format` must never give two values the same string. */
const SETTING_VARIABLES: readonly (readonly [variable: string, format: (settings: StatusSettings) => string])[] = [
  ['GP_NETWORK', ({ network }) => network],
  ['GP_PAIRS', ({ pairs }) => pairs.join(',')],
  ['GP_SOURCE', ({ source }) => source],
  ['GP_FETCHPRICEINTERVAL', ({ intervalMs }) => formatSeconds(intervalMs)],
  ['GP_QUIETPERIOD', ({ quietPeriodMs }) => formatSeconds(quietPeriodMs)],
  ['GP_MINIMUMSIGNERCOUNT', ({ minimumSigners }) => String(minimumSigners)],
  ['GP_MAXIMUMSIGNERCOUNT', ({ maximumSigners }) => String(maximumSigners)],
  // Dividing parts per billion by 10^7 gives a percentage.
  ['GP_MAXDEVIATION', ({ maxDeviation }) => `${formatDecimal(maxDeviation, 7)}%`],
]

/**
 * Tells an operator how another node's settings differ from the local ones, with one phrase per environment variable. The result
 * is empty if and only if `computeSettingsDigest` returns the same hash for both.
 *
 * @param remote - the settings from a status message. That message has been validated, so its strings are safe to print.
 */
export function describeSettingDifferences(local: StatusSettings, remote: StatusSettings): readonly string[] {
  const differences: string[] = []
  for (const [variable, format] of SETTING_VARIABLES) {
    const localValue = format(local)
    const remoteValue = format(remote)
    if (localValue !== remoteValue) differences.push(`${variable} is ${remoteValue} there, ${localValue} here`)
  }
  if (local.signersHash !== remote.signersHash) differences.push(describeSignerDifference(local, remote))
  return differences
}

/** Like {@link describeSettingDifferences}, but for a network with versions, whose settings don't come from variables. */
export function describeVersionDifference(local: StatusSettings, remote: StatusSettings): string {
  const differences = [...describeSettingDifferences(local, { ...remote, signersHash: local.signersHash })]
  if (local.signersHash !== remote.signersHash)
    differences.push('the members, or the rounds in which they joined or left, differ')
  return (
    `${differences.join('; ')}. If this lasts, one of the nodes has missed a change of the network, or they disagree on when a ` +
    `change began: ${REPEAT_ADVICE}`
  )
}

/** A status message contains only the number of signers and their hash, so this can't say which signers differ. */
function describeSignerDifference(local: StatusSettings, remote: StatusSettings): string {
  if (local.signerCount === remote.signerCount) return 'GP_SIGNERS lists different signers there'

  // If both have a list, the wording is not repeated: "lists 4 signers there, 3 here".
  const doBothListSigners = local.signerCount > 0 && remote.signerCount > 0
  const localCount = doBothListSigners ? local.signerCount : describeSignerCount(local)
  return `GP_SIGNERS ${describeSignerCount(remote)} there, ${localCount} here`
}

function describeSignerCount({ signerCount }: StatusSettings): string {
  if (signerCount === 0) return 'allows anyone'
  return `lists ${formatCount(signerCount, 'signer')}`
}

function formatSeconds(ms: number): string {
  return `${formatDecimal(BigInt(ms), 3)} s`
}
