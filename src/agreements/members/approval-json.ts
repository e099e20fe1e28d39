import * as v from 'valibot'
import { InvalidDataError } from '../../lib/errors.ts'
import { type JsonObject, parseObjectArray } from '../../lib/json.ts'
import { unwrap } from '../../lib/result.ts'
import { type Address, isAddress } from '../../protocol/address.ts'
import { type Hex, isHash, toHex } from '../../protocol/hex.ts'
import { type SignedApproval, getApprovalData } from '../../protocol/members/approval.ts'
import type { VersionId } from '../../protocol/members/network-version.ts'
import {
  parseAndVerifySignature,
  parseSignedVersion,
  parseNetworkVersion,
  toSignedVersionJson,
} from '../../protocol/members/version-json.ts'
import type { Curve } from '../../protocol/signature.ts'
import { isNonNegativeInteger } from '../../protocol/statement.ts'
import { type Certificate, MAX_CERTIFICATES } from './certificates.ts'
import type { ProposedVersion } from './next-version.ts'

// Converts approvals and certificates to and from the JSON that is used in members messages and in network.json. An approval is a
// member's signed vote for a network change, and a certificate proves that an attempt at a change had enough approvals.

/** The maximum length of a list in a members message. */
export const MAX_LIST_ITEMS = 256

/** The *electors* are the members that vote on a change. Signatures by other keys aren't verified, because anybody can create them. */
interface Electorate {
  readonly network: string
  readonly electors: readonly Address[]
}

/** The signed fields of an approval. The JSON omits `network`, because the enclosing message or file specifies it. */
const ApprovalSchema = v.object({
  parent: v.custom<VersionId>(isHash),
  number: v.custom<number>(isNonNegativeInteger),
  leader: v.custom<Address>(isAddress),
  change: v.custom<Hex>(isHash),
  signedNumber: v.custom<number>(isNonNegativeInteger),
  signedChange: v.custom<Hex>(isHash),
})

export function toApprovalJson({ approval, signer, signature }: SignedApproval): JsonObject {
  const { network: _network, ...fields } = approval
  return { ...fields, signer, signature: toHex(signature) }
}

export function toProposedVersionJson(proposed: ProposedVersion): JsonObject {
  return { ...toSignedVersionJson(proposed), approvals: proposed.approvals.map(toApprovalJson) }
}

export function toCertificateJson(certificate: Certificate): JsonObject {
  return { ...toProposedVersionJson(certificate), ancestors: certificate.ancestors }
}

/**
 * Parses and verifies at most one approval per elector. Approvals are skipped unless they are for the version after `parentId`.
 *
 * @throws if an approval that isn't skipped is malformed or has an invalid signature
 */
export function parseApprovals(
  curve: Curve,
  json: unknown,
  { network, electors, parentId }: Electorate & { readonly parentId: VersionId },
): readonly SignedApproval[] {
  const relevant = parseObjectArray(json, MAX_LIST_ITEMS).filter(({ parent }) => parent === parentId)
  const bySigner = new Map(relevant.map((item) => [item['signer'], item]))

  const approvals: SignedApproval[] = []
  for (const elector of electors) {
    const item = bySigner.get(elector)
    if (item !== undefined) approvals.push(parseApproval(curve, item, network))
  }
  return approvals
}

function parseApproval(curve: Curve, json: JsonObject, network: string): SignedApproval {
  const fields = v.safeParse(ApprovalSchema, json)
  if (!fields.success) throw new InvalidDataError('an approval is malformed')

  const approval = { network, ...fields.output }
  const { signer, signature } = unwrap(parseAndVerifySignature(curve, getApprovalData(approval).digest, json))
  return { approval, signer, signature }
}

/**
 * Parses certificates and verifies their signatures. Use `checkCertificate` to check that they also contain enough approvals.
 *
 * @throws if a certificate is malformed or has an invalid signature
 */
export function parseCertificates(curve: Curve, json: unknown, electorate: Electorate): readonly Certificate[] {
  return parseObjectArray(json, MAX_CERTIFICATES).map((item) => {
    const { id, version, signatures } = unwrap(parseSignedVersion(curve, item, electorate.electors))
    const approvals = parseApprovals(curve, item['approvals'], { ...electorate, parentId: version.parent })
    const ancestorItems = parseObjectArray(item['ancestors'], MAX_LIST_ITEMS)
    const ancestors = ancestorItems.map((ancestor) => unwrap(parseNetworkVersion(ancestor)))
    return { id, version, signatures, approvals, ancestors }
  })
}
