import { memoize } from '../lib/memoize.ts'
import { formatCount } from '../lib/text.ts'
import type { Address } from './address.ts'
import { hashString } from './eip712.ts'
import { type Hex, ZERO_HASH, toHex } from './hex.ts'
import { formatDecimal } from './price.ts'
import { type SignerSet, formatSignerEntry } from './signer-set.ts'
import { type Round, getRoundAt } from './statement.ts'
import type { AgreedConstants } from './status.ts'

/** What all nodes of one network must agree on. */
export interface NetworkConstants extends Omit<AgreedConstants, 'signerCount' | 'signersHash'> {
  readonly signers: SignerSet
}

/**
 * The constants of a network by round. The members of a network can change its pairs, source, quiet period, quorum,
 * deviation and signers while it runs: these are only valid for the round that they were asked for.
 */
export interface ConstantsByRound extends Pick<NetworkConstants, 'network' | 'intervalMs' | 'maximumSigners'> {
  /**
   * Its {@link SignerSet.entries} can change; the answers for a past round do not, and neither does whether it is open.
   */
  readonly signers: SignerSet
  /** A record that never changes, and is the same object for all rounds with these constants. */
  at(round: Round): NetworkConstants
  /** What the network calls a signer: text that others chose. Undefined when it has no name. */
  getSignerName(signer: Address): string | undefined
}

/** Constants that are the same in every round. */
export function createFixedConstants(constants: NetworkConstants): ConstantsByRound {
  const { network, intervalMs, maximumSigners, signers } = constants
  return { network, intervalMs, maximumSigners, signers, at: () => constants, getSignerName: () => undefined }
}

/** The constants of the round at `wallMs`, milliseconds since the Unix epoch. */
export function getConstantsAtTime(constants: ConstantsByRound, wallMs: number): NetworkConstants {
  return constants.at(getRoundAt(wallMs, constants.intervalMs))
}

/**
 * A signer for people: its address, and in quotes what the network calls it, which is text that others chose.
 *
 * @param length - characters of the address. @default all
 */
export function formatSignerLabel(
  { getSignerName: nameOf }: Pick<ConstantsByRound, 'getSignerName'>,
  signer: Address,
  length: number = signer.length,
): string {
  const name = nameOf(signer)
  return `${signer.slice(0, length)}${name === undefined ? '' : ` ${JSON.stringify(name)}`}`
}

/** A deviation of 1 is 10^9 parts, so one percent is 10^7 of them. */
export const DEVIATION_SCALE = 10n ** 9n

/** The built-in price source for trying things out. */
export const SIMULATED_SOURCE = 'simulated'

/** How the name of a network of simulated prices ends, so that they can never stand beside real ones. */
export const SIMULATED_SUFFIX = '-simulated'

export function isSimulatedNetwork(network: string): boolean {
  return network.endsWith(SIMULATED_SUFFIX)
}

/** A status holds no more pairs than these, which take about half of its message. */
export const MAX_PAIRS = 64
/** The most signatures of a statement in any network, since more might not fit into a message. */
export const MAX_SIGNATURES = 64

/** The {@link hashSignerSet} of an open network. */
export const OPEN_SIGNERS_HASH: Hex = ZERO_HASH

/**
 * One value for all that a signer set says: keccak256 of its entries as {@link formatSignerEntry} writes them, in ascending
 * order, joined by commas.
 */
export function hashSignerSet(signers: SignerSet): Hex {
  return signers.open
    ? OPEN_SIGNERS_HASH
    : toHex(hashString(signers.entries.map(formatSignerEntry).toSorted().join(',')))
}

/** What a status says of a network's constants; the order in which pairs and signers are written makes no difference. */
export const toAgreedConstants = /* @__PURE__ */ memoize((constants: NetworkConstants): AgreedConstants => {
  const { pairs, signers, ...rest } = constants
  return { ...rest, pairs: pairs.toSorted(), signerCount: signers.entries.length, signersHash: hashSignerSet(signers) }
})

/** Every constant but the signers, and how an operator writes it. No two values are written alike. */
const CONSTANT_VARIABLES: readonly (readonly [variable: string, write: (constants: AgreedConstants) => string])[] = [
  ['GP_NETWORK', ({ network }) => network],
  ['GP_PAIRS', ({ pairs }) => pairs.join(',')],
  ['GP_SOURCE', ({ source }) => source],
  ['GP_FETCHPRICEINTERVAL', ({ intervalMs }) => formatSeconds(intervalMs)],
  ['GP_QUIETPERIOD', ({ quietPeriodMs }) => formatSeconds(quietPeriodMs)],
  ['GP_MINIMUMSIGNERCOUNT', ({ minimumSigners }) => String(minimumSigners)],
  ['GP_MAXIMUMSIGNERCOUNT', ({ maximumSigners }) => String(maximumSigners)],
  ['GP_MAXDEVIATION', ({ maxDeviation }) => `${formatDecimal(maxDeviation, 7)} %`],
]

/**
 * What differs, for an operator: one phrase a constant, with its variable and both values. Empty exactly when the
 * digests of the constants are equal.
 *
 * @param theirs - what a status said; its shape was checked, so that every text in it is safe to print
 */
export function describeConstantDifferences(ours: AgreedConstants, theirs: AgreedConstants): readonly string[] {
  const phrases = CONSTANT_VARIABLES.filter(([, write]) => write(ours) !== write(theirs)).map(
    ([variable, write]) => `${variable} is ${write(theirs)} there, ${write(ours)} here`,
  )
  return [...phrases, ...describeSignerDifferences(ours, theirs)]
}

function describeSignerDifferences(ours: AgreedConstants, theirs: AgreedConstants): readonly string[] {
  if (ours.signersHash === theirs.signersHash) return []
  if (ours.signerCount === theirs.signerCount) return ['GP_SIGNERS names other signers there']
  const bothClosed = ours.signerCount > 0 && theirs.signerCount > 0
  return [
    `GP_SIGNERS ${describeSignerCount(theirs)} there, ${bothClosed ? ours.signerCount : describeSignerCount(ours)} here`,
  ]
}

function describeSignerCount({ signerCount }: AgreedConstants): string {
  if (signerCount === 0) return 'is empty (anyone may sign)'
  return `names ${formatCount(signerCount, 'signer')}`
}

function formatSeconds(ms: number): string {
  return `${formatDecimal(BigInt(ms), 3)} s`
}
