import { unwrap } from '../lib/result.ts'
import { type Json, readObjects } from '../lib/json.ts'
import { type Address, isAddress } from '../protocol/address.ts'
import { isHash, toHex } from '../protocol/hex.ts'
import { type Approval, type SignedApproval, approvalData } from '../protocol/members/approval.ts'
import type { VersionId } from '../protocol/members/network-version.ts'
import { readSignature, readSignedVersion, readVersion, signedVersionJson } from '../protocol/members/version-json.ts'
import type { Curve } from '../protocol/signature.ts'
import { isCount } from '../protocol/statement.ts'
import { type Certificate, CERTIFICATES_LIMIT } from './certificates.ts'
import type { ProposedVersion } from './next-version.ts'

/** The maximum length of a list in a message. */
export const ITEMS_LIMIT = 256

/** Whose signatures to verify. All others are skipped, since anybody can make any number of valid signatures. */
interface Electorate {
  readonly network: string
  readonly electors: readonly Address[]
}

export function approvalJson({ approval, signer, signature }: SignedApproval): Json {
  const { network: _network, ...fields } = approval
  return { ...fields, signer, signature: toHex(signature) }
}

export function proposedVersionJson(proposed: ProposedVersion): Json {
  return { ...signedVersionJson(proposed), approvals: proposed.approvals.map(approvalJson) }
}

export function certificateJson(certificate: Certificate): Json {
  return { ...proposedVersionJson(certificate), ancestors: certificate.ancestors }
}

/**
 * Reads and verifies at most one approval per elector, skipping those that don't follow `parentId`.
 *
 * @throws when an approval that is read is malformed, or has an invalid signature
 */
export function readApprovals(
  curve: Curve,
  json: unknown,
  { network, electors, parentId }: Electorate & { readonly parentId: VersionId },
): readonly SignedApproval[] {
  const relevant = readObjects(json, ITEMS_LIMIT).filter(({ parent }) => parent === parentId)
  const bySigner = new Map(relevant.map((approval) => [approval['signer'], approval]))
  return electors.flatMap((elector) => {
    const item = bySigner.get(elector)
    if (item === undefined) return []
    const { parent, number, leader, change, signedNumber, signedChange } = item as unknown as Approval
    const isWellFormed =
      [parent, change, signedChange].every(isHash) && [number, signedNumber].every(isCount) && isAddress(leader)
    if (!isWellFormed) throw new Error('an approval is malformed')
    const approval = { network, parent, number, leader, change, signedNumber, signedChange }
    return { approval, ...unwrap(readSignature(curve, approvalData(approval).digest, item)) }
  })
}

/**
 * Reads certificates and verifies their signatures, but not whether they prove anything.
 *
 * @throws when a certificate is malformed, or has an invalid signature
 */
export function readCertificates(curve: Curve, json: unknown, electorate: Electorate): readonly Certificate[] {
  return readObjects(json, CERTIFICATES_LIMIT).map((item) => {
    const { id, version, signatures } = unwrap(readSignedVersion(curve, item, electorate.electors))
    const approvals = readApprovals(curve, item['approvals'], { ...electorate, parentId: version.parent })
    const ancestors = readObjects(item['ancestors'], ITEMS_LIMIT).map((ancestor) => unwrap(readVersion(ancestor)))
    return { id, version, signatures, approvals, ancestors }
  })
}
