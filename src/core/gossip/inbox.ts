import type { IncompatiblePeers, TopicLabel } from './incompatible-peers.ts'
import type { PeerScores, Sender } from './peer-scores.ts'
import type { Topic } from './topics.ts'
import { type ValidationResult, ignore, wasDroppedUnvalidated, reject } from './validation-result.ts'
import { WIRE_VERSION, readMessageVersion } from './header.ts'
import type { Instant } from '../../lib/clock.ts'
import type { Components } from '../../lib/components.ts'
import { type LenientlyDecoded, MalformedMessageError, type MessageType } from '../../lib/protobuf.ts'

/** Messages of a topic that wait for validation. */
export const MAX_QUEUED_MESSAGES = 256

/**
 * Validates the messages of one topic that have this node's version. What counts in a message has been delivered when its
 * result is there.
 */
export interface Validator {
  /** A message of the topic is at most this long, bytes. */
  readonly maxBytes: number
  /** Reads encodings that the validator rejects and other protobuf libraries accept. */
  readonly encoding: Pick<MessageType<unknown>, 'decodeLeniently' | 'encode'>
  /**
   * @param receivedAt - when the message arrived, before it waited in the queue
   * @throws {MalformedMessageError} when the bytes are no message of the topic
   */
  validate(data: Uint8Array, sender: Sender, receivedAt: Instant): ValidationResult | Promise<ValidationResult>
}

interface InboxComponents extends Pick<Components, 'clock' | 'counters' | 'logger'> {
  readonly scores: PeerScores
  /** Is told of every result. */
  readonly incompatiblePeers: Pick<IncompatiblePeers, 'recordValidation'>
}

export interface InboxOptions {
  readonly topic: Topic
  /** Names the topic in metrics. */
  readonly label: TopicLabel
  readonly validator: Validator
}

interface Message {
  readonly data: Uint8Array
  readonly from: string
  readonly receivedAt: Instant
  readonly resolve: (result: ValidationResult) => void
}

/**
 * The way of a message from a topic to its result: size limit, rate limit, queue, validation. Messages of one topic are
 * validated one at a time, so what one brings is known to the next. It never throws.
 */
export class Inbox {
  readonly #components: InboxComponents
  readonly #options: InboxOptions
  readonly #queue = new FairQueue<Message>(MAX_QUEUED_MESSAGES)
  #isBusy = false

  constructor(components: InboxComponents, options: InboxOptions) {
    this.#components = components
    this.#options = options
  }

  start(): void {
    const { topic } = this.#options
    topic.start(async (data, from) => {
      const result = await this.receive(data, from)
      const copy = result.kind === 'ignore' ? result.encoding?.copy : undefined
      if (copy !== undefined) await topic.publish(copy)
      return result
    })
  }

  stop(): void {
    this.#options.topic.stop()
  }

  /** Validates a message that the peer `from` sent, by whatever way. */
  async receive(data: Uint8Array, from: string): Promise<ValidationResult> {
    const { scores, incompatiblePeers, counters } = this.#components
    const { label } = this.#options
    const result = await this.#admit(data, from)
    const code = result.kind === 'accept' ? 'new' : result.code
    counters.add('gp_messages_received_total', { topic: label, verdict: result.kind, code })
    incompatiblePeers.recordValidation(from, { source: label, data, verdict: result })
    if (result.kind === 'reject') scores.penalize(from, result)
    return result
  }

  #admit(data: Uint8Array, from: string): ValidationResult | Promise<ValidationResult> {
    const { scores, clock } = this.#components
    const { validator, label } = this.#options
    if (data.length > validator.maxBytes) return reject('oversize')
    // By its status an unknown peer becomes known, so there the others must not be in its way.
    const isShared = label !== 'status'
    if (!scores.admitsMessage(from, { bytes: data.length, isShared })) return ignore('flood')
    const { promise, resolve } = Promise.withResolvers<ValidationResult>()
    const message = { data, from, receivedAt: clock.now(), resolve }
    const dropped = this.#queue.push(isShared ? scores.getQueueKey(from) : from, message)
    dropped?.resolve(ignore('overload'))
    if (!this.#isBusy) void this.#work()
    return promise
  }

  async #work(): Promise<void> {
    this.#isBusy = true
    for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) {
      next.resolve(await this.#validate(next))
    }
    this.#isBusy = false
  }

  async #validate(message: Message): Promise<ValidationResult> {
    const { scores, logger } = this.#components
    try {
      if (scores.isBanned(message.from)) return ignore('flood')
      return await this.#validateNormalized(message, await this.#read(message))
    } catch (error) {
      logger.error('a message could not be validated; please report this', { error })
      return ignore('internal-error')
    }
  }

  async #read({ data, from, receivedAt }: Message): Promise<ValidationResult> {
    try {
      if (readMessageVersion(data) !== WIRE_VERSION) return ignore('version')
      return await this.#options.validator.validate(data, this.#components.scores.createSender(from), receivedAt)
    } catch (error) {
      if (error instanceof MalformedMessageError) return reject('malformed')
      throw error
    }
  }

  /**
   * Validates what standard protobuf libraries read in a message that was not accepted, if that is something else: who
   * forwards it means well. Older nodes would ban this node for it, so it is forwarded in the usual encoding.
   */
  async #validateNormalized(message: Message, first: ValidationResult): Promise<ValidationResult> {
    // A message field in several parts can be well formed and not be what was signed. Then its signer is unknown.
    if (first.kind === 'accept' || (first.kind === 'ignore' && first.code !== 'signer-not-allowed')) return first
    const { encoding } = this.#options.validator
    const read = decodeAny(encoding, message.data)
    if (read === undefined || read.differences.size === 0) return first
    const bytes = encoding.encode(read.message)
    const second = await this.#read({ ...message, data: bytes })
    if (second.kind === 'reject' || (first.kind === 'ignore' && second.kind === 'ignore')) return first
    if (wasDroppedUnvalidated(second)) return second
    const copy = second.kind === 'accept' ? bytes : undefined
    return { kind: 'ignore', code: 'encoding', encoding: { differences: [...read.differences], copy } }
  }
}

function decodeAny(type: Validator['encoding'], data: Uint8Array): LenientlyDecoded<unknown> | undefined {
  try {
    return type.decodeLeniently(data)
  } catch {
    return undefined
  }
}

/** Items that wait by sender. Senders take turns, so one that sends much only waits longer itself. */
export class FairQueue<T> {
  readonly #limit: number
  /** In the order of their turns; none is empty. */
  readonly #senders = new Map<string, T[]>()
  #size = 0

  constructor(limit: number) {
    this.#limit = limit
  }

  /** @returns the item that is dropped when the queue is full: the newest of the sender that has most */
  push(sender: string, item: T): T | undefined {
    const own = this.#senders.get(sender) ?? []
    own.push(item)
    this.#senders.set(sender, own)
    this.#size += 1
    if (this.#size <= this.#limit) return undefined
    let longest = own
    for (const items of this.#senders.values()) if (items.length > longest.length) longest = items
    if (own.length === 1 && longest === own) this.#senders.delete(sender)
    this.#size -= 1
    return longest.pop()
  }

  shift(): T | undefined {
    const [next] = this.#senders
    if (next === undefined) return undefined
    const [sender, items] = next
    this.#senders.delete(sender)
    const item = items.shift()
    if (items.length > 0) this.#senders.set(sender, items)
    this.#size -= 1
    return item
  }
}
