import type { Address } from '../address.ts'
import { type DataToSign, Struct } from '../eip712.ts'
import type { Hex } from '../hex.ts'
import type { VersionId } from './network-version.ts'
import type { VerifiedSignature } from '../statement.ts'

/**
 * What a member says when its operator approves a change: the first phase of the agreement on a version. Who approves an
 * attempt signs no version of an earlier attempt afterwards.
 */
export interface Approval {
  readonly network: string
  /** The version to follow; zeros before the first one. */
  readonly parent: VersionId
  /** The number of the attempt, which its version gets. */
  readonly number: number
  /** The member that started the attempt, and creates its version. */
  readonly leader: Address
  /** The `getChangeId` of what is approved. */
  readonly change: Hex
  /** The last version that the member has signed in this place; 0 when there is none. */
  readonly signedNumber: number
  /** The change that led to that version; zeros when there is none. */
  readonly signedChange: Hex
}

export interface SignedApproval extends VerifiedSignature {
  readonly approval: Approval
}

const APPROVAL = /* @__PURE__ */ new Struct('Approval', {
  Approval: 'bytes32 parent, uint64 number, address leader, bytes32 change, uint64 signedNumber, bytes32 signedChange',
})

export function getApprovalData(approval: Approval): DataToSign {
  return APPROVAL.getDataToSign(approval.network, approval)
}
