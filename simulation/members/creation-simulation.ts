import type { Random } from '../../src/lib/clock.ts'
import type { Address } from '../../src/protocol/address.ts'
import { getChangeId, getVersionChangeId, getVersionChange } from '../../src/protocol/members/network-version.ts'
import { getElectors } from '../../src/protocol/members/version-chain.ts'
import {
  type AgreementMessage,
  type AgreementNode,
  DRAFT_VERSION,
  approveChange,
  createAddresses,
  exchangeAllMessages,
  createMessage,
  createAgreementNode,
  deliverOrThrow,
  restartNode,
  signDueTasks,
} from './agreement-node.ts'
import { drawInteger, drawOne, drawSome, drawWeighted } from '../runtime/random-streams.ts'

const NODE_COUNT = 6
const CRASH_PROBABILITY = 0.02
/** What happens in a step, in percent. */
const ACTION_WEIGHTS = { send: 40, deliver: 45, restart: 3, advanceTime: 4, retry: 3, changeMembers: 5 }
const MAX_RECOVERY_ROUNDS = 10

export interface CreationSimulationResult {
  /** The number of versions that got all of their signatures after the founder had switched to another member list. */
  readonly lateVersions: number
}

/**
 * Simulates the creation of a network. The founder (the member that creates it) keeps changing the list of first
 * members, while signatures arrive late or never and processes crash.
 *
 * @throws if two different first versions are completed, or if there is none after the faults have ended
 */
export function simulateCreation(random: Random, { steps = 300 } = {}): CreationSimulationResult {
  const simulation = new CreationSimulation(random)
  for (let step = 0; step < steps; step++) simulation.runChaosStep()
  simulation.completeFirstVersion()
  return { lateVersions: simulation.lateVersionIds.size }
}

class CreationSimulation {
  readonly lateVersionIds = new Set<string>()
  readonly #random: Random
  readonly #nodes: readonly AgreementNode[]
  readonly #founderNode: AgreementNode
  /** The addresses of everybody but the founder. */
  readonly #invitees: readonly Address[]
  readonly #messagesInTransit: { readonly recipient: AgreementNode; readonly message: AgreementMessage }[] = []
  readonly #firstVersionIds = new Set<string>()
  #nowMs = 100 * DRAFT_VERSION.interval

  constructor(random: Random) {
    const [founder, ...invitees] = createAddresses(NODE_COUNT) as [Address, ...Address[]]
    const root = { kind: 'founder', founder } as const
    this.#random = random
    this.#invitees = invitees
    this.#founderNode = createAgreementNode({ root, localSigner: founder, draft: DRAFT_VERSION })
    this.#nodes = [this.#founderNode, ...invitees.map((localSigner) => createAgreementNode({ root, localSigner }))]
  }

  /** Lets one random thing happen. */
  runChaosStep(): void {
    const random = this.#random
    const node = drawOne(random, this.#nodes)
    switch (drawWeighted(random, ACTION_WEIGHTS)) {
      case 'send':
        this.#messagesInTransit.push({ recipient: drawOne(random, this.#nodes), message: createMessage(node) })
        break
      case 'deliver':
        this.#deliverRandomMessage()
        break
      case 'restart':
        restartNode(node)
        break
      case 'advanceTime':
        this.#nowMs += DRAFT_VERSION.interval
        break
      case 'retry':
        this.#founderNode.agreement.retry(this.#nowMs)
        break
      case 'changeMembers':
        this.#proposeMembers(drawSome(random, this.#invitees, drawInteger(random, 1, this.#invitees.length)))
        break
    }

    signDueTasks(node, this.#nowMs, () => random() < CRASH_PROBABILITY)
    this.#checkNodes()
  }

  /** From here on, all messages arrive, and the founder sticks to one member list. */
  completeFirstVersion(): void {
    this.#proposeMembers(this.#invitees)
    for (let round = 0; this.#nodes.some(({ disk }) => disk.chain.length === 0); round++) {
      if (round > MAX_RECOVERY_ROUNDS) throw new Error('no first version was completed after the faults ended')
      this.#founderNode.agreement.retry(this.#nowMs)
      signDueTasks(this.#founderNode, this.#nowMs)
      exchangeAllMessages(this.#nodes, this.#nowMs)
      this.#checkNodes()
      this.#nowMs += DRAFT_VERSION.interval
    }
  }

  /** Messages arrive in any order, and some never do. The index may be past the end, in which case nothing arrives. */
  #deliverRandomMessage(): void {
    const index = drawInteger(this.#random, 0, this.#messagesInTransit.length)
    const [delivery] = this.#messagesInTransit.splice(index, 1)
    if (delivery === undefined) return
    deliverOrThrow(delivery.recipient, delivery.message, this.#nowMs)
    signDueTasks(delivery.recipient, this.#nowMs)
  }

  /** Makes the founder approve a list of first members, unless the network already has its first version. */
  #proposeMembers(invitees: readonly Address[]): void {
    const founderNode = this.#founderNode
    if (founderNode.disk.chain.length > 0) return
    const members = [founderNode.identity.localSigner, ...invitees].map((signer) => ({ signer, name: '' }))
    approveChange(founderNode, { ...getVersionChange(DRAFT_VERSION), members })
  }

  #checkNodes(): void {
    for (const node of this.#nodes) {
      const firstVersion = node.disk.chain[0]
      if (firstVersion !== undefined) this.#firstVersionIds.add(firstVersion.id)
      if (this.#firstVersionIds.size > 1) throw new Error('two different first versions were completed')
      this.#recordLateVersions(node)
    }
  }

  #recordLateVersions({ agreement }: AgreementNode): void {
    const currentChange = this.#founderNode.disk.decisions.change
    if (currentChange === undefined) return
    for (const { id, version, signatures } of agreement.pending.proposed) {
      const hasAllSignatures = getElectors(version).every((signer) => signatures.has(signer))
      if (hasAllSignatures && getVersionChangeId(version) !== getChangeId(currentChange)) this.lateVersionIds.add(id)
    }
  }
}
