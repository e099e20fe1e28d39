import type { Address } from '../protocol/address.ts'
import type { Hex } from '../protocol/hex.ts'
import type { Approval, SignedApproval } from '../protocol/members/approval.ts'
import {
  type NetworkChange,
  type NetworkVersion,
  type VersionId,
  getChangeId,
  getVersionChange,
} from '../protocol/members/network-version.ts'
import { type VersionChain, getElectors } from '../protocol/members/version-chain.ts'
import { type Certificate, addCertificate, checkCertificate, rebaseCertificate } from './certificates.ts'
import type { NextVersion, ProposedVersion } from './next-version.ts'

/** How many incomplete versions are kept. */
const MAX_PROPOSED_VERSIONS = 16

/** What members know of the next version, and tell each other. */
export interface PendingVersion {
  readonly changes: readonly NetworkChange[]
  readonly approvals: readonly SignedApproval[]
  readonly proposed: readonly ProposedVersion[]
  /** Releases up to 0.5 neither send nor read them. */
  readonly certificates?: readonly Certificate[] | undefined
}

interface KnownApproval {
  readonly signed: SignedApproval
  /** The approved change and, if it is known, the change that the member reports having signed. */
  readonly changes: readonly NetworkChange[]
}

/** The valid approvals, proposed versions and certificates that a node has seen for the version that follows a chain. */
export class AttemptPool {
  readonly next: NextVersion
  readonly #chain: VersionChain
  /** The latest approval of each member, which withdraws its earlier ones. */
  readonly #approvals = new Map<Address, KnownApproval>()
  readonly #proposed = new Map<VersionId, ProposedVersion>()
  #certificates: readonly Certificate[] = []

  constructor(chain: VersionChain, next: NextVersion) {
    this.#chain = chain
    this.next = next
  }

  /** After {@link rebase}, some of them can name a parent that was replaced. */
  get approvals(): readonly SignedApproval[] {
    return Array.from(this.#approvals.values(), ({ signed }) => signed)
  }

  get proposed(): readonly ProposedVersion[] {
    return [...this.#proposed.values()]
  }

  /** Latest first. The same array as long as nothing in it changes. */
  get certificates(): readonly Certificate[] {
    return this.#certificates
  }

  /** The changes that the rest of the pool refers to, with duplicates. */
  get changes(): readonly NetworkChange[] {
    return [
      ...[...this.#approvals.values()].flatMap(({ changes }) => changes),
      ...this.#certificates.map(({ version }) => getVersionChange(version)),
      ...(this.next.founder === undefined ? [] : this.proposed.map(({ version }) => getVersionChange(version))),
    ]
  }

  getApprovalBy(member: Address): Approval | undefined {
    return this.#approvals.get(member)?.signed.approval
  }

  getApprovalsFor(change: Hex): readonly SignedApproval[] {
    return this.approvals.filter(({ approval }) => approval.change === change)
  }

  getVersionsSignedBy(member: Address): readonly NetworkVersion[] {
    return [...this.#proposed.values(), ...this.#certificates]
      .filter(({ signatures }) => signatures.has(member))
      .map(({ version }) => version)
  }

  /** The highest number of an approved attempt, ignoring numbers above `limit`; 0 if there is none. */
  getHighestNumberUpTo(limit: number): number {
    return Math.max(0, ...this.approvals.map(({ approval }) => approval.number).filter((number) => number <= limit))
  }

  /**
   * @param changes - where to look up the changes that the approval refers to
   * @returns whether the approval is valid and new
   */
  addApproval(signed: SignedApproval, changes: readonly NetworkChange[]): boolean {
    const { approval, signer } = signed
    if (approval.parent !== this.next.parentId || !this.next.electors.includes(signer)) return false
    const previous = this.getApprovalBy(signer)
    const previousNumber = previous?.parent === approval.parent ? previous.number : 0
    if (approval.number <= previousNumber) return false
    // Look the changes up last: anybody can send changes with many members, and hashing those is slow.
    const approved = this.#findChange(approval.change, changes)
    if (approved === undefined) return false
    const reported = approval.signedNumber > 0 ? this.#findChange(approval.signedChange, changes) : undefined
    this.#approvals.set(signer, { signed, changes: reported ? [approved, reported] : [approved] })
    return true
  }

  /** @returns the version with all of its known signatures; undefined if it is not permitted, or adds nothing */
  addProposed(offered: ProposedVersion): ProposedVersion | undefined {
    const known = this.#proposed.get(offered.id)
    if (known === undefined && !this.next.permits(offered)) return undefined
    // Anybody can make signatures, with any number of keys.
    const deciding = new Set([...this.next.electors, ...getElectors(offered.version)])
    const counted = [...offered.signatures].filter(([signer]) => deciding.has(signer))
    const signatures = new Map([...(known?.signatures ?? []), ...counted])
    if (signatures.size === known?.signatures.size) return undefined

    // A known version keeps the approvals that were checked: the offered ones could be anything.
    const merged = { ...(known ?? offered), signatures }
    this.#proposed.set(merged.id, merged)
    const [oldest] = this.proposed.toSorted((a, b) => a.version.number - b.version.number)
    if (this.#proposed.size > MAX_PROPOSED_VERSIONS && oldest !== undefined) this.#proposed.delete(oldest.id)
    this.addCertificate({ ...merged, ancestors: [] })
    return merged
  }

  /** @returns whether the certificate is valid and new */
  addCertificate(offered: Certificate): boolean {
    const known = this.#certificates
    const certificate = checkCertificate(offered, this.#chain, this.next)
    if (certificate !== undefined) this.#certificates = addCertificate(known, certificate)
    return this.#certificates !== known
  }

  /**
   * The pool for an equally long chain that replaces this one. Proposed versions are dropped, since they have the wrong parent.
   * Approvals can't permit a version any more, but they still show what members want and have promised.
   */
  rebase(chain: VersionChain, next: NextVersion): AttemptPool {
    const pool = new AttemptPool(chain, next)
    for (const [member, approval] of this.#approvals) pool.#approvals.set(member, approval)
    pool.#certificates = this.#certificates.map((certificate) => rebaseCertificate(certificate, this.#chain, chain))
    return pool
  }

  #findChange(id: Hex, changes: readonly NetworkChange[]): NetworkChange | undefined {
    const change = changes.find((candidate) => getChangeId(candidate) === id)
    return change !== undefined && this.next.allows(change) ? change : undefined
  }
}
