import { isAscending } from '../../lib/lists.ts'
import { type Result, isErr } from '../../lib/result.ts'
import { type Address, isAddress } from '../address.ts'
import { type Hex, fromHex, isHash } from '../hex.ts'
import { MAX_PAIRS, MAX_SIGNATURES } from '../network.ts'
import {
  type Member,
  type NetworkChange,
  type NetworkVersion,
  NETWORK_VERSION,
  NO_VERSION,
  getVersionChange,
  compareMembers,
  isMemberName,
  getVersionId,
} from './network-version.ts'
import { type Curve, recoverSigner } from '../signature.ts'
import {
  type ListedSignature,
  type Signature,
  type SignatureSet,
  type VerifiedSignature,
  isNonNegativeInteger,
  isValidName,
  isPair,
  listSignatures,
} from '../statement.ts'
import type { SignedVersion, VersionChain } from './version-chain.ts'

/** More members than this, former ones included, are not accepted. */
const MAX_MEMBERS = 1_024

/** A signed version as nodes send and store it, and as the HTTP API has it. */
export interface SignedVersionJson {
  readonly version: NetworkVersion
  readonly signatures: readonly ListedSignature[]
}

export function toSignedVersionJson({ version, signatures }: SignedVersion): SignedVersionJson {
  return { version, signatures: listSignatures(signatures) }
}

/** Reads a signed version, and verifies its signatures: all, or those of `signers`. */
export function parseSignedVersion(curve: Curve, json: unknown, signers?: readonly Address[]): Result<SignedVersion> {
  const { version: text, signatures: listed } = (json ?? {}) as Partial<SignedVersionJson>
  const version = parseNetworkVersion(text)
  if (isErr(version)) return version
  const id = getVersionId(version)
  const signatures = parseAndVerifySignatures(curve, id, listed, signers)
  return isErr(signatures) ? signatures : { id, version, signatures }
}

/** Reads versions, oldest first, and verifies their signatures. It does not check whether they follow each other. */
export function parseVersionChain(curve: Curve, json: unknown): Result<VersionChain> {
  if (!Array.isArray(json)) return { error: 'the versions of a network are an array' }
  const chain: SignedVersion[] = []
  for (const item of json) {
    const signed = parseSignedVersion(curve, item)
    if (isErr(signed)) return signed
    chain.push(signed)
  }
  return chain
}

/**
 * Reads signatures over a digest, and verifies them.
 *
 * @param signers - whose signatures to read, in this order: anybody can make any number of others. @default all
 */
export function parseAndVerifySignatures(
  curve: Curve,
  id: Hex,
  json: unknown,
  signers?: readonly Address[],
): Result<SignatureSet> {
  if (!Array.isArray(json)) return { error: 'signatures are an array' }
  const bySigner = new Map(json.map((item: Partial<ListedSignature> | null) => [item?.signer, item]))
  const set = new Map<Address, Signature>()
  for (const item of signers?.flatMap((signer) => bySigner.get(signer) ?? []) ?? json) {
    const signed = parseAndVerifySignature(curve, id, item)
    if (isErr(signed)) return signed
    set.set(signed.signer, signed.signature)
  }
  return set
}

/**
 * The valid signatures in a list. All others are ignored: a damaged one does no harm beside enough valid ones.
 *
 * @param areEnough - ends it when these have signed. @default all signatures are read
 */
export function collectValidSignatures(
  curve: Curve,
  digest: Hex,
  json: unknown,
  areEnough: (signers: Iterable<Address>) => boolean = () => false,
): SignatureSet {
  const set = new Map<Address, Signature>()
  // Whoever made the list could otherwise keep its readers busy with invalid ones.
  for (const item of Array.isArray(json) ? json.slice(0, MAX_MEMBERS) : []) {
    const signed = parseAndVerifySignature(curve, digest, item)
    if (isErr(signed)) continue
    set.set(signed.signer, signed.signature)
    if (areEnough(set.keys())) break
  }
  return set
}

/** Reads a signature over a digest, and verifies that it is by the signer that it names. */
export function parseAndVerifySignature(curve: Curve, digest: Hex, json: unknown): Result<VerifiedSignature> {
  const { signer, signature: text } = (json ?? {}) as Partial<ListedSignature>
  if (typeof text !== 'string' || !/^0x[0-9a-f]{130}$/.test(text)) return { error: 'a signature is not 65 bytes' }
  const signature = fromHex(text)
  const recovered = recoverSigner(curve, { id: digest, signature })
  if (isErr(recovered)) return { error: `a signature is invalid: ${recovered.error}` }
  if (recovered.signer !== signer)
    return { error: `a signature is by ${recovered.signer}, not by the signer that it names` }
  return { signer, signature }
}

/** Reads a version from JSON. @returns what is wrong with it, when it is none */
export function parseNetworkVersion(json: unknown): Result<NetworkVersion> {
  const value = json as NetworkVersion
  const fault = versionFault(value)
  if (fault !== undefined) return { error: fault }
  // Without what else is in the JSON.
  const names = NETWORK_VERSION.types.NetworkVersion.map(({ name }) => [name, value[name]])
  const members = value.members.map(({ signer, name, fromRound, toRound }) => ({ signer, name, fromRound, toRound }))
  return { ...Object.fromEntries(names), members } as NetworkVersion
}

function versionFault(value: NetworkVersion): string | undefined {
  if (typeof value !== 'object' || value === null) return 'a version of a network is an object'
  for (const { name, type } of NETWORK_VERSION.types.NetworkVersion) {
    if (type.startsWith('uint') && !isNonNegativeInteger(value[name])) return `${name} is not a whole number`
  }
  const { network, pairs, source, interval, minimum, maximum, members, number, parent } = value
  if (!isValidName(network)) return 'network is no valid name'
  if (!isValidName(source)) return 'source is no valid name'
  if (number === 0) return 'number is 0'
  if (!isHash(parent)) return 'parent is no hash'
  if (interval < 1_000 || interval % 1_000 !== 0) return 'interval is not in whole seconds'
  if (minimum < 1 || minimum > maximum || maximum > MAX_SIGNATURES) return 'minimum or maximum is out of range'
  if (!Array.isArray(pairs) || pairs.length === 0 || pairs.length > MAX_PAIRS) return 'pairs are too few or too many'
  if (!pairs.every(isPair)) return 'a pair is not BASE-QUOTE'
  if (!isAscending(pairs)) return 'pairs are not in ascending order'
  if (!Array.isArray(members) || members.length > MAX_MEMBERS) return 'members are missing or too many'
  return membersFault(members)
}

function membersFault(members: readonly Member[]): string | undefined {
  for (const member of members) {
    if (typeof member !== 'object' || member === null) return 'a member is an object'
    const { signer, name, fromRound, toRound } = member
    if (!isAddress(signer)) return 'a member has no address in lower case'
    if (typeof name !== 'string' || !isMemberName(name))
      return `the name of ${signer} has characters that are not allowed`
    if (!isNonNegativeInteger(fromRound) || !isNonNegativeInteger(toRound))
      return `the rounds of ${signer} are not whole numbers`
    if (toRound !== 0 && fromRound > toRound) return `the first round of ${signer} is after its last`
  }
  if (!isAscending(members, (a, b) => compareMembers(a, b) < 0)) return 'members are not in ascending order'
  const overlaps = members.some(({ signer, fromRound }, index) => {
    const before = members[index - 1]
    return before?.signer === signer && (before.toRound === 0 || before.toRound >= fromRound)
  })
  return overlaps ? 'a member has rounds that overlap' : undefined
}

/**
 * Reads a change from JSON, in whatever order its pairs and members are. It is one if it could lead to the first version of a
 * network.
 */
export function parseNetworkChange(json: unknown): Result<NetworkChange> {
  const { members, pairs, ...rest } = (json ?? {}) as Partial<NetworkChange>
  if (!Array.isArray(members) || !Array.isArray(pairs)) return { error: 'members or pairs are missing' }
  const entries = members.map((member: Member | null) => {
    return { signer: member?.signer, name: member?.name, fromRound: 0, toRound: 0 } as Member
  })
  const version = parseNetworkVersion({
    ...rest,
    pairs: pairs.map(String).toSorted(),
    network: 'any',
    number: 1,
    parent: NO_VERSION,
    firstRound: 0,
    interval: 1_000,
    maximum: MAX_SIGNATURES,
    members: entries.toSorted(compareMembers),
  })
  return isErr(version) ? version : getVersionChange(version)
}
