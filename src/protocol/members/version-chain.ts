import { DAY_MS } from '../../lib/time.ts'
import { type Err } from '../../lib/result.ts'
import type { Address } from '../address.ts'
import type { ConstantsByRound, NetworkConstants } from '../network.ts'
import {
  type NetworkChange,
  type NetworkVersion,
  type VersionId,
  NO_VERSION,
  applyChange,
  getVersionChangeId,
  getVersionChange,
  getVersionConstants,
  findMemberName,
  getVersionId,
} from './network-version.ts'
import type { PriceRules } from '../price-rules.ts'
import type { Round, SignatureSet } from '../statement.ts'

/** A version with signatures over it, each of them checked. */
export interface SignedVersion {
  readonly id: VersionId
  readonly version: NetworkVersion
  readonly signatures: SignatureSet
}

/** What the first version of a chain is trusted by. */
export type TrustRoot =
  /** Its id, or that of a later one: earlier versions follow from it by their hashes. */
  | { readonly kind: 'version'; readonly id: VersionId }
  /** Who founds the network. All members of the first version sign it, the founder among them. */
  | { readonly kind: 'founder'; readonly founder: Address }
  /** The variables of a network that had no versions before. */
  | { readonly kind: 'configured'; readonly version: NetworkVersion }

/** Versions of a network without gaps, from the first to the newest. */
export type VersionChain = readonly SignedVersion[]

/** Who decides on the version that follows `parent`: its members, without former ones. */
export function getElectors(parent: NetworkVersion): readonly Address[] {
  return getVersionChange(parent).members.map(({ signer }) => signer)
}

/** How many members of a network must approve a change of it: more than half of them, and at least the quorum. */
export function getApprovalsNeeded({ minimum, members }: Pick<NetworkChange, 'minimum' | 'members'>): number {
  return Math.max(minimum, Math.floor(members.length / 2) + 1)
}

/** Why `next` cannot follow `parent`; undefined when it can. */
export function validateSuccessor(parent: NetworkVersion, next: SignedVersion): Err | undefined {
  const { version, id } = next
  if (version.number <= parent.number) return { error: 'its number is not above that of its parent' }
  if (version.firstRound <= parent.firstRound) return { error: 'its first round is not after that of its parent' }
  // Also compares all that must not change: name, interval, maximum and the signers of earlier rounds.
  if (getVersionId(applyChange(parent, getVersionChange(version), version)) !== id)
    return { error: 'it changes what cannot change' }
  const signed = getElectors(parent).filter((elector) => next.signatures.has(elector)).length
  const needed = getApprovalsNeeded(getVersionChange(parent))
  return signed < needed ? { error: `${signed} of its ${needed} signatures are there` } : undefined
}

/** Why a chain is not to be trusted; undefined when it is. */
export function validateChain(chain: VersionChain, root: TrustRoot): Err | undefined {
  const [first] = chain
  if (first === undefined) return { error: 'there is no version' }
  const start = root.kind === 'version' ? chain.findIndex(({ id }) => id === root.id) : 0
  if (start < 0) return { error: 'the pinned version is not among them' }
  if (first.version.parent !== NO_VERSION) return { error: 'the first version is missing' }
  const faultOf = (next: SignedVersion, index: number): Err | undefined => {
    const parent = chain[index - 1]
    if (parent === undefined) return validateFirstVersion(next, root)
    if (next.version.parent !== parent.id) return { error: 'it does not follow the version before' }
    // What the pinned version builds on is trusted with it.
    return index > start ? validateSuccessor(parent.version, next) : undefined
  }
  for (const [index, next] of chain.entries()) {
    const fault = faultOf(next, index)
    if (fault !== undefined) return { error: `version ${next.version.number}: ${fault.error}` }
  }
  return undefined
}

function validateFirstVersion(first: SignedVersion, root: TrustRoot): Err | undefined {
  if (root.kind === 'version') return undefined
  if (root.kind === 'configured') return validateSuccessor(root.version, first)
  const members = getElectors(first.version)
  if (!members.includes(root.founder)) return { error: 'the founder is not a member' }
  if (members.length < first.version.minimum) return { error: 'it names fewer members than a quorum takes' }
  const missing = members.filter((signer) => !first.signatures.has(signer)).length
  return missing > 0 ? { error: `${missing} of its ${members.length} members have not signed it` } : undefined
}

/** A change can be repeated for so long, milliseconds: later, members that it excluded could postpone it. */
const REPEAT_MS = 7 * DAY_MS

/**
 * The chain to use of two trusted ones. Members decide on one change after every version, but an attempt that seemed to
 * have failed may have succeeded: then two versions with the same change exist, which differ in number and first round.
 * The longer chain counts, and of equally long ones that with the higher last number.
 *
 * @returns undefined when they contradict each other, which takes dishonest members: then the known chain stays
 */
export function selectPreferredChain(known: VersionChain, other: VersionChain): VersionChain | undefined {
  if (findContradiction(known, other) !== undefined) return undefined
  if (other.length !== known.length) return other.length > known.length ? other : known
  return (other.at(-1)?.version.number ?? 0) > (known.at(-1)?.version.number ?? 0) ? other : known
}

/** Whether the last change of a chain is so old that it cannot be repeated. */
export function isSettled(chain: VersionChain, round: Round): boolean {
  const last = chain.at(-1)?.version
  return last !== undefined && (round - last.firstRound) * last.interval > REPEAT_MS
}

/** The first place in which two trusted chains have versions that honest members cannot both have signed. */
export function findContradiction(one: VersionChain, other: VersionChain): number | undefined {
  const place = one.findIndex(({ id, version }, index) => {
    const rival = other[index]
    if (rival === undefined || rival.id === id) return false
    const laterMs = Math.abs(rival.version.firstRound - version.firstRound) * version.interval
    return getVersionChangeId(rival.version) !== getVersionChangeId(version) || laterMs > REPEAT_MS
  })
  return place < 0 ? undefined : place
}

/**
 * The constants of a network by round, from its versions. The first version also counts for earlier rounds, unless they had
 * constants of their own.
 *
 * @param options - `chain`: the versions at any time, of which there must be one; `configured`: the constants before them
 */
export function createConstantsByRound({
  chain,
  configured,
}: {
  readonly chain: () => VersionChain
  readonly configured?: NetworkConstants | undefined
}): ConstantsByRound {
  const newest = (): NetworkConstants => {
    const last = chain().at(-1)
    const constants = last === undefined ? configured : getVersionConstants(last.version)
    if (constants === undefined) throw new Error('a network without a version has no constants')
    return constants
  }
  const { network, intervalMs, maximumSigners } = newest()
  return {
    network,
    intervalMs,
    maximumSigners,
    // The newest version also says who could sign before it.
    signers: {
      get open() {
        return newest().signers.open
      },
      get entries() {
        return newest().signers.entries
      },
      allows: (signer, round) => newest().signers.allows(signer, round),
      getSizeAt: (round) => newest().signers.getSizeAt(round),
      getSignersAt: (round) => newest().signers.getSignersAt(round),
    },
    at(round) {
      const version = chain().findLast(({ version: { firstRound } }) => firstRound <= round)?.version
      if (version !== undefined) return getVersionConstants(version)
      return configured ?? getVersionConstants((chain()[0] as SignedVersion).version)
    },
    getSignerName: (signer) => findMemberName(chain().at(-1)?.version, signer),
  }
}

/** The rules of each round for whoever verifies prices by the versions of their network, of which there must be one. */
export function createRulesByRound(
  chain: VersionChain,
): (round: Round) => PriceRules & { readonly minimumSigners: number } {
  return (round) => {
    const valid = chain.findLast(({ version }) => version.firstRound <= round)
    const { version } = (valid ?? chain[0]) as SignedVersion
    const constants = getVersionConstants(version)
    const { intervalMs, signers, minimumSigners } = constants
    // What the network had before its first version, nobody has signed.
    return { intervalMs, signers, minimumSigners, feed: valid && constants }
  }
}
