import type { Address } from '../address.ts'
import { type DataToSign, Struct } from '../eip712.ts'
import type { Hex } from '../hex.ts'
import type { VerifiedSignature } from '../statement.ts'
import type { VersionId } from './network-version.ts'

/**
 * A member's vote for a change to the network's members or settings. Its node signs the vote once the operator has approved the
 * change. With enough approvals, the members go on to sign a new network *version*. This can take several numbered *attempts*. By
 * approving an attempt, a member promises not to sign the version of any earlier attempt.
 */
export interface Approval {
  readonly network: string
  /** The version that the new one will follow. It is all zeros for the first version. */
  readonly parent: VersionId
  /** The number of the attempt, which becomes the number of the new version. */
  readonly number: number
  /** The member that started the attempt, and that will create the version. */
  readonly leader: Address
  /** The id of the approved change, from `getChangeId`. */
  readonly change: Hex
  /** The last earlier attempt whose version the member has signed, or 0 if there is none. It resets when the chain grows. */
  readonly signedNumber: number
  /** The id of the change in that signed version, or all zeros if there is none. */
  readonly signedChange: Hex
}

export interface SignedApproval extends VerifiedSignature {
  readonly approval: Approval
}

const APPROVAL = /* @__PURE__ */ new Struct('Approval', {
  Approval: 'bytes32 parent, uint64 number, address leader, bytes32 change, uint64 signedNumber, bytes32 signedChange',
})

/** Returns the EIP-712 data that a member signs for an approval. */
export function getApprovalData(approval: Approval): DataToSign {
  return APPROVAL.getDataToSign(approval.network, approval)
}
