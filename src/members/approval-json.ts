import { unwrap } from '../lib/result.ts'
import { type JsonObject, parseObjectArray } from '../lib/json.ts'
import { type Address, isAddress } from '../protocol/address.ts'
import { isHash, toHex } from '../protocol/hex.ts'
import { type Approval, type SignedApproval, getApprovalData } from '../protocol/members/approval.ts'
import type { VersionId } from '../protocol/members/network-version.ts'
import {
  parseAndVerifySignature,
  parseSignedVersion,
  parseNetworkVersion,
  toSignedVersionJson,
} from '../protocol/members/version-json.ts'
import type { Curve } from '../protocol/signature.ts'
import { isNonNegativeInteger } from '../protocol/statement.ts'
import { type Certificate, MAX_CERTIFICATES } from './certificates.ts'
import type { ProposedVersion } from './next-version.ts'

/** The maximum length of a list in a message. */
export const MAX_LIST_ITEMS = 256

/** Whose signatures to verify. All others are skipped, since anybody can make any number of valid signatures. */
interface Electorate {
  readonly network: string
  readonly electors: readonly Address[]
}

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
 * Reads and verifies at most one approval per elector, skipping those that don't follow `parentId`.
 *
 * @throws when an approval that is read is malformed, or has an invalid signature
 */
export function parseApprovals(
  curve: Curve,
  json: unknown,
  { network, electors, parentId }: Electorate & { readonly parentId: VersionId },
): readonly SignedApproval[] {
  const relevant = parseObjectArray(json, MAX_LIST_ITEMS).filter(({ parent }) => parent === parentId)
  const bySigner = new Map(relevant.map((approval) => [approval['signer'], approval]))
  return electors.flatMap((elector) => {
    const item = bySigner.get(elector)
    if (item === undefined) return []
    const { parent, number, leader, change, signedNumber, signedChange } = item as unknown as Approval
    const isWellFormed =
      [parent, change, signedChange].every(isHash) &&
      [number, signedNumber].every(isNonNegativeInteger) &&
      isAddress(leader)
    if (!isWellFormed) throw new Error('an approval is malformed')
    const approval = { network, parent, number, leader, change, signedNumber, signedChange }
    return { approval, ...unwrap(parseAndVerifySignature(curve, getApprovalData(approval).digest, item)) }
  })
}

/**
 * Reads certificates and verifies their signatures, but not whether they prove anything.
 *
 * @throws when a certificate is malformed, or has an invalid signature
 */
export function parseCertificates(curve: Curve, json: unknown, electorate: Electorate): readonly Certificate[] {
  return parseObjectArray(json, MAX_CERTIFICATES).map((item) => {
    const { id, version, signatures } = unwrap(parseSignedVersion(curve, item, electorate.electors))
    const approvals = parseApprovals(curve, item['approvals'], { ...electorate, parentId: version.parent })
    const ancestors = parseObjectArray(item['ancestors'], MAX_LIST_ITEMS).map((ancestor) =>
      unwrap(parseNetworkVersion(ancestor)),
    )
    return { id, version, signatures, approvals, ancestors }
  })
}
