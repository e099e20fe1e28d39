import type { NoticeSigner } from '../../core/consensus/notice-signer.ts'
import { SigningError } from '../../keys/typed-data-signer.ts'
import type { Components } from '../../lib/components.ts'
import { ScheduledTask } from '../../lib/scheduled-task.ts'
import { type ConstantsByRound, toAgreedConstants, getConstantsAtTime } from '../../protocol/network.ts'
import type { NodeReport, NodeStatus } from '../../protocol/status.ts'
import type { Topic } from '../../core/gossip/topics.ts'
import { encodeStatusMessage } from './status-message.ts'

/** Intervals vary by up to this part, so that nodes which started together do not publish together for ever. */
const JITTER = 0.1
/** How soon a status is repeated that reached no peer, and how often a node looks for the first one, milliseconds. */
const RETRY_MS = 1_000
/** A new peer is sent a status after this part of the interval; others take no second status within half of it. */
const EARLIEST_PART = 0.6

interface StatusPublisherComponents extends Pick<Components, 'random' | 'clock' | 'counters' | 'logger'> {
  readonly topic: Pick<Topic, 'publish' | 'countPeers' | 'onPeer'>
  readonly noticeSigner: Pick<NoticeSigner, 'signStatus'>
  /** The time between two statuses now, milliseconds. */
  readonly intervalMs: () => number
  readonly report: () => NodeReport
}

/** What all statuses of a node have in common. */
interface OwnStatus extends Pick<NodeStatus, 'peerId' | 'instance' | 'agent'> {
  readonly constants: ConstantsByRound
}

/** Publishes the status of this node at intervals, and soon when a new peer subscribes. */
export class StatusPublisher {
  readonly #components: StatusPublisherComponents
  readonly #own: OwnStatus
  #sequence = 0
  #lastSentMs = Number.NEGATIVE_INFINITY
  readonly #sending: ScheduledTask
  #unsubscribe: (() => void) | undefined

  constructor(components: StatusPublisherComponents, own: OwnStatus) {
    this.#components = components
    this.#own = own
    this.#sending = new ScheduledTask(components, () => void this.#send())
  }

  start(): void {
    this.#unsubscribe ??= this.#components.topic.onPeer(() => this.#publishSoon())
    this.#publishSoon()
  }

  stop(): void {
    this.#unsubscribe?.()
    this.#unsubscribe = undefined
    this.#sending.cancel()
  }

  #publishSoon(): void {
    this.#schedule(this.#lastSentMs + this.#components.intervalMs() * EARLIEST_PART)
  }

  #schedule(atMs: number): void {
    this.#sending.runWithin(atMs - this.#components.clock.now().monoMs)
  }

  async #send(): Promise<void> {
    const { topic, noticeSigner, clock, random, counters, logger, intervalMs, report } = this.#components
    const { wallMs, monoMs } = clock.now()
    // A remote signer may charge for every signature.
    if (topic.countPeers() === 0) {
      this.#schedule(monoMs + RETRY_MS)
      return
    }
    const sentAt = Math.floor(wallMs)
    // Grows over restarts too, as long as the clock does.
    this.#sequence = Math.max(this.#sequence + 1, sentAt)
    const before = this.#lastSentMs
    // Set before it is sent, or a peer that subscribes meanwhile would be sent two.
    this.#lastSentMs = monoMs
    let recipients = 0
    try {
      const constants = toAgreedConstants(getConstantsAtTime(this.#own.constants, sentAt))
      const status = { ...this.#own, constants, sequence: this.#sequence, sentAt, report: report() }
      recipients = await topic.publish(encodeStatusMessage(await noticeSigner.signStatus(status)))
      counters.add('gp_statuses_published_total')
    } catch (error) {
      // A remote signer logs its failures itself.
      if (!(error instanceof SigningError)) {
        logger.warn('a status could not be published; the next one follows', { error })
      }
    }
    if (recipients === 0) this.#lastSentMs = before
    if (this.#unsubscribe === undefined) return
    this.#schedule(monoMs + (recipients > 0 ? intervalMs() * (1 + JITTER * (2 * random() - 1)) : RETRY_MS))
  }
}
