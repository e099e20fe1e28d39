import type { Address } from '../protocol/address.ts'
import type { Approval, SignedApproval } from '../protocol/members/approval.ts'
import type { Hex } from '../protocol/hex.ts'
import {
  type NetworkChange,
  type NetworkVersion,
  type VersionId,
  NO_VERSION,
  changeId,
  changeIdOf,
  changeOf,
  versionId,
} from '../protocol/members/network-version.ts'
import type { Round, Signature } from '../protocol/statement.ts'
import { type VersionChain, chainFault, electorsOf, preferredChain } from '../protocol/members/version-chain.ts'
import { type NetworkOrigin, type ProposedVersion, NextVersion } from './next-version.ts'

/** Versions that are kept while they lack signatures. */
const PROPOSED_LIMIT = 16
/** An attempt is at most this far beyond the last one, so that a dishonest member cannot use up all numbers. */
const NUMBER_STEP = 1_000_000

/** What members know of the next version, and tell each other. */
export interface PendingVersion {
  readonly changes: readonly NetworkChange[]
  readonly approvals: readonly SignedApproval[]
  readonly proposed: readonly ProposedVersion[]
}

/** What this node has to remember across restarts. It is on disk before a signature is made. */
export interface OwnDecisions {
  /** The change that its operator approved last. */
  readonly change: NetworkChange | undefined
  /** The last approval of this node for the next version. */
  readonly approval: Approval | undefined
  /** The last version that it signed in this place. */
  readonly signed: NetworkVersion | undefined
}

export const NO_DECISIONS: OwnDecisions = { change: undefined, approval: undefined, signed: undefined }

/** What this node has to sign next: `decisions` must be on disk before. */
export type SigningTask = { readonly decisions: OwnDecisions } & (
  | { readonly kind: 'approval'; readonly approval: Approval }
  | { readonly kind: 'version'; readonly version: NetworkVersion; readonly approvals: readonly SignedApproval[] }
)

export interface AgreementOptions extends NetworkOrigin {
  readonly own: Address
  readonly chain: VersionChain
  readonly decisions: OwnDecisions
}

/**
 * How members agree on the next version of their network, in two phases as in Paxos. Operators approve a change. When
 * enough have, the member that leads the attempt creates the version, and the nodes of those who approved sign it. An
 * attempt that fails is repeated with a higher number. Two versions in the same place then differ in number and first
 * round only, since an approval names what its member has signed there before.
 *
 * Pure: what is received and the round go in, and {@link nextTask} says what to sign. Signatures must have been verified.
 */
export class NetworkAgreement {
  /** The signer of this node. */
  readonly own: Address
  readonly #origin: NetworkOrigin
  readonly #changes = new Map<Hex, NetworkChange>()
  /** The last approval of each member: by a new one it withdraws the one before. */
  readonly #approvals = new Map<Address, SignedApproval>()
  readonly #proposed = new Map<VersionId, ProposedVersion>()
  #chain: VersionChain
  #next: NextVersion
  #decisions: OwnDecisions
  /** Whether another attempt is needed. */
  #isRetrying = false

  constructor(options: AgreementOptions) {
    this.own = options.own
    this.#origin = options
    this.#chain = options.chain
    this.#next = new NextVersion(options, options.chain)
    this.#decisions = options.decisions
    const { change, signed } = options.decisions
    for (const known of [change, signed && changeOf(signed)]) if (known) this.#changes.set(changeId(known), known)
  }

  /** The complete versions. */
  get chain(): VersionChain {
    return this.#chain
  }

  get pending(): PendingVersion {
    return {
      changes: [...this.#changes.values()],
      approvals: [...this.#approvals.values()],
      proposed: [...this.#proposed.values()],
    }
  }

  get decisions(): OwnDecisions {
    return this.#decisions
  }

  /** The rules for the version that members decide on. */
  get next(): NextVersion {
    return this.#next
  }

  /**
   * The change of the last version that any member is known to have signed in this place. Others may have to wait until it
   * is made. Zeros when there is none.
   */
  get repeatedChange(): Hex {
    const all = [this.#lastSigned, ...[...this.#approvals.values()].map(({ approval }) => approval)]
    return all.reduce((a, b) => (b.signedNumber > a.signedNumber ? b : a)).signedChange
  }

  /** Takes a chain that another node has. @returns why it is not used; undefined when it is, or is no better */
  takeChain(chain: VersionChain): string | undefined {
    const fault = chainFault(chain, this.#origin.root)
    if (fault !== undefined) return fault
    const preferred = preferredChain(this.#chain, chain)
    if (preferred === undefined) return 'it contradicts a version that is complete here'
    if (preferred === this.#chain) return undefined
    const isLonger = preferred.length > this.#chain.length
    this.#chain = preferred
    this.#next = new NextVersion(this.#origin, preferred)
    this.#approvals.clear()
    this.#proposed.clear()
    if (isLonger) {
      this.#changes.clear()
      this.#decisions = NO_DECISIONS
      this.#isRetrying = false
    }
    return undefined
  }

  /** Takes what another node knows of the next version. @returns whether anything of it is new */
  takePending({ changes, approvals, proposed }: PendingVersion): boolean {
    const news = [
      ...approvals.map((signed) => this.#takeApproval(signed, changes)),
      ...proposed.map((version) => this.#takeProposed(version)),
    ]
    return news.includes(true)
  }

  /**
   * The operator of this node approves a change, in place of one before. The decisions must be saved then; {@link nextTask}
   * has the rest.
   */
  approve(change: NetworkChange): void {
    this.#changes.set(changeId(change), change)
    this.#decisions = { ...this.#decisions, change }
  }

  /** Starts another attempt if the last one has failed. To be called now and then, by each node at another time. */
  retry(round: Round): void {
    const change = this.#approved()
    const isUnderWay = [...this.#proposed.values()].some(({ version }) => this.#next.isInTime(version, round))
    if (isUnderWay || change === undefined) return
    // Others have to know what this node has signed since its approval.
    const isKnown = this.#approvals.get(this.own)?.approval.signedNumber === this.#lastSigned.signedNumber
    this.#isRetrying = !isKnown || this.#approvalsOf(change).length >= this.#next.needed
  }

  /** What this node has to sign now; undefined when there is nothing. */
  nextTask(round: Round): SigningTask | undefined {
    return this.#versionToSign(round) ?? this.#versionToCreate(round) ?? this.#approvalToGive()
  }

  /** Takes the signature of this node for a task. */
  complete(task: SigningTask, signature: Signature): void {
    this.#decisions = task.decisions
    if (task.kind === 'approval') {
      this.#takeApproval({ approval: task.approval, signer: this.own, signature })
    } else {
      const { version, approvals } = task
      this.#takeProposed({ id: versionId(version), version, approvals, signatures: new Map([[this.own, signature]]) })
    }
  }

  #takeApproval(signed: SignedApproval, changes: readonly NetworkChange[] = []): boolean {
    const { approval, signer } = signed
    if (approval.parent !== this.#next.parentId || !this.#next.electors.includes(signer)) return false
    if ((this.#approvals.get(signer)?.approval.number ?? 0) >= approval.number) return false
    // Last, since anybody can send changes with many members, which take long to hash.
    const content = this.#changes.get(approval.change) ?? changes.find((change) => changeId(change) === approval.change)
    if (content === undefined || !this.#next.allows(content)) return false
    this.#changes.set(approval.change, content)
    this.#approvals.set(signer, signed)
    const needed = new Set(
      [...this.#approvals.values()].flatMap(({ approval: { change: id, signedChange } }) => [id, signedChange]),
    )
    for (const [id, known] of this.#changes) {
      if (!needed.has(id) && known !== this.#decisions.change && id !== this.repeatedChange) this.#changes.delete(id)
    }
    return true
  }

  #takeProposed(offered: ProposedVersion): boolean {
    const known = this.#proposed.get(offered.id)
    if (known === undefined && !this.#next.permits(offered)) return false
    // Anybody can make signatures, with any number of keys.
    const deciding = new Set([...this.#next.electors, ...electorsOf(offered.version)])
    const counted = [...offered.signatures].filter(([signer]) => deciding.has(signer))
    const signatures = new Map([...(known?.signatures ?? []), ...counted])
    if (signatures.size === known?.signatures.size) return false
    const merged = { ...offered, signatures }
    this.#proposed.set(offered.id, merged)
    this.#changes.set(changeIdOf(offered.version), changeOf(offered.version))
    const [oldest] = [...this.#proposed.values()].toSorted((a, b) => a.version.number - b.version.number)
    if (this.#proposed.size > PROPOSED_LIMIT && oldest !== undefined) this.#proposed.delete(oldest.id)
    if (this.#decidesOn(merged)) this.takeChain([...this.#chain, merged])
    return true
  }

  /**
   * Whether signatures that arrive here can complete a version. A first version is complete once the founder's node has all
   * of them, and others receive it as part of a chain: the founder may have named other members in the meantime.
   */
  #decidesOn({ version }: ProposedVersion): boolean {
    const { founder } = this.#next
    return founder === undefined || (founder === this.own && this.#approved() === changeIdOf(version))
  }

  /** The change that the operator of this node approved; undefined when there is none, or it is not possible. */
  #approved(): Hex | undefined {
    const { change } = this.#decisions
    return change !== undefined && this.#next.allows(change) ? changeId(change) : undefined
  }

  #approvalsOf(change: Hex): readonly SignedApproval[] {
    return [...this.#approvals.values()].filter(({ approval }) => approval.change === change)
  }

  /**
   * What this node has signed in this place, as its approvals say. Peers return its approvals and signatures, so it also
   * knows after its disk was lost.
   */
  get #lastSigned(): Pick<Approval, 'signedNumber' | 'signedChange'> {
    const returned = [...this.#proposed.values()].filter(({ signatures }) => signatures.has(this.own))
    const { signedNumber = 0, signedChange = NO_VERSION } = this.#approvals.get(this.own)?.approval ?? {}
    return [this.#decisions.signed, ...returned.map(({ version }) => version)]
      .flatMap((version) => (version ? { signedNumber: version.number, signedChange: changeIdOf(version) } : []))
      .reduce((a, b) => (b.signedNumber > a.signedNumber ? b : a), { signedNumber, signedChange })
  }

  /** The number of the last attempt that this node has approved, also before its disk was lost. */
  get #lastApproved(): number {
    const returned = this.#approvals.get(this.own)?.approval.number ?? 0
    return Math.max(this.#decisions.approval?.number ?? 0, returned)
  }

  #versionToSign(round: Round): SigningTask | undefined {
    const { signed } = this.#decisions
    const { signedNumber } = this.#lastSigned
    for (const { id, version, approvals, signatures } of this.#proposed.values()) {
      const { number } = version
      const isApproved =
        this.#next.founder !== undefined
          ? electorsOf(version).includes(this.own)
          : this.#approved() === changeIdOf(version) && this.#next.electors.includes(this.own)
      // The version that was recorded before a crash may lack its signature.
      const isNext = number > signedNumber || (signed !== undefined && versionId(signed) === id)
      if (signatures.has(this.own) || !isApproved || !isNext || number < this.#lastApproved) continue
      if (!this.#next.isInTime(version, round)) continue
      return { kind: 'version', version, approvals, decisions: { ...this.#decisions, signed: version } }
    }
    return undefined
  }

  #versionToCreate(round: Round): SigningTask | undefined {
    const { approval } = this.#decisions
    if (approval?.leader !== this.own || approval.parent !== this.#next.parentId) return undefined
    const { number, change: id } = approval
    const change = this.#changes.get(id)
    if (change === undefined || number <= this.#lastSigned.signedNumber) return undefined
    const approvals = this.#approvalsOf(id).filter((other) => other.approval.number === number)
    if (!this.#next.areEnough(approvals)) return undefined
    const version = this.#next.create(change, number, round)
    return version && { kind: 'version', version, approvals, decisions: { ...this.#decisions, signed: version } }
  }

  #approvalToGive(): SigningTask | undefined {
    const { approval: last } = this.#decisions
    const change = this.#approved()
    if (change === undefined || !this.#next.electors.includes(this.own)) return undefined
    const given = this.#approvals.get(this.own)
    // After a restart: exactly as it was.
    if (given === undefined && last?.parent === this.#next.parentId && last.change === change) {
      return { kind: 'approval', approval: last, decisions: this.#decisions }
    }
    const lastNumber = Math.max(this.#lastApproved, this.#lastSigned.signedNumber)
    const proposed = [...this.#proposed.values()].map(({ version }) => version.number)
    const highest = Math.max(lastNumber, this.#next.parent?.number ?? 0, ...proposed)
    const [attempt] = this.#approvalsOf(change)
      .filter(({ signer, approval }) => signer === approval.leader && approval.number > lastNumber)
      .filter(({ approval }) => approval.number <= highest + NUMBER_STEP)
      .toSorted((a, b) => b.approval.number - a.approval.number)
    if (attempt !== undefined) return this.#approval(attempt.approval)
    if (given?.approval.change === change && !this.#isRetrying) return undefined
    this.#isRetrying = false
    return this.#approval({ number: highest + 1, leader: this.own, change })
  }

  #approval({ number, leader, change }: Pick<Approval, 'number' | 'leader' | 'change'>): SigningTask {
    const { parent, parentId } = this.#next
    const network = parent?.network ?? ''
    const approval: Approval = { network, parent: parentId, number, leader, change, ...this.#lastSigned }
    return { kind: 'approval', approval, decisions: { ...this.#decisions, approval } }
  }
}
