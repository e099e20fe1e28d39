import { getOrInsert } from '../../src/lib/memoize.ts'
import type { ProposedVersion } from '../../src/agreements/members/next-version.ts'
import type { Address } from '../../src/protocol/address.ts'
import type { Hex } from '../../src/protocol/hex.ts'
import type { SignedApproval } from '../../src/protocol/members/approval.ts'
import {
  type NetworkChange,
  type NetworkVersion,
  type VersionId,
  NO_VERSION,
  getChangeId,
  getVersionChangeId,
} from '../../src/protocol/members/network-version.ts'
import { type VersionChain, getElectors, validateSuccessor } from '../../src/protocol/members/version-chain.ts'
import { type AgreementMessage, PLACEHOLDER_SIGNATURE } from './agreement-node.ts'

/**
 * Everything that the dishonest members know: whatever any honest member has signed, even if it was never sent, and all
 * chains of network versions that the dishonest members could complete by adding their own signatures.
 */
export class AttackerKnowledge {
  readonly changes = new Map<Hex, NetworkChange>()
  /** The approvals of honest members, grouped by attempt. */
  readonly attempts = new Map<string, Map<Address, SignedApproval>>()
  /** Every proposed version, with all honest signatures that it has received. */
  readonly versions = new Map<VersionId, ProposedVersion>()
  /** Every valid chain, keyed by the id of its newest version. Honest members may not know all of them. */
  readonly chains = new Map<VersionId, VersionChain>([[NO_VERSION, []]])
  /**
   * True if two of the chains have different changes at the same position, which means that the network can be split.
   */
  hasContradiction = false
  readonly #rootVersion: NetworkVersion
  readonly #dishonestSigners: readonly Address[]

  constructor(rootVersion: NetworkVersion, dishonestSigners: readonly Address[]) {
    this.#rootVersion = rootVersion
    this.#dishonestSigners = dishonestSigners
  }

  recordMessage({ chain, pending }: AgreementMessage): void {
    for (const change of pending.changes) this.changes.set(getChangeId(change), change)
    for (const signedApproval of pending.approvals) this.#recordApproval(signedApproval)
    for (const completeVersion of chain) {
      if (!this.chains.has(completeVersion.id)) this.#recordVersion({ approvals: [], ...completeVersion })
    }
    for (const proposed of pending.proposed) this.#recordVersion(proposed)
  }

  /** Returns the version that a `parent` field refers to. The first version's parent is the static configuration. */
  getParent(parentId: VersionId): NetworkVersion {
    return this.chains.get(parentId)?.at(-1)?.version ?? this.#rootVersion
  }

  /** Returns the version with the signatures of all dishonest members that may sign it. */
  coSign(proposed: ProposedVersion): ProposedVersion {
    const signatures = new Map(proposed.signatures)
    for (const elector of getElectors(this.getParent(proposed.version.parent))) {
      if (this.#dishonestSigners.includes(elector)) signatures.set(elector, PLACEHOLDER_SIGNATURE)
    }
    return { ...proposed, signatures }
  }

  #recordApproval(signedApproval: SignedApproval): void {
    const { signer, approval } = signedApproval
    if (this.#dishonestSigners.includes(signer)) return
    const attemptKey = `${approval.parent} ${approval.number} ${approval.leader} ${approval.change}`
    getOrInsert(this.attempts, attemptKey, () => new Map()).set(signer, signedApproval)
  }

  #recordVersion(proposed: ProposedVersion): void {
    const known = this.versions.get(proposed.id) ?? proposed
    const merged = { ...known, signatures: new Map([...known.signatures, ...proposed.signatures]) }
    this.versions.set(proposed.id, merged)
    this.#extendChainIfComplete(merged)
  }

  /** Records a new chain if the dishonest members' signatures are enough to complete the version. */
  #extendChainIfComplete(proposed: ProposedVersion): void {
    const { id, version } = proposed
    const parentChain = this.chains.get(version.parent)
    if (parentChain === undefined || this.chains.has(id)) return
    const coSigned = this.coSign(proposed)
    if (validateSuccessor(this.getParent(version.parent), coSigned) !== undefined) return

    for (const otherChain of this.chains.values()) {
      const rival = otherChain[parentChain.length]
      if (rival !== undefined && getVersionChangeId(rival.version) !== getVersionChangeId(version)) {
        this.hasContradiction = true
      }
    }
    this.chains.set(id, [...parentChain, coSigned])
  }
}
