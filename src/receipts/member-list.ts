import { InvalidDataError } from '../lib/errors.ts'
import { isErr } from '../lib/result.ts'
import { type NetworkVersion, NO_VERSION, type VersionId } from '../protocol/members/network-version.ts'
import {
  type SignedVersion,
  type VersionChain,
  findContradiction,
  validateSuccessor,
} from '../protocol/members/version-chain.ts'
import { parseSignedVersion } from '../protocol/members/version-json.ts'
import { recoverAddress } from '../protocol/recover-address.ts'
import type { SignerSet } from '../protocol/signer-set.ts'

/**
 * The network versions in a file, from which its page takes the signers' names. Each entry is one version together with its
 * ancestors. They usually form a single chain, but a database also keeps versions that a repeated attempt has replaced.
 */
export type MemberList = readonly VersionChain[]

/**
 * Verifies that each version is signed by the members who had to sign it. Anyone can create such a list with keys of their
 * own, so only {@link isConfirmedBy} shows that the names are right.
 *
 * @param json - untrusted, in the format of `/v1/network/versions`
 * @throws {InvalidDataError} if a version is malformed, belongs to another network, or is not properly signed
 */
export function verifyMemberList(json: unknown, network: string): MemberList {
  if (!Array.isArray(json)) throw new InvalidDataError('its member list is malformed')
  const chains = new Map<VersionId, VersionChain>([[NO_VERSION, []]])
  return json.map((item: unknown) => {
    const signed = parseSignedVersion({ recover: recoverAddress }, item)
    if (isErr(signed)) throw new InvalidDataError(`its member list is invalid: ${signed.error}`)
    const ancestors = chains.get(signed.version.parent)
    const problem = findProblem(signed, ancestors, network)
    if (problem !== undefined) {
      throw new InvalidDataError(`version ${signed.version.number} of its member list is invalid: ${problem}`)
    }
    const chain = [...(ancestors ?? []), signed]
    chains.set(signed.id, chain)
    return chain
  })
}

function findProblem(signed: SignedVersion, ancestors: VersionChain | undefined, network: string): string | undefined {
  if (signed.version.network !== network) return `it belongs to the network ${signed.version.network}`
  if (ancestors === undefined) return 'the version before it is missing'
  const parent = ancestors.at(-1)
  return parent === undefined ? findFirstVersionProblem(signed) : validateSuccessor(parent.version, signed)?.error
}

/**
 * All members sign the first version of a newly created network. But if the network was statically configured until then, a
 * majority of the configured signers is enough. The version lists those signers, including any that it removes.
 */
function findFirstVersionProblem({ version, signatures }: SignedVersion): string | undefined {
  const { members, firstRound } = version
  const earlierMembers = members.filter(({ fromRound, toRound }) => {
    const hadJoined = fromRound === 0 || fromRound < firstRound
    return hadJoined && (toRound === 0 || toRound === firstRound - 1)
  })
  const needed = Math.floor(earlierMembers.length / 2) + 1
  const signedBy = [...signatures.keys()].filter((signer) => members.some((member) => member.signer === signer))
  return signedBy.length < needed ? `${signedBy.length} of its members signed it, but ${needed} must` : undefined
}

export function findNewestVersion(memberList: MemberList): NetworkVersion | undefined {
  return memberList.at(-1)?.at(-1)?.version
}

/** Returns whether every version in a file belongs to the network whose versions the reader trusts. */
export function isConfirmedBy(memberList: MemberList, trusted: VersionChain): boolean {
  const trustedNames = new Set(trusted.flatMap(listNames))
  return memberList.every((chain) => {
    if (findContradiction(trusted, chain) !== undefined) return false
    if (chain[0]?.id === trusted[0]?.id) return true
    // A repeated attempt gives the first version a second id, but no other names.
    return chain.flatMap(listNames).every((name) => trustedNames.has(name))
  })
}

function listNames({ version }: SignedVersion): readonly string[] {
  return version.members.map(({ signer, name }) => `${signer} ${name}`)
}

/** How far a reader can rely on the names in a file. `none` means that it contains no names. */
export type NameStatus = 'none' | 'confirmed' | 'unconfirmed' | 'signed-by-strangers'

interface ReaderKnowledge {
  /** Whether the reader has a fingerprint, with which {@link isConfirmedBy} has accepted the list. */
  readonly isPinned: boolean
  /** Undefined if the reader has not said whom to trust. */
  readonly signers: SignerSet | undefined
}

export function getNameStatus(memberList: MemberList, { isPinned, signers }: ReaderKnowledge): NameStatus {
  const members = findNewestVersion(memberList)?.members ?? []
  if (members.every(({ name }) => name === '')) return 'none'
  if (isPinned) return 'confirmed'
  if (signers === undefined) return 'unconfirmed'
  // An honest list can fail this test too, if its last version replaced all signers at once.
  const hasTrustedSignature = memberList
    .flat()
    .some(({ signatures }) => signers.entries.some(({ address }) => signatures.has(address)))
  return hasTrustedSignature ? 'unconfirmed' : 'signed-by-strangers'
}
