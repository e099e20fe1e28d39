import type { NoticeSigner } from '../../core/consensus/notice-signer.ts'
import type { Topic } from '../../core/gossip/topics.ts'
import { SigningError } from '../../core/keys/typed-data-signer.ts'
import { BEAT_INTERVAL_MS, getBeatDelayMs } from '../../lib/beat.ts'
import type { Components } from '../../lib/components.ts'
import { ScheduledTask } from '../../lib/scheduled-task.ts'
import { type SettingsByRound, toStatusSettings, getSettingsAtTime } from '../../protocol/network.ts'
import type { NodeReport, NodeStatus } from '../../protocol/status.ts'
import { encodeStatusMessage } from './status-message.ts'

/** Each interval varies by up to this fraction, so that nodes that started together don't keep publishing at the same time. */
const JITTER = 0.1
/**
 * A node with at most this many peers publishes on the shared beat, so that each node wakes up once for all statuses. In a larger
 * network, the statuses would delay each other, which distorts the comparison of clocks.
 */
const MAX_PEERS_ON_BEAT = 8
/** The delay before another attempt if there was no peer to receive the status. */
const RETRY_DELAY_MS = 1_000
/**
 * A new peer triggers an early status, but only once this fraction of the interval has passed. Other nodes ignore a status that
 * follows the previous one within half an interval.
 */
const MIN_INTERVAL_FRACTION = 0.6

interface StatusPublisherComponents extends Pick<Components, 'random' | 'clock' | 'counters' | 'logger'> {
  readonly topic: Pick<Topic, 'publish' | 'countPeers' | 'onPeer'>
  readonly noticeSigner: Pick<NoticeSigner, 'signStatus'>
  /** Returns the current time between statuses, which depends on the size of the network. */
  readonly intervalMs: () => number
  readonly report: () => NodeReport
}

/** The parts of a node's status that don't come from its current report. */
interface NodeIdentity extends Pick<NodeStatus, 'peerId' | 'instance' | 'agent'> {
  readonly settings: SettingsByRound
}

/**
 * Publishes this node's *status*, the signed message in which it describes itself to the network. A status is sent at regular
 * intervals, and early when a new peer subscribes to the topic.
 */
export class StatusPublisher {
  readonly #components: StatusPublisherComponents
  readonly #identity: NodeIdentity
  readonly #publishTask: ScheduledTask
  #sequence = 0
  #lastSentMs = Number.NEGATIVE_INFINITY
  /** Undefined while the publisher is stopped. */
  #unsubscribe: (() => void) | undefined

  constructor(components: StatusPublisherComponents, identity: NodeIdentity) {
    this.#components = components
    this.#identity = identity
    this.#publishTask = new ScheduledTask(components, () => void this.#publish())
  }

  start(): void {
    this.#unsubscribe ??= this.#components.topic.onPeer(() => this.#publishSoon())
    this.#publishSoon()
  }

  stop(): void {
    this.#unsubscribe?.()
    this.#unsubscribe = undefined
    this.#publishTask.cancel()
  }

  #publishSoon(): void {
    this.#scheduleAt(this.#lastSentMs + this.#components.intervalMs() * MIN_INTERVAL_FRACTION)
  }

  #scheduleAt(monoMs: number): void {
    this.#publishTask.runWithin(monoMs - this.#components.clock.now().monoMs)
  }

  async #publish(): Promise<void> {
    const { topic, noticeSigner, clock, counters, logger } = this.#components
    const { wallMs, monoMs } = clock.now()
    // Don't sign a status that nobody would receive, because a remote signer may charge for every signature.
    if (topic.countPeers() === 0) {
      this.#scheduleAt(monoMs + RETRY_DELAY_MS)
      return
    }

    // Set this before sending, or a peer that subscribes in the meantime would trigger a second status.
    const previousSentMs = this.#lastSentMs
    this.#lastSentMs = monoMs
    let recipientCount = 0
    try {
      const signed = await noticeSigner.signStatus(this.#createStatus(wallMs))
      recipientCount = await topic.publish(encodeStatusMessage(signed))
      counters.add('gp_statuses_published_total')
    } catch (error) {
      // The remote signer logs its own failures.
      if (!(error instanceof SigningError)) logger.warn('failed to publish a status; will retry', { error })
    }

    const wasReceived = recipientCount > 0
    if (!wasReceived) this.#lastSentMs = previousSentMs
    const isStopped = this.#unsubscribe === undefined
    if (isStopped) return
    this.#scheduleAt(wasReceived ? this.#chooseNextTimeMs(monoMs) : monoMs + RETRY_DELAY_MS)
  }

  #createStatus(wallMs: number): NodeStatus {
    const sentAt = Math.floor(wallMs)
    // Basing the sequence number on the time keeps it increasing across restarts, unless the clock is set back.
    this.#sequence = Math.max(this.#sequence + 1, sentAt)
    const { settings, ...identity } = this.#identity
    const constants = toStatusSettings(getSettingsAtTime(settings, sentAt))
    return { ...identity, constants, sequence: this.#sequence, sentAt, report: this.#components.report() }
  }

  /** Both times are on the monotonic clock. */
  #chooseNextTimeMs(sentAtMs: number): number {
    const { topic, clock, random } = this.#components
    const intervalMs = this.#components.intervalMs()
    const earliestMs = sentAtMs + intervalMs * (1 - JITTER)
    const latestMs = sentAtMs + intervalMs * (1 + JITTER)
    const usesBeat = intervalMs === BEAT_INTERVAL_MS && topic.countPeers() <= MAX_PEERS_ON_BEAT
    if (!usesBeat) return earliestMs + random() * (latestMs - earliestMs)

    // Reaching the beat takes up to five intervals, because a larger step would make the status late or early for other nodes.
    const nearestBeatMs = clock.now().monoMs + getBeatDelayMs(clock, intervalMs / 2)
    return Math.min(latestMs, Math.max(earliestMs, nearestBeatMs))
  }
}
