// Prevents members from completing two different changes to the network at the same point in its history, without
// letting a failed change block them forever.
//
// An attempt that seems to have failed may have collected enough signatures on some other node. So a member that has
// signed a version is *locked* to its change, and its approvals of other changes normally don't count. A *certificate*
// for a later attempt at another change proves that the signed version can never be completed, and releases the lock.
// "Locks and certificates" in docs/protocol.md specifies these rules.

import type { Hex } from '../../protocol/hex.ts'
import type { Approval } from '../../protocol/members/approval.ts'
import {
  type NetworkVersion,
  NO_VERSION,
  getVersionChangeId,
  getVersionId,
} from '../../protocol/members/network-version.ts'
import type { VersionChain } from '../../protocol/members/version-chain.ts'
import { type NextVersion, type ProposedVersion, isSuccessor } from './next-version.ts'

/**
 * Proof that enough members approved an attempt to change the network. It consists of the version that the attempt proposed, and
 * the approvals. It also shows that no earlier attempt at a different change has collected enough signatures, or ever will.
 */
export interface Certificate extends ProposedVersion {
  /**
   * The ancestors of this version that are no longer in this node's chain, oldest first. The list is usually empty. An ancestor
   * leaves the chain when a *repeat* replaces it, which is a later version with the same change. Keeping the replaced ancestors
   * proves that the certificate is still for the same position in the chain.
   */
  readonly ancestors: readonly NetworkVersion[]
}

/**
 * The attempt number and change of the last version that a member signed. Signing *locks* the member to that change: it can't
 * support another change until a certificate releases the lock.
 */
export type Lock = Pick<Approval, 'signedNumber' | 'signedChange'>

export const NO_LOCK: Lock = { signedNumber: 0, signedChange: NO_VERSION }

/**
 * To release its lock, a member needs the latest certificate for a change other than the one that it signed. The certificates of the
 * two latest changes always include that certificate, whichever change the member signed.
 */
export const MAX_CERTIFICATES = 2

/**
 * Returns a list with a certificate added. The list keeps only the latest certificate for each of the two latest changes.
 *
 * @returns a new list, or `known` itself if the certificate adds nothing
 */
export function withCertificate(known: readonly Certificate[], certificate: Certificate): readonly Certificate[] {
  const { version } = certificate
  const sameChange = findCertificate(known, getVersionChangeId(version))
  if (sameChange !== undefined && sameChange.version.number >= version.number) return known

  const latest = [...known.filter((other) => other !== sameChange), certificate]
    .toSorted((a, b) => b.version.number - a.version.number)
    .slice(0, MAX_CERTIFICATES)
  return latest.includes(certificate) ? latest : known
}

export function findCertificate(certificates: readonly Certificate[], changeId: Hex): Certificate | undefined {
  return certificates.find(({ version }) => getVersionChangeId(version) === changeId)
}

/** Returns the lock that a member has after signing a version. */
export function toLock(version: NetworkVersion): Lock {
  return { signedNumber: version.number, signedChange: getVersionChangeId(version) }
}

/** Whether a member is still locked. A later certificate for another change releases the lock, because the signed version can then never complete. */
export function isLockInForce({ signedNumber, signedChange }: Lock, certificates: readonly Certificate[]): boolean {
  const isReleased = certificates.some(
    ({ version }) => version.number > signedNumber && getVersionChangeId(version) !== signedChange,
  )
  const hasSignedVersion = signedNumber > 0
  return hasSignedVersion && !isReleased
}

/**
 * Checks that a certificate has enough approvals, and that its version could follow `chain`. The caller must have verified its
 * signatures.
 *
 * @returns the certificate with only the parts that are needed to check it, or undefined if it is invalid or for another position
 */
export function checkCertificate(
  certificate: Certificate,
  chain: VersionChain,
  next: NextVersion,
): Certificate | undefined {
  const { ancestors } = certificate
  // The founder decides on the first version alone, so there are no certificates for it.
  if (next.founder !== undefined || ancestors.length > chain.length) return undefined

  // Check the approvals first, because anybody can send ancestors, and hashing them is slow.
  if (!next.isApproved(certificate)) return undefined
  if (!isEquivalentBranch(ancestors, chain)) return undefined

  const parent = ancestors.at(-1) ?? next.parent
  if (parent === undefined || !isSuccessor(certificate, parent)) return undefined

  // The decoder may have kept signatures of other keys: it takes the electors from the versions in the same message, which a
  // founder or former members can forge.
  return {
    ...certificate,
    signatures: new Map([...certificate.signatures].filter(([signer]) => next.electors.includes(signer))),
    approvals: next.selectAttemptApprovals(certificate),
    ancestors: ancestors.filter((ancestor) => !isInChain(ancestor, chain)),
  }
}

/**
 * Keeps a certificate verifiable when this node switches to an equally long chain. The versions that it builds on and
 * that the new chain doesn't contain become its `ancestors`.
 */
export function rebaseCertificate(certificate: Certificate, from: VersionChain, to: VersionChain): Certificate {
  const sharedVersions = from.slice(0, from.length - certificate.ancestors.length).map(({ version }) => version)
  const ancestors = [...sharedVersions, ...certificate.ancestors].filter((ancestor) => !isInChain(ancestor, to))
  return { ...certificate, ancestors }
}

/** Whether `branch` could replace the last versions of `chain`: it links to the version before them, and has the same changes. */
function isEquivalentBranch(branch: readonly NetworkVersion[], chain: VersionChain): boolean {
  const start = chain.length - branch.length
  let parentId = chain[start - 1]?.id ?? NO_VERSION
  for (const [index, version] of branch.entries()) {
    const counterpart = chain[start + index]?.version
    if (version.parent !== parentId || counterpart === undefined) return false
    if (getVersionChangeId(version) !== getVersionChangeId(counterpart)) return false
    parentId = getVersionId(version)
  }
  return true
}

function isInChain(version: NetworkVersion, chain: VersionChain): boolean {
  return chain.some(({ id }) => id === getVersionId(version))
}
