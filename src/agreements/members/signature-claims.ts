import type { Address } from '../../protocol/address.ts'
import type { Hex } from '../../protocol/hex.ts'
import { type Lock, findCertificate, isLockInForce, toLock } from './certificates.ts'
import type { NetworkAgreement } from './network-agreement.ts'

/**
 * The members that claim to have signed a network version with a certain change. Signing *locks* a member to that change, so its
 * approvals of other changes are ignored until the version is proven to be abandoned.
 */
export interface SignatureClaims {
  /** The members that report having signed the change, or whose signature this node has seen. */
  readonly claimedBy: readonly Address[]
  /**
   * Whether operators should complete this change before any other. A member's claim is not enough for that, because a false claim
   * could trick others into approving the change. This node must have signed the change itself, or have proof that enough members
   * approved it.
   */
  readonly comesFirst: boolean
}

/** Finds the members that may have signed a change. Their signatures may have completed it without the other members knowing. */
export function getSignatureClaims(agreement: NetworkAgreement, changeId: Hex): SignatureClaims {
  const { localSigner, next } = agreement
  const { approvals, proposed, certificates = [] } = agreement.pending
  // A *certificate* proves that enough members approved the attempt with this number.
  const certifiedNumber = findCertificate(certificates, changeId)?.version.number ?? 0

  const getLocks = (member: Address): readonly Lock[] => {
    if (member === localSigner) return [agreement.lock]
    // Every approval reports the lock that its signer had at the time.
    const reportedLocks = approvals.filter(({ signer }) => signer === member).map(({ approval }) => approval)
    const signedVersions = [...proposed, ...certificates].filter(({ signatures }) => signatures.has(member))
    return [...reportedLocks, ...signedVersions.map(({ version }) => toLock(version))]
  }

  const claimedBy = new Set<Address>()
  let comesFirst = false
  for (const member of next.electors) {
    for (const lock of getLocks(member)) {
      if (lock.signedChange !== changeId || !isLockInForce(lock, certificates)) continue
      claimedBy.add(member)
      const isProven = member === localSigner || lock.signedNumber <= certifiedNumber
      if (isProven) comesFirst = true
    }
  }
  return { claimedBy: [...claimedBy], comesFirst }
}
