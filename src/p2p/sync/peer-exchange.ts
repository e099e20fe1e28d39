import type { Components } from '../../lib/components.ts'
import { ScheduledTask } from '../../lib/scheduled-task.ts'
import { TokenBucket, TokenBuckets } from '../../lib/token-bucket.ts'
import type { RequestStreams } from './request-streams.ts'

/** News are passed on after this time, together, milliseconds. */
const GATHER_MS = 50
/** Peers tell each other what is new; this finds what was lost on the way, milliseconds. */
const REPEAT_MS = 300_000
const TIMEOUT_MS = 10_000
/** Requests of a peer that this node verifies; a long one counts once for each MiB. */
const MESSAGES = { capacity: 60, refillPerSecond: 2, limit: 512 }
/**
 * How often this node tells its peers about news. Each time takes up to two requests, so it stays within their {@link MESSAGES}.
 * Otherwise a peer that keeps producing news could make honest nodes drop each other's requests.
 */
const BROADCASTS = { capacity: 25, refillPerSecond: 1 }

type ExchangeComponents = Pick<Components, 'clock' | 'random' | 'logger'>

interface ExchangeOptions<Message, Sent> {
  readonly encode: (message: Sent) => Uint8Array
  /** @throws when a message is invalid */
  readonly decode: (bytes: Uint8Array) => Message
  /** What this node knows, for a peer that has sent `other`; undefined while it has sent nothing. */
  readonly createMessage: (other: Message | undefined) => Sent | Promise<Sent>
  /** Whether a message tells the peer that has sent `other` anything new. */
  readonly isNewTo: (message: Sent, other: Message) => boolean
  /** Learns from a message. */
  readonly onMessage: (message: Message, peerId: string) => Promise<void>
  /** Called when a peer has answered. */
  readonly onResponse?: () => void
}

/** Exchanges what nodes know of something with all peers: when they connect, and when there is news. */
export class PeerExchange<Message, Sent = Message> {
  readonly #components: ExchangeComponents
  readonly #options: ExchangeOptions<Message, Sent>
  readonly #messages = new TokenBuckets<string>(MESSAGES)
  readonly #broadcasts: TokenBucket
  readonly #stopping = new AbortController()
  readonly #sending: ScheduledTask
  readonly #repeating: ScheduledTask
  #streams: RequestStreams | undefined

  constructor(components: ExchangeComponents, options: ExchangeOptions<Message, Sent>) {
    this.#components = components
    this.#options = options
    this.#broadcasts = new TokenBucket(BROADCASTS, components.clock.now().monoMs)
    this.#sending = new ScheduledTask(components, () => {
      this.#broadcasts.charge(1, components.clock.now().monoMs)
      for (const peerId of this.getPeers()) void this.#exchange(peerId)
    })
    this.#repeating = new ScheduledTask(components, () => {
      const peers = this.getPeers()
      const peerId = peers[Math.floor(components.random() * peers.length)]
      if (peerId !== undefined) void this.#exchange(peerId)
      this.#repeatLater()
    })
  }

  /** Connected peers that take part. */
  getPeers(): readonly string[] {
    return this.#streams?.peers() ?? []
  }

  /** Uses these streams from now on, in place of earlier ones. */
  connect(streams: RequestStreams): void {
    this.#streams = streams
    streams.serve((message, peerId) => this.#answer(message, peerId))
    streams.onPeer((peerId) => {
      if (this.#streams === streams) void this.#exchange(peerId)
    })
    this.#repeatLater()
  }

  /** Tells all peers what is new here. */
  scheduleBroadcast(): void {
    if (this.#stopping.signal.aborted) return
    this.#sending.runWithin(Math.max(GATHER_MS, this.#broadcasts.getDebtMs(this.#components.clock.now().monoMs)))
  }

  stop(): void {
    this.#stopping.abort(new Error('the node is stopping'))
    this.#sending.cancel()
    this.#repeating.cancel()
  }

  async #answer(request: Uint8Array, peerId: string): Promise<Uint8Array | undefined> {
    const amount = Math.ceil(request.length / 1_048_576)
    if (!this.#messages.take(peerId, amount, this.#components.clock.now().monoMs)) return undefined
    const { encode, createMessage: messageFor } = this.#options
    return encode(await messageFor(await this.#read(request, peerId)))
  }

  async #exchange(peerId: string): Promise<void> {
    const { encode, createMessage: messageFor, isNewTo, onResponse: onAnswer } = this.#options
    const streams = this.#streams
    if (streams === undefined) return
    const ask = async (message: Sent): Promise<Message> => {
      const signal = AbortSignal.any([this.#stopping.signal, AbortSignal.timeout(TIMEOUT_MS)])
      return this.#read(await streams.request(peerId, encode(message), signal), peerId)
    }
    try {
      const other = await ask(await messageFor(undefined))
      // Now it is known what the peer lacks.
      const message = await messageFor(other)
      if (isNewTo(message, other)) await ask(message)
      onAnswer?.()
    } catch (error) {
      if (!this.#stopping.signal.aborted) this.#components.logger.debug('no exchange', { peer: peerId, error })
    }
  }

  async #read(bytes: Uint8Array, peerId: string): Promise<Message> {
    const message = this.#options.decode(bytes)
    await this.#options.onMessage(message, peerId)
    return message
  }

  #repeatLater(): void {
    this.#repeating.runWithin(REPEAT_MS * (0.5 + this.#components.random()))
  }
}
