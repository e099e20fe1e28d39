import type { QuorumSubject } from '../../agreements/members/control-socket.ts'
import type { VersionId } from '../../protocol/members/network-version.ts'
import type { TimestampVerifierOptions } from '../../protocol/timestamps/verify-timestamps.ts'
import type { TrustedSigners } from '../../protocol/trust/trust.ts'

/** A network's fingerprint. Its versions may be in the database or only in the source. */
export interface PinnedNetwork {
  readonly pin: VersionId
  /** The name that the pinned network must have. */
  readonly network?: string | undefined
}

/** Who must have signed the rows that a merge adds. */
export interface MergeTrust {
  readonly signers: TrustedSigners | PinnedNetwork
  /** Set if the signers are those of a running node. As in `verify`, rows and days may then have had an earlier, lower quorum. */
  readonly node?: { getRowQuorum(row: QuorumSubject): Promise<number | undefined> } | undefined
  readonly timestamps: TimestampVerifierOptions
}
