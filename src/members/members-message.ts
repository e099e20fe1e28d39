import type { VerificationBudget } from '../core/gossip/signature-verifier.ts'
import { unwrap } from '../lib/result.ts'
import { type JsonObject, decodeJsonObject, isObject, parseObjectArray } from '../lib/json.ts'
import { type Address, isAddress } from '../protocol/address.ts'
import { isHash, toHex } from '../protocol/hex.ts'
import { type NetworkChange, type VersionId, isMemberName, getVersionId } from '../protocol/members/network-version.ts'
import type { Curve } from '../protocol/signature.ts'
import { isNonNegativeInteger } from '../protocol/statement.ts'
import {
  type SignedVersion,
  type TrustRoot,
  type VersionChain,
  getElectors,
} from '../protocol/members/version-chain.ts'
import {
  type SignedVersionJson,
  parseNetworkChange,
  parseAndVerifySignature,
  parseSignedVersion,
  parseNetworkVersion,
  toSignedVersionJson,
} from '../protocol/members/version-json.ts'
import {
  MAX_LIST_ITEMS,
  toApprovalJson,
  toCertificateJson,
  toProposedVersionJson,
  parseApprovals,
  parseCertificates,
} from './approval-json.ts'
import type { PendingVersion } from './attempt-pool.ts'
import { type SignedJoinRequest, getJoinRequestData } from './join-requests.ts'
import { type ProposedVersion, NextVersion } from './next-version.ts'

export const MEMBERS_PROTOCOL = {
  name: '/gossip-price/members/1',
  requestLimit: 1_048_576,
  responseLimit: 16_777_216,
} as const

/** What two nodes tell each other of the members of their network. */
export interface MembersMessage {
  readonly network: string
  /** The signer that the sender claims to be, or null if it has none. Release 0.2 doesn't send this field. */
  readonly sender?: Address | null | undefined
  /** The newest version that the sender has. */
  readonly newest: VersionId | null
  /** Versions that the receiver may lack, oldest first. */
  readonly versions: VersionChain
  readonly pending: PendingVersion
  readonly requests: readonly SignedJoinRequest[]
}

/** JSON, since it is rare, and other implementations and the HTTP API have versions as JSON, too. */
export function encodeMembersMessage({
  network,
  sender,
  newest,
  versions,
  pending,
  requests,
}: MembersMessage): Uint8Array {
  const json = {
    network,
    sender,
    newest,
    versions: versions.map(toSignedVersionJson),
    changes: pending.changes,
    approvals: pending.approvals.map(toApprovalJson),
    proposed: pending.proposed.map(toProposedVersionJson),
    certificates: pending.certificates?.map(toCertificateJson),
    requests: requests.map(({ signer, signature, ...request }) => ({
      ...request,
      signer,
      signature: toHex(signature),
    })),
  }
  return new TextEncoder().encode(JSON.stringify(json))
}

/** What a node can use of the messages of its peers. */
export interface MembersMessageContext {
  readonly network: string
  readonly root: TrustRoot
  readonly chain: VersionChain
  readonly next: NextVersion
  /** Versions that somebody trusted has named: those that lead to one are trusted by their hashes. */
  readonly pins: readonly VersionId[]
  /** For requests to join: anybody can sign them. */
  readonly budget: VerificationBudget
}

/**
 * Reads a message, and verifies what this node can use of it. Anybody can make any number of valid signatures, so only those of
 * members are verified, and requests to join while there is time.
 *
 * @throws when anything that is read is malformed or invalid
 */
export function decodeMembersMessage(curve: Curve, bytes: Uint8Array, wanted: MembersMessageContext): MembersMessage {
  const { network, budget } = wanted
  const json = parse(bytes, network)
  const newest = json['newest'] as VersionId | null
  if (newest !== null && !isHash(newest)) throw new Error('newest is no hash')
  const sender = json['sender'] as Address | null | undefined
  if (sender !== undefined && sender !== null && !isAddress(sender)) throw new Error('sender is no address')
  const { versions, next } = readOfferedVersions(curve, versionsIn(json), wanted)
  const electorate = { network, electors: next.electors, parentId: next.parentId }
  return {
    network,
    sender,
    newest,
    versions,
    pending: {
      changes: parseObjectArray(json['changes'], MAX_LIST_ITEMS).map((change): NetworkChange =>
        unwrap(parseNetworkChange(change)),
      ),
      approvals: parseApprovals(curve, json['approvals'], electorate),
      proposed: parseObjectArray(json['proposed'], MAX_LIST_ITEMS)
        .filter(isVersion)
        .filter(({ version }) => version.parent === next.parentId)
        .map((proposed): ProposedVersion => {
          const { id, version, signatures } = readDecidedVersion(curve, proposed, next)
          if (signatures.size === 0) throw new Error('nobody who decides has signed a proposed version')
          return { id, version, signatures, approvals: parseApprovals(curve, proposed['approvals'], electorate) }
        }),
      certificates: parseCertificates(curve, json['certificates'] ?? [], electorate),
    },
    requests: parseObjectArray(json['requests'], MAX_LIST_ITEMS).flatMap((request) =>
      budget.hasTime() ? [budget.spend(() => readJoinRequest(curve, request, network))] : [],
    ),
  }
}

/**
 * The versions in a message, of which nothing is verified.
 *
 * @throws when it is malformed, or about another network
 */
export function decodeUnverifiedVersions(bytes: Uint8Array, network: string): readonly SignedVersionJson[] {
  return versionsIn(parse(bytes, network))
}

function versionsIn({ versions }: JsonObject): readonly SignedVersionJson[] {
  if (!Array.isArray(versions) || !versions.every(isVersion)) throw new Error('versions are malformed')
  return versions
}

function isVersion(item: Partial<SignedVersionJson> | null): item is JsonObject & SignedVersionJson {
  return isObject(item?.version)
}

function parse(bytes: Uint8Array, network: string): JsonObject {
  const json = decodeJsonObject(bytes)
  // Before anything is verified, since signatures of another network are about something else.
  if (json['network'] !== network) throw new Error('it is about another network')
  return json
}

function readJoinRequest(curve: Curve, json: JsonObject, network: string): SignedJoinRequest {
  const { name, requestedAt } = json as unknown as SignedJoinRequest
  if (typeof name !== 'string' || !isMemberName(name) || !isNonNegativeInteger(requestedAt)) {
    throw new Error('a request to join is malformed')
  }
  const request = { name, requestedAt }
  return { ...request, ...unwrap(parseAndVerifySignature(curve, getJoinRequestData(network, request).digest, json)) }
}

/**
 * Reads the versions that a peer has sent. Anybody can make versions with members of their own, so this ends with the first one
 * that those who decide on it have not signed: neither its members nor what follows it is worth any time.
 *
 * @returns `next`: the rules for what follows the last one that counts
 */
function readOfferedVersions(
  curve: Curve,
  json: readonly SignedVersionJson[],
  { root, chain, next: own, pins }: MembersMessageContext,
): { readonly versions: VersionChain; readonly next: NextVersion } {
  const trusted = idsLeadingTo([...pins, ...chain.map(({ id }) => id)], json)
  const versions: SignedVersion[] = []
  let next = own
  for (const item of json) {
    const last = versions.at(-1)
    if (last !== undefined && item.version.parent !== last.id) throw new Error('versions do not follow each other')
    const parent = chain.findIndex(({ id }) => id === item.version.parent)
    const rules = last === undefined ? new NextVersion({ root }, chain.slice(0, parent + 1)) : next
    const read = readDecidedVersion(curve, item, rules)
    const isTrusted = trusted.has(read.id)
    // Other nodes may need all signatures that it has.
    const signers = read.version.members.map(({ signer }) => signer)
    versions.push(isTrusted ? unwrap(parseSignedVersion(curve, item, signers)) : read)
    if (!isTrusted && !isDecided(read, rules)) break
    next = new NextVersion({ root }, versions)
  }
  return { versions, next }
}

/** Reads a version with the signatures of those who decide on it: once the founder has signed the first one, all its members. */
function readDecidedVersion(
  curve: Curve,
  json: SignedVersionJson,
  { founder, electors }: Pick<NextVersion, 'founder' | 'electors'>,
): SignedVersion {
  const signed = unwrap(parseSignedVersion(curve, json, electors))
  const isFounded = founder !== undefined && signed.signatures.has(founder)
  return isFounded ? unwrap(parseSignedVersion(curve, json, getElectors(signed.version))) : signed
}

function isDecided({ version, signatures }: SignedVersion, { founder, approvalsNeeded: needed }: NextVersion): boolean {
  return founder === undefined
    ? signatures.size >= needed
    : getElectors(version).every((signer) => signatures.has(signer))
}

/** The ids of these versions, and of all before them. Hashing takes time, so only what the next one names is hashed. */
function idsLeadingTo(ids: readonly VersionId[], json: readonly SignedVersionJson[]): ReadonlySet<VersionId> {
  const known = new Set(ids)
  for (const [index, { version }] of [...json.entries()].toReversed()) {
    const next = json[index + 1]?.version.parent
    if (next !== undefined && !known.has(next)) continue
    const id = getVersionId(unwrap(parseNetworkVersion(version)))
    if (next === undefined ? known.has(id) : next === id) known.add(version.parent)
    else if (next !== undefined) break
  }
  return known
}
