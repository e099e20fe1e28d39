import type { Random } from '../../src/lib/clock.ts'
import type { PendingVersion } from '../../src/members/attempt-pool.ts'
import { getLeaderNumberLimit } from '../../src/members/leader-turns.ts'
import type { ProposedVersion } from '../../src/members/next-version.ts'
import type { Address } from '../../src/protocol/address.ts'
import type { Approval, SignedApproval } from '../../src/protocol/members/approval.ts'
import { NO_VERSION, applyChange, getChangeId, getVersionId } from '../../src/protocol/members/network-version.ts'
import { type Round, getRoundAt } from '../../src/protocol/statement.ts'
import { type Agreement, type AgreementMessage, DRAFT_VERSION, PLACEHOLDER_SIGNATURE } from './agreement-node.ts'
import type { AttackerKnowledge } from './attacker-knowledge.ts'
import { drawOne, drawSome, drawInteger } from '../runtime/random-streams.ts'

/** Moves that are listed twice are more likely. */
const MOVES = [
  'wait',
  'lead',
  'lead',
  'join',
  'join',
  'create',
  'create',
  'sign',
  'reveal',
  'replay',
  'certify',
] as const
/** How far a new attempt is above the earlier ones. */
const NUMBER_JUMPS = [1, 1, 1, 2, 1_000_000, 'limit', 2 ** 40] as const
/** How many rounds later than necessary a version begins. */
const START_DELAYS = [0, 0, 1, 6, 7, 60_000]

type Attempt = Pick<Approval, 'parent' | 'number' | 'leader' | 'change'>

/**
 * Members that work together, hear everything immediately, and send each honest member any well-formed message that they can
 * sign or have heard. They can't forge the signatures of honest members.
 */
export class DishonestMembers {
  readonly #random: Random
  readonly #signers: readonly Address[]
  readonly #heard: AttackerKnowledge
  /** Each seed uses only some of the moves, since an attack can need the same move a hundred times in a row. */
  readonly #moves: readonly (typeof MOVES)[number][]
  readonly #numberJumps: readonly (typeof NUMBER_JUMPS)[number][]
  readonly #startDelays: readonly number[]

  constructor(random: Random, signers: readonly Address[], heard: AttackerKnowledge) {
    this.#random = random
    this.#signers = signers
    this.#heard = heard
    this.#moves = drawSome(random, MOVES, drawInteger(random, 1, MOVES.length))
    this.#numberJumps = drawSome(random, NUMBER_JUMPS, drawInteger(random, 1, 3))
    this.#startDelays = drawSome(random, START_DELAYS, drawInteger(random, 1, 3))
  }

  /** @returns undefined when they send nothing this time */
  drawMessage(victim: Agreement, nowMs: number): AgreementMessage | undefined {
    if (this.#signers.length === 0) return undefined
    switch (drawOne(this.#random, this.#moves)) {
      case 'wait':
        return undefined
      case 'lead':
        return this.#lead(victim, nowMs)
      case 'join':
        return this.#join(victim)
      case 'create':
        return this.#create(victim, nowMs)
      case 'sign':
        return this.#sign(victim)
      case 'reveal':
        return this.#reveal(victim)
      case 'replay':
        return this.#toMessage({ approvals: this.#drawRecent(this.#attemptsFor(victim)) ?? [] })
      case 'certify':
        return this.#certify(victim, nowMs)
    }
  }

  /** Starts an attempt at the victim's change that outbids the one it has joined. */
  #lead(victim: Agreement, nowMs: number): AgreementMessage | undefined {
    const { next, decisions } = victim
    if (decisions.change === undefined) return undefined
    const leader = drawOne(this.#random, this.#signers)
    const rivals = this.#random() < 0.5 ? [] : this.#attemptsFor(victim).flat()
    const highest = Math.max(decisions.approval?.number ?? 0, ...rivals.map(({ approval }) => approval.number))
    const jump = drawOne(this.#random, this.#numberJumps)
    const number = jump === 'limit' ? getLeaderNumberLimit(leader, next, nowMs) : highest + jump
    const attempt = { parent: next.parentId, number, leader, change: getChangeId(decisions.change) }
    return this.#toMessage({ approvals: [this.#approve(leader, attempt)] })
  }

  /** Approves an attempt, so that its leader creates a version. */
  #join(victim: Agreement): AgreementMessage | undefined {
    const joinedByVictim = this.#random() < 0.7 ? victim.decisions.approval : undefined
    const attempt = joinedByVictim ?? this.#drawRecent(this.#attemptsFor(victim))?.[0]?.approval
    return attempt && this.#toMessage({ approvals: this.#signers.map((signer) => this.#approve(signer, attempt)) })
  }

  /** Creates a version, often not the first one, for an attempt that a dishonest member leads. */
  #create(victim: Agreement, nowMs: number): AgreementMessage | undefined {
    const candidates = this.#attemptsFor(victim).filter(
      (approvals) =>
        approvals.length + this.#signers.length >= victim.next.approvalsNeeded &&
        approvals.some(({ approval }) => this.#signers.includes(approval.leader)),
    )
    const proposed = this.#createVersion(this.#drawRecent(candidates) ?? [], nowMs)
    return proposed && this.#toMessage({ proposed: [proposed] })
  }

  /** Shows a version to the victim, with all signatures or only one, and with or without its approvals. */
  #sign({ next }: Agreement): AgreementMessage | undefined {
    const versions = [...this.#heard.versions.values()].filter(({ version }) => version.parent === next.parentId)
    const known = this.#drawRecent(versions)
    if (known === undefined) return undefined
    const onlyOwn = new Map([[drawOne(this.#random, this.#signers), PLACEHOLDER_SIGNATURE]])
    const signatures = this.#random() < 0.5 ? this.#heard.coSign(known).signatures : onlyOwn
    return this.#toMessage({
      proposed: [{ ...known, signatures, approvals: this.#random() < 0.5 ? known.approvals : [] }],
    })
  }

  /** Shows a complete chain, usually the smallest improvement on the victim's, which keeps the others for later. */
  #reveal({ chain: known, decisions }: Agreement): AgreementMessage {
    const chains = [...this.#heard.chains.values()]
    const knownNumber = known.at(-1)?.version.number ?? 0
    const [nextBest] = chains
      .filter((chain) => chain.length >= known.length && (chain.at(-1)?.version.number ?? 0) > knownNumber)
      .toSorted((a, b) => (a.at(-1)?.version.number ?? 0) - (b.at(-1)?.version.number ?? 0))
    const chain = (this.#random() < 0.8 ? nextBest : undefined) ?? drawOne(this.#random, chains)
    // Nodes switch to a repeat immediately if the leader on turn uses it.
    const parent = chain.at(-1)?.id ?? NO_VERSION
    const { approval } = decisions
    const approvals = approval ? this.#signers.map((signer) => this.#approve(signer, { ...approval, parent })) : []
    return { ...this.#toMessage({ approvals }), chain }
  }

  /** Presents any attempt as a certificate, even one with too few approvals, or for another position in the chain. */
  #certify(victim: Agreement, nowMs: number): AgreementMessage | undefined {
    const attempts = Array.from(this.#heard.attempts.values(), (approvals) => [...approvals.values()])
    const proposed = this.#createVersion(this.#drawRecent(attempts) ?? [], nowMs)
    if (proposed === undefined) return undefined
    const chain = this.#heard.chains.get(proposed.version.parent) ?? []
    const ancestors = chain.filter(({ id }, index) => victim.chain[index]?.id !== id).map(({ version }) => version)
    return this.#toMessage({ certificates: [{ ...proposed, ancestors }] })
  }

  #createVersion(honestApprovals: readonly SignedApproval[], nowMs: number): ProposedVersion | undefined {
    const attempt = honestApprovals[0]?.approval
    const change = attempt && this.#heard.changes.get(attempt.change)
    if (attempt === undefined || change === undefined) return undefined
    const parent = this.#heard.getParent(attempt.parent)
    const earliest = Math.max(getRoundAt(nowMs, DRAFT_VERSION.interval) + 3, parent.firstRound + 1)
    const firstRound = (earliest + drawOne(this.#random, this.#startDelays)) as Round
    const version = applyChange(parent, change, { number: attempt.number, firstRound })
    const approvals = [...honestApprovals, ...this.#signers.map((signer) => this.#approve(signer, attempt))]
    const signers = this.#signers.filter((signer) => signer === attempt.leader || this.#random() < 0.5)
    const signatures = new Map(signers.map((signer) => [signer, PLACEHOLDER_SIGNATURE]))
    return { id: getVersionId(version), version, approvals, signatures }
  }

  /** An approval that reports having signed nothing, this change or another one, at any time. */
  #approve(signer: Address, { parent, number, leader, change }: Attempt): SignedApproval {
    const anyChange = drawOne(this.#random, [change, ...this.#heard.changes.keys()])
    const signedChange = drawOne(this.#random, [NO_VERSION, change, change, anyChange])
    const signedNumbers = signedChange === NO_VERSION ? [0] : [1, Math.max(1, number - 1), number + 5]
    const signedNumber = drawOne(this.#random, signedNumbers)
    const approval = { network: DRAFT_VERSION.network, parent, number, leader, change, signedNumber, signedChange }
    return { approval, signer, signature: PLACEHOLDER_SIGNATURE }
  }

  /** The approvals of honest members for each attempt that follows the victim's chain, oldest attempt first. */
  #attemptsFor({ next }: Agreement): readonly (readonly SignedApproval[])[] {
    const attempts = Array.from(this.#heard.attempts.values(), (approvals) => [...approvals.values()])
    return attempts.filter(([first]) => first?.approval.parent === next.parentId)
  }

  #drawRecent<Item>(items: readonly Item[]): Item | undefined {
    if (items.length === 0) return undefined
    return drawOne(this.#random, this.#random() < 0.7 ? items.slice(-2) : items)
  }

  #toMessage(pending: Partial<PendingVersion>): AgreementMessage {
    return {
      chain: [],
      pending: { changes: [...this.#heard.changes.values()], approvals: [], proposed: [], ...pending },
    }
  }
}
