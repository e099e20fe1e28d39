import type { Hex } from '../protocol/hex.ts'
import type { Approval } from '../protocol/members/approval.ts'
import {
  type NetworkVersion,
  NO_VERSION,
  getVersionChangeId,
  getVersionId,
} from '../protocol/members/network-version.ts'
import type { VersionChain } from '../protocol/members/version-chain.ts'
import { type NextVersion, type ProposedVersion, isSuccessor } from './next-version.ts'

/**
 * Proof that an attempt was permitted: its version, with the approvals behind it. Once an attempt is permitted, no earlier
 * attempt at a different change is complete or can become complete.
 */
export interface Certificate extends ProposedVersion {
  /**
   * The versions leading up to this one that are not in the holder's chain because repeats have replaced them, oldest first.
   * They prove that the certificate is for the same position in the chain. Usually empty.
   */
  readonly ancestors: readonly NetworkVersion[]
}

/** The attempt in which a member last signed a version, and its change. The member can't help to make another change. */
export type Lock = Pick<Approval, 'signedNumber' | 'signedChange'>

export const NO_LOCK: Lock = { signedNumber: 0, signedChange: NO_VERSION }

/** For any change, the latest certificate of a different change is among the latest two. */
export const MAX_CERTIFICATES = 2

/**
 * Keeps the latest certificate of each of the latest two changes.
 *
 * @returns `known` itself if the certificate adds nothing
 */
export function addCertificate(known: readonly Certificate[], certificate: Certificate): readonly Certificate[] {
  const { version } = certificate
  const sameChange = findCertificate(known, getVersionChangeId(version))
  if (sameChange !== undefined && sameChange.version.number >= version.number) return known
  const latest = [...known.filter((other) => other !== sameChange), certificate]
    .toSorted((a, b) => b.version.number - a.version.number)
    .slice(0, MAX_CERTIFICATES)
  return latest.includes(certificate) ? latest : known
}

export function findCertificate(certificates: readonly Certificate[], change: Hex): Certificate | undefined {
  return certificates.find(({ version }) => getVersionChangeId(version) === change)
}

/** Whether a lock still holds: no certificate proves that the signed version was abandoned. */
export function isLockInForce({ signedNumber, signedChange }: Lock, certificates: readonly Certificate[]): boolean {
  const isReleased = certificates.some(
    ({ version }) => version.number > signedNumber && getVersionChangeId(version) !== signedChange,
  )
  return signedNumber > 0 && !isReleased
}

/**
 * Checks a certificate for the version that follows `chain`. Its signatures must have been verified.
 *
 * @returns the certificate without the ancestors that are in `chain`; undefined if it is invalid, or for another position
 */
export function checkCertificate(
  certificate: Certificate,
  chain: VersionChain,
  next: NextVersion,
): Certificate | undefined {
  const { ancestors } = certificate
  // Check the approvals first: anybody can send ancestors, and hashing them is slow.
  if (next.founder !== undefined || ancestors.length > chain.length || !next.isApproved(certificate)) return undefined
  const start = chain.length - ancestors.length
  let parentId = chain[start - 1]?.id ?? NO_VERSION
  for (const [index, ancestor] of ancestors.entries()) {
    const counterpart = chain[start + index]?.version
    if (ancestor.parent !== parentId) return undefined
    if (counterpart === undefined || getVersionChangeId(ancestor) !== getVersionChangeId(counterpart)) return undefined
    parentId = getVersionId(ancestor)
  }
  const parent = ancestors.at(-1) ?? next.parent
  if (parent === undefined || !isSuccessor(certificate, parent)) return undefined
  return { ...certificate, ancestors: ancestors.filter((ancestor) => !isInChain(ancestor, chain)) }
}

/** Updates the ancestors of a certificate when the holder's chain is replaced by an equally long one. */
export function rebaseCertificate(certificate: Certificate, from: VersionChain, to: VersionChain): Certificate {
  const shared = from.slice(0, from.length - certificate.ancestors.length).map(({ version }) => version)
  const ancestors = [...shared, ...certificate.ancestors].filter((ancestor) => !isInChain(ancestor, to))
  return { ...certificate, ancestors }
}

function isInChain(version: NetworkVersion, chain: VersionChain): boolean {
  return chain.some(({ id }) => id === getVersionId(version))
}
