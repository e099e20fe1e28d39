import type { Address } from '../protocol/address.ts'
import type { Hex } from '../protocol/hex.ts'
import { getVersionChangeId } from '../protocol/members/network-version.ts'
import { type Lock, findCertificate, isLockInForce } from './certificates.ts'
import type { NetworkAgreement } from './network-agreement.ts'

/** Who claims to be locked to a change, so that their approvals of other changes don't count. */
export interface SignatureClaims {
  /** The members that report having signed the change, or whose signature this node has seen, in the order of the electors. */
  readonly claimedBy: readonly Address[]
  /**
   * Whether operators should make this change before any other. That takes more than a member's word, which could be a trick to
   * get a change approved: this node has signed the change itself, or has proof that enough members approved it.
   */
  readonly comesFirst: boolean
}

/** Finds out who may have helped to complete a change without the other members knowing. */
export function getSignatureClaims(agreement: NetworkAgreement, change: Hex): SignatureClaims {
  const { localSigner: own, next } = agreement
  const { approvals, proposed, certificates = [] } = agreement.pending
  const getLocks = (member: Address): readonly Lock[] => {
    if (member === own) return [agreement.lock]
    const reported = approvals.filter(({ signer }) => signer === member).map(({ approval }) => approval)
    const seen = [...proposed, ...certificates]
      .filter(({ signatures }) => signatures.has(member))
      .map(({ version }) => ({ signedNumber: version.number, signedChange: getVersionChangeId(version) }))
    return [...reported, ...seen]
  }
  const claims = next.electors.flatMap((member) =>
    getLocks(member)
      .filter((lock) => lock.signedChange === change && isLockInForce(lock, certificates))
      .map(({ signedNumber }) => ({ member, signedNumber })),
  )
  const certifiedNumber = findCertificate(certificates, change)?.version.number ?? 0
  return {
    claimedBy: [...new Set(claims.map(({ member }) => member))],
    comesFirst: claims.some(({ member, signedNumber }) => member === own || signedNumber <= certifiedNumber),
  }
}
