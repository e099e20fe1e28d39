import * as v from 'valibot'
import { isAscending } from '../../lib/lists.ts'
import { type Result, isErr } from '../../lib/result.ts'
import { type Address, isAddress, toChecksumAddress } from '../address.ts'
import { type Hex, fromHex, isHash } from '../hex.ts'
import { getJsonFields } from '../json-schemas.ts'
import { MAX_PAIRS, MAX_SIGNATURES } from '../network.ts'
import { type Curve, recoverSigner } from '../signature.ts'
import {
  type ListedSignature,
  type Round,
  type Signature,
  type SignatureSet,
  type VerifiedSignature,
  isNonNegativeInteger,
  isPair,
  isValidName,
  listSignatures,
} from '../statement.ts'
import {
  type Member,
  NO_VERSION,
  type NetworkChange,
  type NetworkVersion,
  type VersionId,
  compareMembers,
  getVersionChange,
  getVersionId,
  isMemberName,
  isSignedMemberName,
} from './network-version.ts'
import type { SignedVersion, VersionChain } from './version-chain.ts'

/** The largest number of members in a version, including former members. */
export const MAX_MEMBERS = 1_024
const SIGNATURE_HEX = /^0x[0-9a-f]{130}$/

/** A signed network version in the form in which nodes send it, store it and serve it from the HTTP API. */
export interface SignedVersionJson {
  readonly version: NetworkVersion
  readonly signatures: readonly ListedSignature[]
}

/** The scalar fields of a version. */
const SettingsSchema = v.pipe(
  v.object(
    {
      number: wholeNumber('number'),
      firstRound: wholeNumber<Round>('firstRound'),
      interval: wholeNumber('interval'),
      quietPeriod: wholeNumber('quietPeriod'),
      minimum: wholeNumber('minimum'),
      maximum: wholeNumber('maximum'),
      deviation: wholeNumber('deviation'),
      network: v.custom<string>(isValidName, 'network is not a valid name'),
      source: v.custom<string>(isValidName, 'source is not a valid name'),
      parent: v.custom<VersionId>(isHash, 'parent is not a hash'),
    },
    describeObjectIssue('a network version'),
  ),
  v.check(({ number }) => number !== 0, 'number must not be 0'),
  v.check(({ interval }) => interval >= 1_000 && interval % 1_000 === 0, 'interval is not in whole seconds'),
  v.check(
    ({ minimum, maximum }) => minimum >= 1 && minimum <= maximum && maximum <= MAX_SIGNATURES,
    'minimum or maximum is out of range',
  ),
)

const PairsSchema = v.pipe(
  v.array(v.unknown(), 'pairs must be an array'),
  v.check((pairs) => pairs.length > 0 && pairs.length <= MAX_PAIRS, `there must be 1 to ${MAX_PAIRS} pairs`),
  v.array(v.custom<string>(isPair, 'a pair is not in the form BASE-QUOTE')),
  v.check((pairs) => isAscending(pairs), 'pairs are not in ascending order'),
)

const MemberSchema = v.pipe(
  v.object(
    {
      signer: v.custom<Address>(isAddress, "a member's signer is not a lower-case address"),
      name: v.custom<string>(
        (name) => typeof name === 'string' && isSignedMemberName(name),
        "a member's name is too long, or contains characters that are not allowed",
      ),
      fromRound: wholeNumber<Round>('fromRound'),
      toRound: wholeNumber<Round>('toRound'),
    },
    describeObjectIssue('a member'),
  ),
  v.check(
    ({ fromRound, toRound }) => toRound === 0 || fromRound <= toRound,
    ({ input }) => `the first round of ${input.signer} is after its last round`,
  ),
)

const MembersSchema = v.pipe(
  v.array(v.unknown(), 'members must be an array'),
  v.check((members) => members.length <= MAX_MEMBERS, `there are more than ${MAX_MEMBERS} members`),
  v.array(MemberSchema),
  v.check((members) => isAscending(members, (a, b) => compareMembers(a, b) < 0), 'members are not in ascending order'),
  v.check((members) => !hasOverlappingPeriods(members), 'a member has periods of membership that overlap'),
)

const ListsSchema = v.object({ pairs: PairsSchema, members: MembersSchema }, describeObjectIssue('a network version'))

export function toSignedVersionJson({ version, signatures }: SignedVersion): SignedVersionJson {
  return { version, signatures: listSignatures(signatures) }
}

/** Parses a network version, and drops any unknown fields. */
export function parseNetworkVersion(json: unknown): Result<NetworkVersion> {
  const settings = v.safeParse(SettingsSchema, json, { abortEarly: true })
  if (!settings.success) return { error: settings.issues[0].message }
  const lists = v.safeParse(ListsSchema, json, { abortEarly: true })
  if (!lists.success) return { error: lists.issues[0].message }

  // Versions are written to files and responses as they are, so keep the fields in the order of the signed struct.
  const { network, number, parent, firstRound, source, interval, quietPeriod, minimum, maximum, deviation } =
    settings.output
  const { pairs, members } = lists.output
  return {
    network,
    number,
    parent,
    firstRound,
    pairs,
    source,
    interval,
    quietPeriod,
    minimum,
    maximum,
    deviation,
    members,
  }
}

/** Parses a change, whose pairs and members may be in any order. A change is valid if a network's first version could contain it. */
export function parseNetworkChange(json: unknown): Result<NetworkChange> {
  const { members, pairs, ...settings } = getJsonFields(json)
  if (!Array.isArray(members) || !Array.isArray(pairs)) return { error: 'members or pairs are missing' }

  // Wrap the change in a placeholder version, so that the same rules validate both.
  const uncheckedMembers = members.map((member) => {
    const { signer, name } = getJsonFields(member)
    return { signer, name, fromRound: 0, toRound: 0 } as Member
  })
  const version = parseNetworkVersion({
    ...settings,
    pairs: pairs.map(String).toSorted(),
    members: uncheckedMembers.toSorted(compareMembers),
    network: 'any',
    number: 1,
    parent: NO_VERSION,
    firstRound: 0,
    interval: 1_000,
    maximum: MAX_SIGNATURES,
  })
  if (isErr(version)) return version

  const unknown = version.members.find(({ name }) => !isMemberName(name))
  if (unknown === undefined) return getVersionChange(version)
  return {
    error:
      `the name of ${toChecksumAddress(unknown.signer)} contains a character that this node's Node.js does not know. ` +
      'Upgrade Node.js and restart the node, or give that member another name',
  }
}

/**
 * Parses a signed version and verifies its signatures.
 *
 * @param signers - if given, the signatures of all other signers are skipped
 */
export function parseSignedVersion(curve: Curve, json: unknown, signers?: readonly Address[]): Result<SignedVersion> {
  const fields = getJsonFields(json)
  const version = parseNetworkVersion(fields['version'])
  if (isErr(version)) return version

  const id = getVersionId(version)
  const signatures = parseAndVerifySignatures(curve, id, fields['signatures'], signers)
  if (isErr(signatures)) return signatures
  return { id, version, signatures }
}

/** Parses a list of signed versions and verifies their signatures. Use `validateChain` to check that they form a trusted chain. */
export function parseVersionChain(curve: Curve, json: unknown): Result<VersionChain> {
  if (!Array.isArray(json)) return { error: 'the versions of a network must be an array' }
  const chain: SignedVersion[] = []
  for (const item of json) {
    const signed = parseSignedVersion(curve, item)
    if (isErr(signed)) return signed
    chain.push(signed)
  }
  return chain
}

/**
 * Parses a list of signatures of a digest, and fails if any of them is invalid.
 *
 * @param signers - if given, only their signatures are verified and returned, in this order. That limits the work, because anybody
 *   can create any number of valid signatures with other keys
 */
export function parseAndVerifySignatures(
  curve: Curve,
  digest: Hex,
  json: unknown,
  signers?: readonly Address[],
): Result<SignatureSet> {
  if (!Array.isArray(json)) return { error: 'signatures must be an array' }
  const items = signers === undefined ? json : selectBySigner(json, signers)
  const signatures = new Map<Address, Signature>()
  for (const item of items) {
    const verified = parseAndVerifySignature(curve, digest, item)
    if (isErr(verified)) return verified
    signatures.set(verified.signer, verified.signature)
  }
  return signatures
}

/**
 * Returns the valid signatures in a list. Invalid ones are ignored, because they do no harm if enough others are valid.
 *
 * @param areEnough - stops the verification early by returning true. By default, all signatures are verified
 */
export function collectValidSignatures(
  curve: Curve,
  digest: Hex,
  json: unknown,
  areEnough: (signers: Iterable<Address>) => boolean = () => false,
): SignatureSet {
  const signatures = new Map<Address, Signature>()
  if (!Array.isArray(json)) return signatures

  // Without a limit, the author of the list could keep the verifier busy with invalid signatures.
  for (const item of json.slice(0, MAX_MEMBERS)) {
    const verified = parseAndVerifySignature(curve, digest, item)
    if (isErr(verified)) continue
    signatures.set(verified.signer, verified.signature)
    if (areEnough(signatures.keys())) break
  }
  return signatures
}

/** Parses an object with the fields `signer` and `signature`, and verifies that this signer has signed the digest. */
export function parseAndVerifySignature(curve: Curve, digest: Hex, json: unknown): Result<VerifiedSignature> {
  const { signer, signature: hex } = getJsonFields(json)
  if (typeof hex !== 'string' || !SIGNATURE_HEX.test(hex)) return { error: 'a signature is not 65 bytes' }

  const signature = fromHex(hex)
  const recovered = recoverSigner(curve, { id: digest, signature })
  if (isErr(recovered)) return { error: `a signature is invalid: ${recovered.error}` }
  if (recovered.signer !== signer) return { error: `a signature is by ${recovered.signer}, not by its stated signer` }
  return { signer: recovered.signer, signature }
}

/** Picks the list items of the given signers, without verifying them. If a signer is listed twice, the last item is used. */
function selectBySigner(items: readonly unknown[], signers: readonly Address[]): readonly unknown[] {
  const bySigner = new Map(items.map((item) => [getJsonFields(item)['signer'], item]))
  return signers.filter((signer) => bySigner.has(signer)).map((signer) => bySigner.get(signer))
}

/** Whether a signer has two entries that share a round. The members must be sorted. */
function hasOverlappingPeriods(members: readonly Member[]): boolean {
  return members.some(({ signer, fromRound }, index) => {
    const previous = members[index - 1]
    return previous?.signer === signer && (previous.toRound === 0 || previous.toRound >= fromRound)
  })
}

function wholeNumber<T extends number = number>(field: string): v.GenericSchema<T> {
  return v.custom<T>(isNonNegativeInteger, `${field} is not a whole number`)
}

/** valibot reports a value that isn't an object and a missing field as the same kind of issue. This gives each its own message. */
function describeObjectIssue(subject: string): (issue: v.ObjectIssue) => string {
  return ({ path }) => {
    const missingField = path?.[0].key
    return typeof missingField === 'string' ? `${missingField} is missing` : `${subject} must be an object`
  }
}
