import type { Random } from '../../src/lib/clock.ts'
import { DAY_MS } from '../../src/lib/time.ts'
import { RETRY_MS } from '../../src/members/leader-turns.ts'
import {
  type NetworkChange,
  getChangeId,
  getVersionChangeId,
  getVersionChange,
} from '../../src/protocol/members/network-version.ts'
import {
  type AgreementMessage,
  type AgreementNode,
  type AgreementFactory,
  DRAFT_VERSION,
  approveChange,
  createAddresses,
  createRootVersion,
  deliverMessage,
  findLockedChange,
  createMessage,
  createAgreementNode,
  restartNode,
  signDueTasks,
} from './agreement-node.ts'
import { DishonestMembers } from './dishonest-members.ts'
import { AttackerKnowledge } from './attacker-knowledge.ts'
import { drawOne, drawSome, drawInteger } from '../runtime/random-streams.ts'

export interface RemovalScenario {
  readonly members: number
  readonly quorum: number
  readonly dishonest: number
  /** Honest members that take part at first, and then go offline permanently. */
  readonly offline: number
  /** The agreement of a release, and how many honest members run it. */
  readonly released?: { readonly open: AgreementFactory; readonly count: number } | undefined
}

export type RemovalOutcome =
  /** `rounds` counts from the last approval of an operator until the removal is in effect on all honest nodes. */
  | { readonly kind: 'removed'; readonly rounds: number }
  /** Two valid chains contradict each other, or honest nodes reject each other's chain. */
  | { readonly kind: 'split' }
  /** A change that all honest members approve was not made in time. */
  | { readonly kind: 'blocked' }
  /** The removal was signed, but does not take effect in time. */
  | { readonly kind: 'postponed' }

const MAX_CHAOS_STEPS = 800
/** How long a message takes once the network works. */
const HOP_MS = 100
/** How often operators look at their nodes, and dishonest members act without a reason. */
const STEP_MS = 1_000
/** Operators make a signed change first. This ends a run in which they have to do so again and again. */
const MAX_TOTAL_ROUNDS = 100

/** The bound in docs/protocol.md for rounds of 10 seconds: each member that doesn't help can waste one turn. */
export function getMaxRemovalRounds({ dishonest, offline }: RemovalScenario): number {
  return 17 + 3 * (dishonest + offline)
}

/**
 * Simulates the removal of dishonest members. At first messages are lost, processes crash, weeks pass and operators change
 * their minds, which lets the dishonest members collect signatures. Then the network works, and the honest operators remove
 * the dishonest and offline members.
 */
export function simulateRemoval(random: Random, scenario: RemovalScenario): RemovalOutcome {
  const simulation = new RemovalSimulation(random, scenario)
  simulation.runChaos()
  return simulation.runRemoval()
}

class RemovalSimulation {
  readonly #random: Random
  readonly #scenario: RemovalScenario
  readonly #heard: AttackerKnowledge
  readonly #attacker: DishonestMembers
  readonly #honestNodes: readonly AgreementNode[]
  readonly #remainingNodes: readonly AgreementNode[]
  readonly #removal: NetworkChange
  readonly #otherChanges: readonly NetworkChange[]
  #nowMs: number

  constructor(random: Random, scenario: RemovalScenario) {
    const { members, quorum, dishonest, offline, released } = scenario
    const addresses = createAddresses(members)
    const root = { kind: 'configured', version: createRootVersion(addresses, quorum) } as const
    const shuffled = drawSome(random, addresses, members)
    this.#random = random
    this.#scenario = scenario
    this.#nowMs = drawInteger(random, 1_000, 2_000) * STEP_MS
    this.#heard = new AttackerKnowledge(root.version, shuffled.slice(0, dishonest))
    this.#attacker = new DishonestMembers(random, shuffled.slice(0, dishonest), this.#heard)
    this.#honestNodes = shuffled
      .slice(dishonest)
      .map((own, index) =>
        createAgreementNode(
          { root, localSigner: own },
          { open: index < (released?.count ?? 0) ? released?.open : undefined },
        ),
      )
    this.#remainingNodes = drawSome(random, this.#honestNodes, this.#honestNodes.length - offline)

    const initial = getVersionChange(root.version)
    const remaining = initial.members.filter(({ signer }) =>
      this.#remainingNodes.some((node) => node.identity.localSigner === signer),
    )
    this.#removal = { ...initial, minimum: Math.min(quorum, remaining.length), members: remaining }
    this.#otherChanges = Array.from([1, 2, 3], (step) => ({ ...initial, deviation: initial.deviation + step }))
  }

  runChaos(): void {
    const random = this.#random
    const nodes = this.#honestNodes
    const crashes = (): boolean => random() < 0.02
    let plan = this.#drawPlan()
    for (let steps = drawInteger(random, 0, MAX_CHAOS_STEPS); steps > 0; steps--) {
      const node = drawOne(random, nodes)
      const chance = random()
      if (chance < 0.4) this.#attack(node)
      else if (chance < 0.72) deliverMessage(node, createMessage(drawOne(random, nodes)), this.#nowMs)
      else if (chance < 0.73) restartNode(node)
      else if (chance < 0.81) node.agreement.retry(this.#nowMs)
      else if (chance < 0.87) this.#nowMs += random() < 0.04 ? 8 * DAY_MS : DRAFT_VERSION.interval
      else if (chance < 0.89) plan = this.#drawPlan()
      else if (plan.supporters.includes(node)) this.#approveIfNew(node, plan.change)
      this.#work(node, crashes)
    }
  }

  runRemoval(): RemovalOutcome {
    const nodes = this.#remainingNodes
    const retryAtMs = new Map(nodes.map((node) => [node, this.#nowMs + this.#random() * RETRY_MS.to]))
    const endMs = this.#nowMs + MAX_TOTAL_ROUNDS * DRAFT_VERSION.interval
    let lastApprovalMs = this.#nowMs
    this.#spreadNews(nodes)
    for (; ; this.#nowMs += STEP_MS) {
      if (this.#heard.hasContradiction) return { kind: 'split' }
      const rounds = Math.ceil((this.#nowMs - lastApprovalMs) / DRAFT_VERSION.interval)
      if (rounds > getMaxRemovalRounds(this.#scenario) || this.#nowMs > endMs) return this.#describeFailure()
      if (this.#isRemovalInEffect()) return { kind: 'removed', rounds }

      if (this.#adviseOperators()) lastApprovalMs = this.#nowMs
      for (const [node, dueMs] of retryAtMs) {
        if (dueMs > this.#nowMs) continue
        node.agreement.retry(this.#nowMs)
        retryAtMs.set(node, this.#nowMs + drawInteger(this.#random, RETRY_MS.from, RETRY_MS.to))
      }
      this.#spreadNews(nodes.filter((node) => this.#workUnderAttack(node, [])))
    }
  }

  /** Usually too few honest operators want a change, so that it depends on the dishonest members. */
  #drawPlan(): { readonly change: NetworkChange; readonly supporters: readonly AgreementNode[] } {
    const { quorum, dishonest, members } = this.#scenario
    const change = this.#random() < 0.1 ? this.#removal : drawOne(this.#random, this.#otherChanges)
    const count = this.#random() < 0.7 ? quorum - dishonest : members
    return { change, supporters: drawSome(this.#random, this.#honestNodes, count) }
  }

  /**
   * The operators approve the removal, or first a change that one of their nodes has signed.
   *
   * @returns whether any of them approved something new
   */
  #adviseOperators(): boolean {
    const length = Math.max(...this.#remainingNodes.map(({ agreement }) => agreement.chain.length))
    const upToDate = this.#remainingNodes.filter(({ agreement }) => agreement.chain.length === length)
    if (upToDate.some((node) => this.#hasRemoval(node))) return false
    const change = findLockedChange(upToDate) ?? this.#removal
    return upToDate.map((node) => this.#approveIfNew(node, change)).includes(true)
  }

  #approveIfNew(node: AgreementNode, change: NetworkChange): boolean {
    const approved = node.agreement.decisions.change
    const isNew = approved === undefined || getChangeId(approved) !== getChangeId(change)
    if (isNew) approveChange(node, change)
    return isNew
  }

  /** Nodes with news exchange messages with all others, for at most one step: the dishonest members can always make more. */
  #spreadNews(firstSenders: readonly AgreementNode[]): void {
    const nodes = this.#remainingNodes
    let senders = firstSenders
    for (let hop = 0; hop < STEP_MS / HOP_MS && senders.length > 0; hop++) {
      const requests = senders.map(createMessage)
      const responses = nodes.map(createMessage)
      const current = senders
      senders = nodes.filter((node) => this.#workUnderAttack(node, current.includes(node) ? responses : requests))
    }
  }

  /**
   * The dishonest members are faster than the honest ones, and act before and after each delivery.
   *
   * @returns whether the node has news for its peers
   */
  #workUnderAttack(node: AgreementNode, messages: readonly AgreementMessage[]): boolean {
    const results = [this.#attack(node), this.#work(node)]
    for (const message of messages) results.push(deliverMessage(node, message, this.#nowMs).isNew)
    results.push(this.#work(node), this.#attack(node), this.#work(node))
    return results.includes(true)
  }

  #attack(node: AgreementNode): boolean {
    const message = this.#attacker.drawMessage(node.agreement, this.#nowMs)
    return message !== undefined && deliverMessage(node, message, this.#nowMs).isNew
  }

  #work(node: AgreementNode, crashes?: () => boolean): boolean {
    const hasSigned = signDueTasks(node, this.#nowMs, crashes)
    if (hasSigned) this.#heard.recordMessage(createMessage(node))
    return hasSigned
  }

  #hasRemoval({ agreement }: AgreementNode): boolean {
    const newest = agreement.chain.at(-1)?.version
    return newest !== undefined && getVersionChangeId(newest) === getChangeId(this.#removal)
  }

  #haveSameChain(): boolean {
    return new Set(this.#remainingNodes.map(({ agreement }) => agreement.next.parentId)).size === 1
  }

  #isRemovalInEffect(): boolean {
    const hasBegun = ({ agreement }: AgreementNode): boolean =>
      (agreement.next.parent?.firstRound ?? Infinity) * DRAFT_VERSION.interval <= this.#nowMs
    return this.#haveSameChain() && this.#remainingNodes.every((node) => this.#hasRemoval(node) && hasBegun(node))
  }

  #describeFailure(): RemovalOutcome {
    const nodes = this.#remainingNodes
    const faults = nodes.flatMap((from) =>
      nodes.map((to) => deliverMessage(to, createMessage(from), this.#nowMs).fault),
    )
    if (faults.some((fault) => fault !== undefined)) return { kind: 'split' }
    return { kind: nodes.every((node) => this.#hasRemoval(node)) ? 'postponed' : 'blocked' }
  }
}
