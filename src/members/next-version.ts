import { DAY_MS } from '../lib/moment.ts'
import type { Address } from '../protocol/address.ts'
import type { SignedApproval } from '../protocol/members/approval.ts'
import {
  type NetworkChange,
  type NetworkVersion,
  type VersionId,
  NO_VERSION,
  applyChange,
  changeIdOf,
  changeOf,
  versionId,
} from '../protocol/members/network-version.ts'
import type { Round } from '../protocol/statement.ts'
import {
  type SignedVersion,
  type TrustRoot,
  type VersionChain,
  electorsOf,
  neededApprovals,
} from '../protocol/members/version-chain.ts'
import { readVersion } from '../protocol/members/version-json.ts'

/** A version is signed at least this many rounds before it begins. */
const NOTICE_ROUNDS = 2
/** How long after the earliest round that is possible a version can begin, milliseconds. */
const POSTPONED_MS = 7 * DAY_MS

/** Where the versions of a network begin. */
export interface NetworkOrigin {
  readonly root: TrustRoot
  /** What the founder configured, as version 0 without members; undefined on other nodes. */
  readonly draft?: NetworkVersion | undefined
}

/** A version that lacks signatures, with the approvals that permit it. */
export interface ProposedVersion extends SignedVersion {
  readonly approvals: readonly SignedApproval[]
}

/**
 * Whether a version begins so late that members do not sign it: whoever leads a change chooses its first round, and no later
 * change can take effect before it.
 */
function beginsTooLate(version: NetworkVersion, parent: NetworkVersion | undefined, round: Round): boolean {
  const earliest = Math.max(round + NOTICE_ROUNDS + 1, (parent?.firstRound ?? 0) + 1)
  return version.firstRound > earliest + Math.ceil(POSTPONED_MS / version.interval)
}

/** Whether the newest version prevents all changes, since dishonest members have signed one that begins too late. */
export function isBlocked(chain: VersionChain, round: Round): boolean {
  const [before, newest] = [chain.at(-2), chain.at(-1)]
  return newest !== undefined && beginsTooLate(newest.version, before?.version, round)
}

/** The rules for the version that follows a chain: who decides on it, what it can be, and what permits it. */
export class NextVersion {
  /** The version before it: number 0 before the first one, undefined where only the founder knows it. */
  readonly parent: NetworkVersion | undefined
  /** Zeros before the first version. */
  readonly parentId: VersionId
  /** Who names the first members; undefined when there is a version, or variables name them. */
  readonly founder: Address | undefined
  /** Who decides. */
  readonly electors: readonly Address[]
  /** How many of them must approve. */
  readonly needed: number

  constructor({ root, draft }: NetworkOrigin, chain: VersionChain) {
    const last = chain.at(-1)
    const parent = last?.version ?? (root.kind === 'configured' ? root.version : draft)
    this.parent = parent
    this.parentId = last?.id ?? NO_VERSION
    this.founder = last === undefined && root.kind === 'founder' ? root.founder : undefined
    if (this.founder !== undefined) {
      this.electors = [this.founder]
      this.needed = 1
    } else {
      this.electors = parent === undefined ? [] : electorsOf(parent)
      this.needed = parent === undefined ? Infinity : neededApprovals(changeOf(parent))
    }
  }

  /** Whether a change can be made. */
  allows(change: NetworkChange): boolean {
    const { parent } = this
    if (parent === undefined || change.members.length < change.minimum) return false
    const next = { number: parent.number + 1, firstRound: (parent.firstRound + 1) as Round }
    return !('fault' in readVersion(applyChange(parent, change, next)))
  }

  /** The version that makes a change, if it is created in `round`. */
  create(change: NetworkChange, number: number, round: Round): NetworkVersion | undefined {
    const { parent } = this
    if (parent === undefined) return undefined
    const earliest = round + (this.founder === undefined ? NOTICE_ROUNDS + 1 : 1)
    const firstRound = Math.max(earliest, parent.firstRound + 1) as Round
    return applyChange(parent, change, { number, firstRound })
  }

  /** Whether a version can still be signed: nodes must know it before it begins, which must be soon. */
  isInTime(version: NetworkVersion, round: Round): boolean {
    const isKnownBefore = version.firstRound >= round + (this.founder === undefined ? NOTICE_ROUNDS : 1)
    return isKnownBefore && !beginsTooLate(version, this.parent, round)
  }

  /** Whether a version may be signed, since enough members have approved it. */
  permits({ id, version, approvals, signatures }: ProposedVersion): boolean {
    const { parent, founder } = this
    if (version.parent !== this.parentId) return false
    if (founder !== undefined) return signatures.has(founder)
    if (parent === undefined || versionId(applyChange(parent, changeOf(version), version)) !== id) return false
    const [first] = approvals
    const change = changeIdOf(version)
    const ofAttempt = approvals.filter(
      ({ approval }) =>
        approval.parent === version.parent &&
        approval.number === version.number &&
        approval.change === change &&
        approval.leader === first?.approval.leader,
    )
    return first !== undefined && signatures.has(first.approval.leader) && this.areEnough(ofAttempt)
  }

  /**
   * Whether the approvals of an attempt permit its version. A version that was signed in an earlier attempt may be complete
   * without anybody here knowing it: its change has to be repeated. So among the signed versions that the approvals name,
   * the one with the highest number must have led from the same change.
   */
  areEnough(approvals: readonly SignedApproval[]): boolean {
    // The founder's node alone completes a first version, and knows whether it has.
    if (this.founder !== undefined) return approvals.some(({ signer }) => signer === this.founder)
    const highest = Math.max(0, ...approvals.filter(repeats).map(({ approval }) => approval.signedNumber))
    const counted = approvals.filter((signed) => {
      const { signedNumber } = signed.approval
      return repeats(signed) || signedNumber === 0 || signedNumber < highest
    })
    const signers = new Set(counted.map(({ signer }) => signer))
    return this.electors.filter((elector) => signers.has(elector)).length >= this.needed
  }
}

/** Whether a member approves the change again that led to the last version that it signed. */
function repeats({ approval }: SignedApproval): boolean {
  return approval.change === approval.signedChange
}
