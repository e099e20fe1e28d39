// A network's members and settings form a chain of signed *versions*. Members vote on a *change*, which despite its name is a full
// snapshot of the settings and members that can change, and not a difference. Applying a change to a version gives the next version.

import { memoize } from '../../lib/memoize.ts'
import type { Address } from '../address.ts'
import { Struct } from '../eip712.ts'
import { type Hex, ZERO_HASH, toHex } from '../hex.ts'
import type { NetworkSettings } from '../network.ts'
import { type SignerEntry, createConfiguredSigners, createSignerSet } from '../signer-set.ts'
import type { Round } from '../statement.ts'

/** The EIP-712 digest of a {@link NetworkVersion}. Members sign it, and users pin it as the network's fingerprint. */
export type VersionId = Hex & { readonly __brand: 'VersionId' }

/** The `parent` of a network's first version. */
export const NO_VERSION = ZERO_HASH as VersionId

const MAX_NAME_LENGTH = 40

/** One period of membership in a network. A signer that left and came back has two entries. */
export interface Member {
  readonly signer: Address
  /** Untrusted text, which may be empty. */
  readonly name: string
  /** The first round in which the member may sign, or 0 if it could sign from the beginning. */
  readonly fromRound: Round
  /** The last round in which the member may sign, or 0 if it is still a member. */
  readonly toRound: Round
}

/**
 * The settings and members of a network from a certain round on. The members of the previous version sign it. Its JSON has exactly
 * the fields that are signed, so that any Ethereum library can verify it.
 */
export interface NetworkVersion {
  readonly network: string
  /** Increases with each version, but not always by one, because each failed attempt to agree on a version uses up a number. */
  readonly number: number
  readonly parent: VersionId
  readonly firstRound: Round
  /** Sorted in ascending order. */
  readonly pairs: readonly string[]
  readonly source: string
  /** The length of a round in milliseconds. */
  readonly interval: number
  /** How long a statement with a quorum waits for further signatures before it is written, in milliseconds. */
  readonly quietPeriod: number
  /** The quorum: the number of signatures that a price needs. */
  readonly minimum: number
  /** The largest number of signatures that a statement collects. */
  readonly maximum: number
  /** The largest price difference at which a signer co-signs, as a fraction multiplied by `DEVIATION_SCALE`. */
  readonly deviation: number
  /**
   * Sorted by {@link compareMembers}. The list includes former members, so the newest version alone shows who could sign in any
   * round.
   */
  readonly members: readonly Member[]
}

export const NETWORK_VERSION = /* @__PURE__ */ new Struct('NetworkVersion', {
  NetworkVersion:
    'string network, uint64 number, bytes32 parent, uint64 firstRound, string[] pairs, string source, uint64 interval, uint64 quietPeriod, uint16 minimum, uint16 maximum, uint64 deviation, Member[] members',
  Member: 'address signer, string name, uint64 fromRound, uint64 toRound',
})

/** Returns the id of a version. The result is cached, because hashing a long list of members takes milliseconds. */
export const getVersionId: (version: NetworkVersion) => VersionId = memoize(
  (version) => NETWORK_VERSION.computeDigest(version.network, version) as VersionId,
)

/**
 * What members vote on. Despite the name, this is not a difference: it is a full snapshot of the members and changeable settings that
 * the next version will have.
 */
export interface NetworkChange extends Pick<
  NetworkVersion,
  'pairs' | 'source' | 'quietPeriod' | 'minimum' | 'deviation'
> {
  /** The members after the change, without former members. */
  readonly members: readonly Pick<Member, 'signer' | 'name'>[]
}

/**
 * Moves the default pair to the front. The default pair is used when a request doesn't specify one. It is the first pair of the
 * network's first version, so that adding pairs doesn't change it.
 */
export function sortDefaultPairFirst(
  pairs: readonly string[],
  firstVersion: Pick<NetworkVersion, 'pairs'> | undefined,
): readonly string[] {
  const defaultPair = firstVersion?.pairs[0]
  const isDefault = (pair: string): boolean => pair === defaultPair
  return [...pairs.filter(isDefault), ...pairs.filter((pair) => !isDefault(pair))]
}

const CHANGE = /* @__PURE__ */ new Struct('Change', {
  Change: 'string[] pairs, string source, uint64 quietPeriod, uint16 minimum, uint64 deviation, Member[] members',
  Member: 'address signer, string name',
})

/** Returns a hash that identifies a change, regardless of the order of its pairs and members. */
export const getChangeId: (change: NetworkChange) => Hex = memoize((change) => {
  const members = change.members.toSorted((a, b) => (a.signer < b.signer ? -1 : 1))
  return toHex(CHANGE.hash({ ...change, pairs: change.pairs.toSorted(), members }))
})

/** Returns the full snapshot of a version's changeable settings and current members, which is the change that led to it. */
export const getVersionChange: (version: NetworkVersion) => NetworkChange = memoize((version) => {
  const { pairs, source, quietPeriod, minimum, deviation } = version
  const members = version.members.filter(isCurrentMember).map(({ signer, name }) => ({ signer, name }))
  return { pairs, source, quietPeriod, minimum, deviation, members }
})

export function getVersionChangeId(version: NetworkVersion): Hex {
  return getChangeId(getVersionChange(version))
}

/** Creates the version that results from applying a change to `parent`. It never alters who could sign in earlier rounds. */
export function applyChange(
  parent: NetworkVersion,
  change: NetworkChange,
  { number, firstRound }: Pick<NetworkVersion, 'number' | 'firstRound'>,
): NetworkVersion {
  const existing = updateExistingMembers(parent, change, firstRound)
  const added: Member[] = []
  for (const { signer, name } of change.members) {
    const periods = existing.filter((member) => member.signer === signer)
    if (periods.some(isCurrentMember)) continue

    // The first members of a new network may sign in any round. A returning member starts after its earlier periods have ended.
    const isNewNetwork = parent.members.length === 0
    const fromRound = isNewNetwork ? 0 : Math.max(firstRound, ...periods.map(({ toRound }) => toRound + 1))
    added.push({ signer, name, fromRound: fromRound as Round, toRound: 0 as Round })
  }

  return {
    ...parent,
    ...change,
    pairs: change.pairs.toSorted(),
    // Version 0 is only a placeholder for the initial settings, so the first real version has no parent.
    parent: parent.number === 0 ? NO_VERSION : getVersionId(parent),
    number,
    firstRound,
    members: [...existing, ...added].toSorted(compareMembers),
  }
}

/** Returns the parent's member entries with their new names, and ends the membership of those that the change removes. */
function updateExistingMembers(parent: NetworkVersion, change: NetworkChange, firstRound: Round): readonly Member[] {
  const newNames = new Map(change.members.map(({ signer, name }) => [signer, name]))
  const members: Member[] = []
  for (const member of parent.members) {
    const isBeingRemoved = isCurrentMember(member) && !newNames.has(member.signer)
    if (!isBeingRemoved) {
      members.push({ ...member, name: newNames.get(member.signer) ?? member.name })
      continue
    }
    // A member that is removed before its first round leaves no entry behind.
    if (member.fromRound < firstRound) members.push({ ...member, toRound: (firstRound - 1) as Round })
  }
  return members
}

function isCurrentMember({ toRound }: Member): boolean {
  return toRound === 0
}

/** Creates the unsigned version 0 that stands for a static configuration, so that a first real version can follow from it. */
export function createConfiguredVersion(settings: NetworkSettings): NetworkVersion {
  return {
    network: settings.network,
    number: 0,
    parent: NO_VERSION,
    firstRound: 0 as Round,
    pairs: settings.pairs.toSorted(),
    source: settings.source,
    interval: settings.intervalMs,
    quietPeriod: settings.quietPeriodMs,
    minimum: settings.minimumSigners,
    maximum: settings.maximumSigners,
    deviation: Number(settings.maxDeviation),
    members: settings.signers.entries.map(toMember).toSorted(compareMembers),
  }
}

/** Returns the network settings for the rounds in which a version applies. */
export const getVersionSettings: (version: NetworkVersion) => NetworkSettings = memoize((version) => {
  const entries = toSignerEntries(version)
  return {
    network: version.network,
    pairs: version.pairs,
    source: version.source,
    intervalMs: version.interval,
    quietPeriodMs: version.quietPeriod,
    minimumSigners: version.minimum,
    maximumSigners: version.maximum,
    maxDeviation: BigInt(version.deviation),
    // Version 0 is not signed, and stands for a node's configuration.
    signers: version.number === 0 ? createConfiguredSigners(entries) : createSignerSet(entries),
  }
})

/** Returns static settings as a version stores them. That drops a first round of 0, which changes the hash of the signers. */
export function normalizeSettings(settings: NetworkSettings): NetworkSettings {
  return getVersionSettings(createConfiguredVersion(settings))
}

/** Returns the name that a version gives to a signer, or undefined if the signer is unknown or its name is empty. */
export function findMemberName(version: NetworkVersion | undefined, signer: Address): string | undefined {
  const name = version?.members.findLast((member) => member.signer === signer)?.name
  return name === '' ? undefined : name
}

/** Converts members to the form of the entries in GP_SIGNERS. */
export function toSignerEntries({ members }: Pick<NetworkVersion, 'members'>): readonly SignerEntry[] {
  return members.map(({ signer, fromRound, toRound }) => ({
    address: signer,
    fromRound: fromRound === 0 ? undefined : fromRound,
    toRound: toRound === 0 ? undefined : toRound,
  }))
}

function toMember({ address, fromRound, toRound }: SignerEntry): Member {
  return { signer: address, name: '', fromRound: fromRound ?? (0 as Round), toRound: toRound ?? (0 as Round) }
}

/** Defines the order of the members in a version: by address, and then by first round. */
export function compareMembers(a: Member, b: Member): number {
  if (a.signer === b.signer) return a.fromRound - b.fromRound
  return a.signer < b.signer ? -1 : 1
}

/**
 * Whether a string is a valid member name. It must have at most 40 characters and no leading or trailing whitespace, and none of
 * its characters may be invisible, break the line or change the direction of text.
 */
export function isMemberName(text: string): boolean {
  return text === text.trim() && text.length <= MAX_NAME_LENGTH && !/[\p{C}\p{Zl}\p{Zp}]/u.test(text)
}

/**
 * Code points that this JavaScript engine doesn't know, and that a later version of Unicode may make visible
 * characters.
 */
const FUTURE_CHARACTERS = /(?![\p{Default_Ignorable_Code_Point}\p{Noncharacter_Code_Point}])\p{Unassigned}/gu

/**
 * Whether a name is valid in a version that others have signed. Their engines may know characters that this one
 * doesn't, such as a new emoji. Before signing a name, use {@link isMemberName}, because other signers may not know such a
 * character either.
 */
export function isSignedMemberName(text: string): boolean {
  return isMemberName(text.replace(FUTURE_CHARACTERS, (character) => '?'.repeat(character.length)))
}

/** Whether this node may approve or sign the names in a change or a version. */
export function hasValidNames({ members }: Pick<NetworkChange, 'members'>): boolean {
  return members.every(({ name }) => isMemberName(name))
}
