import { memoize } from '../../lib/memoize.ts'
import type { Address } from '../address.ts'
import { Struct } from '../eip712.ts'
import { type Hex, ZERO_HASH, toHex } from '../hex.ts'
import type { NetworkConstants } from '../network.ts'
import { type SignerEntry, createSignerSet } from '../signer-set.ts'
import type { Round } from '../statement.ts'

/** The EIP-712 digest of a {@link NetworkVersion}: its members sign it, and others pin it. */
export type VersionId = Hex & { readonly __brand: 'VersionId' }

/** What the first version of a network names as its parent. */
export const NO_VERSION = ZERO_HASH as VersionId

/** A signer of a network. A signer that left and came back has two entries. */
export interface Member {
  readonly signer: Address
  /** Text that others chose; it may be empty. */
  readonly name: string
  /** The first round in which it may sign; 0: since ever. */
  readonly fromRound: Round
  /** The last round in which it may sign; 0: there is none yet. */
  readonly toRound: Round
}

/**
 * The constants and members of a network from one round on, signed by members of the version before. It is written in JSON
 * exactly as it is signed, so that any Ethereum library can verify it. Times are in milliseconds.
 */
export interface NetworkVersion {
  readonly network: string
  /** Grows from version to version, not always by one. */
  readonly number: number
  readonly parent: VersionId
  readonly firstRound: Round
  /** In ascending order, like {@link members}. */
  readonly pairs: readonly string[]
  readonly source: string
  readonly interval: number
  readonly quietPeriod: number
  readonly minimum: number
  readonly maximum: number
  /** In parts of DEVIATION_SCALE. */
  readonly deviation: number
  /** Former members, too: the newest version says who may sign in any round. */
  readonly members: readonly Member[]
}

export const NETWORK_VERSION = /* @__PURE__ */ new Struct('NetworkVersion', {
  NetworkVersion:
    'string network, uint64 number, bytes32 parent, uint64 firstRound, string[] pairs, string source, uint64 interval, uint64 quietPeriod, uint16 minimum, uint16 maximum, uint64 deviation, Member[] members',
  Member: 'address signer, string name, uint64 fromRound, uint64 toRound',
})

/** Hashing a long list of members takes milliseconds. */
export const getVersionId: (version: NetworkVersion) => VersionId = memoize(
  (version) => NETWORK_VERSION.computeDigest(version.network, version) as VersionId,
)

/** What members decide on: all of a version that can change, without its number and first round. */
export interface NetworkChange extends Pick<
  NetworkVersion,
  'pairs' | 'source' | 'quietPeriod' | 'minimum' | 'deviation'
> {
  /** Those who may sign from then on. */
  readonly members: readonly Pick<Member, 'signer' | 'name'>[]
}

/**
 * The pairs of a network, of which the first one is meant where none is named: that of its first version, whatever was added.
 *
 * @param first - version; undefined if there is none
 */
export function sortDefaultPairFirst(
  pairs: readonly string[],
  first: Pick<NetworkVersion, 'pairs'> | undefined,
): readonly string[] {
  const orderOf = (pair: string): number => (pair === first?.pairs[0] ? 0 : 1)
  return pairs.toSorted((a, b) => orderOf(a) - orderOf(b))
}

const CHANGE = /* @__PURE__ */ new Struct('Change', {
  Change: 'string[] pairs, string source, uint64 quietPeriod, uint16 minimum, uint64 deviation, Member[] members',
  Member: 'address signer, string name',
})

/** Equal for equal changes. */
export const getChangeId: (change: NetworkChange) => Hex = memoize((change) => {
  const members = change.members.toSorted((a, b) => (a.signer < b.signer ? -1 : 1))
  return toHex(CHANGE.hash({ ...change, pairs: change.pairs.toSorted(), members }))
})

/** The change that leads to a version, whatever was before. */
export const getVersionChange: (version: NetworkVersion) => NetworkChange = memoize((version) => {
  const { pairs, source, quietPeriod, minimum, deviation, members } = version
  const current = members.filter(({ toRound }) => toRound === 0).map(({ signer, name }) => ({ signer, name }))
  return { pairs, source, quietPeriod, minimum, deviation, members: current }
})

export function getVersionChangeId(version: NetworkVersion): Hex {
  return getChangeId(getVersionChange(version))
}

/** The version that follows `parent` by a change. Who could sign in earlier rounds stays as it was. */
export function applyChange(
  parent: NetworkVersion,
  change: NetworkChange,
  { number, firstRound }: Pick<NetworkVersion, 'number' | 'firstRound'>,
): NetworkVersion {
  const names = new Map(change.members.map(({ signer, name }) => [signer, name]))
  const kept = parent.members.flatMap((member): Member | readonly Member[] => {
    const name = names.get(member.signer) ?? member.name
    if (member.toRound !== 0 || names.has(member.signer)) return { ...member, name }
    return member.fromRound >= firstRound ? [] : { ...member, toRound: (firstRound - 1) as Round }
  })
  const joined = change.members
    .filter(({ signer }) => !kept.some((member) => member.signer === signer && member.toRound === 0))
    .map(({ signer, name }): Member => {
      const left = kept.filter((member) => member.signer === signer).map(({ toRound }) => toRound + 1)
      // The founder's network has no earlier rounds.
      const fromRound = parent.members.length === 0 ? 0 : Math.max(firstRound, ...left)
      return { signer, name, fromRound: fromRound as Round, toRound: 0 as Round }
    })
  const { members: _members, pairs, ...rest } = change
  return {
    ...parent,
    ...rest,
    pairs: pairs.toSorted(),
    parent: parent.number === 0 ? NO_VERSION : getVersionId(parent),
    number,
    firstRound,
    members: [...kept, ...joined].toSorted(compareMembers),
  }
}

/** What a network that is configured by variables has in place of a version before its first one. */
export function createConfiguredVersion(constants: NetworkConstants): NetworkVersion {
  return {
    network: constants.network,
    number: 0,
    parent: NO_VERSION,
    firstRound: 0 as Round,
    pairs: constants.pairs.toSorted(),
    source: constants.source,
    interval: constants.intervalMs,
    quietPeriod: constants.quietPeriodMs,
    minimum: constants.minimumSigners,
    maximum: constants.maximumSigners,
    deviation: Number(constants.maxDeviation),
    members: constants.signers.entries.map(memberOf).toSorted(compareMembers),
  }
}

/** The constants that a version gives to its rounds. */
export const getVersionConstants: (version: NetworkVersion) => NetworkConstants = memoize((version) => {
  return {
    network: version.network,
    pairs: version.pairs,
    source: version.source,
    intervalMs: version.interval,
    quietPeriodMs: version.quietPeriod,
    minimumSigners: version.minimum,
    maximumSigners: version.maximum,
    maxDeviation: BigInt(version.deviation),
    signers: createSignerSet(toSignerEntries(version)),
  }
})

/** What a version calls a signer; undefined when it has no name. */
export function findMemberName(version: NetworkVersion | undefined, signer: Address): string | undefined {
  return version?.members.findLast((member) => member.signer === signer)?.name || undefined
}

/** The members as GP_SIGNERS has them. */
export function toSignerEntries({ members }: Pick<NetworkVersion, 'members'>): readonly SignerEntry[] {
  return members.map(({ signer, fromRound, toRound }) => ({
    address: signer,
    fromRound: fromRound === 0 ? undefined : fromRound,
    toRound: toRound === 0 ? undefined : toRound,
  }))
}

function memberOf({ address, fromRound, toRound }: SignerEntry): Member {
  return { signer: address, name: '', fromRound: fromRound ?? (0 as Round), toRound: toRound ?? (0 as Round) }
}

/** The order of the members in a version. */
export function compareMembers(a: Member, b: Member): number {
  return a.signer === b.signer ? a.fromRound - b.fromRound : a.signer < b.signer ? -1 : 1
}

/**
 * Whether a text can be the name of a member: at most 40 characters, none of which is invisible, ends a line or changes
 * the direction of text, and no space at either end.
 */
export function isMemberName(text: string): boolean {
  return text === text.trim() && text.length <= 40 && !/[\p{C}\p{Zl}\p{Zp}]/u.test(text)
}
