import { memoize } from '../lib/memoize.ts'
import { formatCount } from '../lib/text.ts'
import type { Address } from './address.ts'
import { hashString } from './eip712.ts'
import { type Hex, ZERO_HASH, toHex } from './hex.ts'
import { formatDecimal } from './price.ts'
import { type SignerSet, formatSignerEntry } from './signer-set.ts'
import { type Round, getRoundAt } from './statement.ts'
import type { AgreedConstants } from './status.ts'

/** The settings that all nodes of a network must share. The protocol calls them constants. */
export interface NetworkConstants extends Omit<AgreedConstants, 'signerCount' | 'signersHash'> {
  readonly signers: SignerSet
}

/**
 * Looks up a network's constants for any round. Members can change the pairs, source, quiet period, quorum, deviation and
 * signers while the network runs, so those values are only valid for the round for which they were looked up.
 */
export interface ConstantsByRound extends Pick<NetworkConstants, 'network' | 'intervalMs' | 'maximumSigners'> {
  /**
   * The signers of all rounds. The entries for future rounds can change, but the set never switches between being open (anyone may
   * sign) and being restricted to a list.
   */
  readonly signers: SignerSet
  /** Returns an immutable object. Rounds with the same constants share the same object. */
  at(round: Round): NetworkConstants
  /** Returns a signer's display name, if it has one. Other people choose these names, so treat them as untrusted. */
  getSignerName(signer: Address): string | undefined
}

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

/** Creates the lookup for a statically configured network, whose constants are the same in every round. */
export function createFixedConstants(constants: NetworkConstants): ConstantsByRound {
  const { network, intervalMs, maximumSigners, signers } = constants
  return { network, intervalMs, maximumSigners, signers, at: () => constants, getSignerName: () => undefined }
}

/** Returns the constants that apply at a wall-clock time, given in milliseconds since the Unix epoch. */
export function getConstantsAtTime(constants: ConstantsByRound, wallMs: number): NetworkConstants {
  return constants.at(getRoundAt(wallMs, constants.intervalMs))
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
  { getSignerName }: Pick<ConstantsByRound, 'getSignerName'>,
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

/** Converts constants to the form that status messages carry. The result doesn't depend on the order of pairs or signers. */
export const toAgreedConstants = /* @__PURE__ */ memoize((constants: NetworkConstants): AgreedConstants => {
  const { pairs, signers, ...otherConstants } = constants
  return {
    ...otherConstants,
    pairs: pairs.toSorted(),
    signerCount: signers.entries.length,
    signersHash: hashSignerSet(signers),
  }
})

/** The environment variable for each constant except the signers. `format` must never give two values the same string. */
const CONSTANT_VARIABLES: readonly (readonly [variable: string, format: (constants: AgreedConstants) => string])[] = [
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
 * Tells an operator how another node's constants differ from the local ones, with one phrase per environment variable. The result
 * is empty if and only if `computeConstantsDigest` returns the same hash for both.
 *
 * @param remote - the constants from a status message. That message has been validated, so its strings are safe to print.
 */
export function describeConstantDifferences(local: AgreedConstants, remote: AgreedConstants): readonly string[] {
  const differences: string[] = []
  for (const [variable, format] of CONSTANT_VARIABLES) {
    const localValue = format(local)
    const remoteValue = format(remote)
    if (localValue !== remoteValue) differences.push(`${variable} is ${remoteValue} there, ${localValue} here`)
  }
  if (local.signersHash !== remote.signersHash) differences.push(describeSignerDifference(local, remote))
  return differences
}

/** A status message contains only the number of signers and their hash, so this can't say which signers differ. */
function describeSignerDifference(local: AgreedConstants, remote: AgreedConstants): string {
  if (local.signerCount === remote.signerCount) return 'GP_SIGNERS lists different signers there'

  // If both have a list, the wording is not repeated: "lists 4 signers there, 3 here".
  const doBothListSigners = local.signerCount > 0 && remote.signerCount > 0
  const localCount = doBothListSigners ? local.signerCount : describeSignerCount(local)
  return `GP_SIGNERS ${describeSignerCount(remote)} there, ${localCount} here`
}

function describeSignerCount({ signerCount }: AgreedConstants): string {
  if (signerCount === 0) return 'is empty (anyone may sign)'
  return `lists ${formatCount(signerCount, 'signer')}`
}

function formatSeconds(ms: number): string {
  return `${formatDecimal(BigInt(ms), 3)} s`
}
