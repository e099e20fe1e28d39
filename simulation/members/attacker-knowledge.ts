import type { ProposedVersion } from '../../src/members/next-version.ts'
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

/** Everything that honest members have ever signed, and the chains that the dishonest members could complete with it. */
export class AttackerKnowledge {
  readonly changes = new Map<Hex, NetworkChange>()
  /** The approvals of honest members, by attempt. */
  readonly attempts = new Map<string, Map<Address, SignedApproval>>()
  readonly versions = new Map<VersionId, ProposedVersion>()
  /** Every valid chain by its newest version, whether or not an honest member knows it. */
  readonly chains = new Map<VersionId, VersionChain>([[NO_VERSION, []]])
  /** Whether two of these chains have different changes at the same position. */
  hasContradiction = false
  readonly #root: NetworkVersion
  readonly #dishonest: readonly Address[]

  constructor(root: NetworkVersion, dishonest: readonly Address[]) {
    this.#root = root
    this.#dishonest = dishonest
  }

  recordMessage({ chain, pending }: AgreementMessage): void {
    for (const change of pending.changes) this.changes.set(getChangeId(change), change)
    for (const signed of pending.approvals) {
      if (this.#dishonest.includes(signed.signer)) continue
      const { parent, number, leader, change } = signed.approval
      const key = `${parent} ${number} ${leader} ${change}`
      this.attempts.set(key, (this.attempts.get(key) ?? new Map()).set(signed.signer, signed))
    }
    for (const complete of chain) {
      if (!this.chains.has(complete.id)) this.#hearVersion({ approvals: [], ...complete })
    }
    for (const proposed of pending.proposed) this.#hearVersion(proposed)
  }

  /** The newest version of a known chain. */
  getParent(id: VersionId): NetworkVersion {
    return this.chains.get(id)?.at(-1)?.version ?? this.#root
  }

  /** Adds the signatures of the dishonest electors. */
  coSign(proposed: ProposedVersion): ProposedVersion {
    const signers = getElectors(this.getParent(proposed.version.parent)).filter((elector) =>
      this.#dishonest.includes(elector),
    )
    const signatures = new Map(proposed.signatures)
    for (const signer of signers) signatures.set(signer, PLACEHOLDER_SIGNATURE)
    return { ...proposed, signatures }
  }

  #hearVersion(heard: ProposedVersion): void {
    const { id, version } = heard
    const known = this.versions.get(id) ?? heard
    const merged = { ...known, signatures: new Map([...known.signatures, ...heard.signatures]) }
    this.versions.set(id, merged)

    const before = this.chains.get(version.parent)
    if (before === undefined || this.chains.has(id)) return
    const signed = this.coSign(merged)
    if (validateSuccessor(this.getParent(version.parent), signed) !== undefined) return
    for (const other of this.chains.values()) {
      const rival = other[before.length]
      if (rival !== undefined && getVersionChangeId(rival.version) !== getVersionChangeId(version))
        this.hasContradiction = true
    }
    this.chains.set(id, [...before, signed])
  }
}
