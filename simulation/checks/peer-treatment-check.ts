import type { TopicLabel } from '../../src/core/gossip/incompatible-peers.ts'
import type { ValidationResult } from '../../src/core/gossip/validation-result.ts'
import type { JoinedNetwork } from '../../src/node/pipeline/peers.ts'
import { isLiarPeer } from '../liar/liar.ts'
import type { NodeProcess } from '../machine/node-process.ts'
import { isSigner } from '../scenario.ts'
import type { World } from '../world.ts'
import { findNewcomerObjection } from './newcomer-check.ts'
import type { Invariant } from './violation.ts'

const TOPIC_LABELS: readonly TopicLabel[] = ['prices', 'refusals', 'status']

interface PeerTreatmentListener {
  readonly fail: (invariant: Invariant, message: string) => void
  /** The process has accepted one of the liar's messages. */
  readonly onAccepted: () => void
}

/** Watches every way in which one process can count something against an honest peer, and everything that it passes on. */
export class PeerTreatmentCheck {
  readonly #world: World
  readonly #process: NodeProcess
  readonly #listener: PeerTreatmentListener
  /** The number of wasted signatures, by peer and round. */
  readonly #wasteCounts = new Map<string, number>()
  #learnedCount = 0

  constructor(world: World, process: NodeProcess, listener: PeerTreatmentListener) {
    this.#world = world
    this.#process = process
    this.#listener = listener
  }

  /** Call this whenever the process stores a signature, a refusal, or a signer's status. */
  recordLearned(): void {
    this.#learnedCount += 1
  }

  watch(network: JoinedNetwork): void {
    for (const label of TOPIC_LABELS) this.#watchTopic(network, label)
    this.#watchScores(network)
  }

  #watchTopic({ topics, directory }: JoinedNetwork, label: TopicLabel): void {
    const topic = topics[label]
    const start = topic.start.bind(topic)
    topic.start = (validate) =>
      start(async (data, peerId) => {
        const learnedBefore = this.#learnedCount
        const result = await validate(data, peerId)
        if (result.kind === 'accept' && this.#learnedCount === learnedBefore) this.#failForUselessMessage(label)
        if (label === 'status') this.#checkSignersOfPeer(directory.getSigners(peerId))
        await this.#checkResult({ label, data, peerId }, result)
        return result
      })
  }

  async #checkResult(
    { label, data, peerId }: { readonly label: TopicLabel; readonly data: Uint8Array; readonly peerId: string },
    result: ValidationResult,
  ): Promise<void> {
    if (result.kind === 'ignore' && result.code === 'flood') {
      this.#failIfHonest('not-rate-limited', peerId, `drops a message on ${label} from`)
    }
    if (result.kind === 'accept' && isLiarPeer(peerId)) {
      this.#listener.onAccepted()
      await this.#checkAsNewcomer(label, data)
    }
    const republishedCopy = result.kind === 'ignore' ? result.encoding?.copy : undefined
    if (republishedCopy !== undefined) await this.#checkAsNewcomer(label, republishedCopy)
  }

  async #checkAsNewcomer(label: TopicLabel, data: Uint8Array): Promise<void> {
    const objection = await findNewcomerObjection(this.#world, this.#process, { label, data })
    if (objection === undefined) return
    const { name } = this.#process.machine
    this.#listener.fail('forwards-valid', `${name} sends a message on ${label} that a newcomer penalizes: ${objection}`)
  }

  /** The rate limits rely on this. A liar can make any number of messages that teach a node nothing. */
  #failForUselessMessage(label: TopicLabel): void {
    if (!this.#process.isAlive) return
    const { name } = this.#process.machine
    this.#listener.fail('forwards-new', `${name} forwards a message on ${label} from which it has stored nothing`)
  }

  /** A signer's peer has privileges, such as its own rate limit. */
  #checkSignersOfPeer(signers: readonly string[]): void {
    const outsider = signers.find((signer) => !isSigner(this.#world.scenario, signer))
    if (outsider === undefined) return
    this.#listener.fail('holds-valid', `${this.#process.machine.name} treats the outsider ${outsider} as a signer`)
  }

  #watchScores({ scores }: JoinedNetwork): void {
    const penalize = scores.penalize.bind(scores)
    scores.penalize = (peerId, violation) => {
      this.#failIfHonest('not-penalized', peerId, `counts ${violation.code} against`)
      penalize(peerId, violation)
    }

    const penalizeRequest = scores.penalizeRequest.bind(scores)
    scores.penalizeRequest = (peerId) => {
      this.#failIfHonest('not-rate-limited', peerId, 'refuses a sync request from')
      penalizeRequest(peerId)
    }

    const createSender = scores.createSender.bind(scores)
    scores.createSender = (peerId) => {
      const sender = createSender(peerId)
      const recordWastedSignature = (): void => {
        this.#countWastedSignature(peerId)
        sender.recordWastedSignature()
      }
      return { ...sender, recordWastedSignature }
    }
  }

  /**
   * A liar can give each node a different valid signature and refusal for every statement. They are wasted when an honest
   * node forwards them, which the protocol accepts. Any more than that are a violation.
   */
  #countWastedSignature(peerId: string): void {
    const { nodes, settings } = this.#world.scenario
    const round = Math.floor(this.#process.clock.now().wallMs / settings.intervalMs)
    const key = `${peerId} ${round}`
    const count = (this.#wasteCounts.get(key) ?? 0) + 1
    this.#wasteCounts.set(key, count)

    // Two rounds are open at a time, and the liar has two statements per pair in each.
    const openStatements = 2 * (nodes + 1) * settings.pairs.length
    if (count > 2 * openStatements) {
      this.#failIfHonest('not-penalized', peerId, `counts ${count} wasted signatures in one round against`)
    }
  }

  #failIfHonest(invariant: Invariant, peerId: string, action: string): void {
    if (isLiarPeer(peerId) || !this.#process.isAlive) return
    this.#listener.fail(invariant, `${this.#process.machine.name} ${action} the honest peer ${peerId}`)
  }
}
