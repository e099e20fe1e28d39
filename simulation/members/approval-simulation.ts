import { TURN_MS, getLeaderNumberLimit } from '../../src/agreements/members/leader-turns.ts'
import type { Random } from '../../src/lib/clock.ts'
import { getOrInsert } from '../../src/lib/memoize.ts'
import type { Address } from '../../src/protocol/address.ts'
import type { Approval } from '../../src/protocol/members/approval.ts'
import { type NetworkChange, getVersionChange } from '../../src/protocol/members/network-version.ts'
import { drawInteger, drawOne } from '../runtime/random-streams.ts'
import {
  type AgreementNode,
  PLACEHOLDER_SIGNATURE,
  approveChange,
  createAddresses,
  createAgreementNode,
  createMessage,
  createRootVersion,
  deliverOrThrow,
  restartNode,
  signDueTasks,
} from './agreement-node.ts'

/**
 * - `added-up`: with the liar's approval, an attempt has enough, although too few operators ever wanted it at once
 * - `blocked`: the others could not remove the liar in time afterwards
 */
export type ApprovalOutcome = 'passed' | 'added-up' | 'blocked'

const NETWORKS = [
  { quorum: 3, size: 4 },
  { quorum: 4, size: 5 },
  { quorum: 5, size: 7 },
]
const START_MS = Date.UTC(2025, 0, 1)
const CHANGE_COUNT = 4
const COMMAND_COUNT = 12
const RESTART_PROBABILITY = 0.3
const ATTACK_PROBABILITY = 0.6
const REPLAY_PROBABILITY = 0.8
/** Most operators choose the same change if they may, so that it collects approvals over time. */
const FAVORITE_PROBABILITY = 0.7
const STEP_MS = 2_000
const STEPS_PER_RETRY = 4
/** The bound in docs/dishonest-members.md, for one dishonest member. */
const MAX_REMOVAL_MS = 110_000

/** How far the liar raises a node's attempt number: by some amount, or to the highest number that it may lead. */
type NumberJump = number | 'limit'

interface Attempt {
  readonly approval: Approval
  readonly approvers: Set<AgreementNode>
}

/**
 * Honest operators keep changing their minds, but within one turn, no change is ever wanted by enough of them. A liar
 * steers the attempt numbers, and replays old attempts. Nodes restart, but hear from each other between two commands.
 */
export function simulateApprovals(random: Random): ApprovalOutcome {
  return new ApprovalSimulation(random).run()
}

class ApprovalSimulation {
  readonly #random: Random
  readonly #liar: Address
  readonly #nodes: readonly AgreementNode[]
  readonly #unchanged: NetworkChange
  readonly #jumps: readonly NumberJump[]
  /** With the liar's approval, this many make a certificate. */
  readonly #honestApprovalsNeeded: number
  /** Every attempt that an honest node has ever approved. */
  readonly #attempts = new Map<string, Attempt>()
  #nowMs = START_MS

  constructor(random: Random) {
    const { quorum, size } = drawOne(random, NETWORKS)
    const addresses = createAddresses(size)
    const root = { kind: 'configured', version: createRootVersion(addresses, quorum) } as const
    this.#random = random
    this.#liar = drawOne(random, addresses)
    this.#nodes = addresses
      .filter((address) => address !== this.#liar)
      .map((localSigner) => createAgreementNode({ root, localSigner }))
    this.#unchanged = getVersionChange(root.version)
    this.#jumps = [
      1,
      drawOne<NumberJump>(random, [1, 50, 'limit']),
      drawOne<NumberJump>(random, [50, 'limit', 2 ** 40]),
    ]
    this.#honestApprovalsNeeded = quorum - 1
  }

  run(): ApprovalOutcome {
    const changes = Array.from({ length: CHANGE_COUNT }, (_, index) => ({ ...this.#unchanged, deviation: index + 1 }))
    for (let command = 0; command < COMMAND_COUNT; command++) {
      this.#nowMs += drawInteger(this.#random, TURN_MS + 1, 5 * TURN_MS)
      this.#disturb()
      this.#exchangeMessages()
      for (const node of this.#nodes) this.#retry(node)
      this.#disturb()
      this.#approveOneOf(changes)
      this.#disturb()
    }

    const hasCertificate = [...this.#attempts.values()].some(
      ({ approvers }) => approvers.size >= this.#honestApprovalsNeeded,
    )
    if (hasCertificate) return 'added-up'
    return this.#removeLiar() ? 'passed' : 'blocked'
  }

  /** Lets an operator approve a change that still has too few approvals afterwards. */
  #approveOneOf(changes: readonly NetworkChange[]): void {
    const allowed = changes.filter((change) => {
      const approvers = this.#nodes.filter(({ disk }) => disk.decisions.change === change)
      return approvers.length + 1 < this.#honestApprovalsNeeded
    })
    const candidates = this.#random() < FAVORITE_PROBABILITY ? allowed.slice(0, 1) : allowed
    const node = drawOne(this.#random, this.#nodes)
    approveChange(node, drawOne(this.#random, candidates))
    this.#sign(node)
  }

  /** @returns whether all honest nodes have the removal in time */
  #removeLiar(): boolean {
    const removal = {
      ...this.#unchanged,
      members: this.#unchanged.members.filter(({ signer }) => signer !== this.#liar),
    }
    for (const node of this.#nodes) {
      approveChange(node, removal)
      this.#sign(node)
      this.#attack(node)
      this.#exchangeMessages()
    }

    for (let step = 0; step * STEP_MS <= MAX_REMOVAL_MS; step++) {
      if (this.#nodes.every(({ disk }) => disk.chain.length > 0)) return true
      for (const [index, node] of this.#nodes.entries()) {
        if ((step + index) % STEPS_PER_RETRY === 0) this.#retry(node)
        this.#attack(node)
      }
      this.#exchangeMessages()
      this.#nowMs += STEP_MS
    }
    return false
  }

  #disturb(): void {
    for (const node of this.#nodes) {
      if (this.#random() < RESTART_PROBABILITY) restartNode(node)
      this.#sign(node)
      if (this.#random() < ATTACK_PROBABILITY) this.#attack(node)
    }
  }

  /** Offers a node a higher attempt at its change: an old one, or a new one that the liar leads. */
  #attack(node: AgreementNode): void {
    const { decisions, next } = node.agreement
    const { approval: latest, change } = decisions
    if (latest === undefined || change === undefined) return

    const replayable = Array.from(this.#attempts.values(), ({ approval }) => approval).filter(
      (approval) => approval.change === latest.change && approval.number > latest.number,
    )
    const jump = drawOne(this.#random, this.#jumps)
    const number = jump === 'limit' ? getLeaderNumberLimit(this.#liar, next, this.#nowMs) : latest.number + jump
    const shouldReplay = replayable.length > 0 && this.#random() < REPLAY_PROBABILITY
    const approval = shouldReplay ? drawOne(this.#random, replayable) : { ...latest, leader: this.#liar, number }

    const approvals = [{ approval, signer: approval.leader, signature: PLACEHOLDER_SIGNATURE }]
    node.agreement.receivePending({ changes: [change], approvals, proposed: [] })
    this.#sign(node)
  }

  /** The first node collects the state of all others, and then passes it on. */
  #exchangeMessages(): void {
    const [hub, ...others] = this.#nodes as readonly [AgreementNode, ...AgreementNode[]]
    for (const node of others) this.#deliver(node, hub)
    for (const node of others) this.#deliver(hub, node)
  }

  #deliver(sender: AgreementNode, recipient: AgreementNode): void {
    deliverOrThrow(recipient, createMessage(sender), this.#nowMs)
    this.#sign(recipient)
  }

  #retry(node: AgreementNode): void {
    node.agreement.retry(this.#nowMs)
    this.#sign(node)
  }

  #sign(node: AgreementNode): void {
    // The callback runs before each signature, so it also sees an approval that the next one replaces at once.
    signDueTasks(node, this.#nowMs, () => {
      this.#recordApproval(node)
      return false
    })
  }

  #recordApproval(node: AgreementNode): void {
    const { approval } = node.disk.decisions
    if (approval === undefined) return
    const key = `${approval.number} ${approval.leader} ${approval.change}`
    getOrInsert(this.#attempts, key, (): Attempt => ({ approval, approvers: new Set() })).approvers.add(node)
  }
}
