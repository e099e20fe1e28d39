import { hash } from 'node:crypto'
import { type ValidationResult, wasDiscarded } from '../../core/gossip/validation-result.ts'
import type { Clock } from '../../lib/clock.ts'

/**
 * Gossipsub remembers a key for two minutes, and removes it in the next heartbeat. An entry must outlive its keys, which is also why the
 * number of entries is not limited: if a flood could evict one, its message would fall back to the key of a discarded copy.
 */
const ENTRY_LIFETIME_MS = 180_000

interface Entry {
  /** The key that gossipsub currently uses for the message. */
  key: string
  isAccepted: boolean
  /** The topic on which the message was validated and ignored. It counts as seen only on that topic. */
  ignoredOn: string | undefined
  expiresAtMs: number
}

interface GossipMessage {
  readonly topic: string
  readonly data: Uint8Array
}

/**
 * Makes gossipsub treat a message as seen only after a copy of it has been validated.
 *
 * Gossipsub marks a message as seen as soon as it arrives, and drops all further copies. A peer could use that to hide a message from
 * this node, by being the first to send it in a way that gets it discarded: on the wrong topic, or in the middle of a flood.
 *
 * Nothing can be removed from gossipsub's caches, but the keys of those caches are ours to choose. So a message gets a new key whenever
 * a copy starts to wait for validation, and returns to that copy's key if the result also holds for other copies. The message ids on
 * the wire are not affected.
 *
 * The drawback is that copies which arrive during validation are validated too, and count against their senders' rate limits.
 *
 * This depends on the order in which gossipsub calls its options and validators. See the table of overrides in
 * docs/contributing/decisions-peers.md. Remove this class when gossipsub marks a message as seen only after its validation.
 */
export class SeenMessages {
  readonly #clock: Clock
  /** By message id, in the order in which they expire. The key of a message without an entry is its id. */
  readonly #entries = new Map<string, Entry>()
  /** Gossipsub passes only the id to {@link getCacheKey}, but it is the same object that {@link computeId} has returned. */
  readonly #topicsById = new WeakMap<Uint8Array, string>()
  #keyCount = 0

  constructor({ clock }: { readonly clock: Clock }) {
    this.#clock = clock
  }

  /** Gossipsub's `msgIdFn`. */
  computeId({ topic, data }: GossipMessage): Uint8Array {
    const messageId = computeMessageId(data)
    this.#topicsById.set(messageId, topic)
    return messageId
  }

  /** Gossipsub's `msgIdToStrFn`. */
  getCacheKey(messageId: Uint8Array): string {
    const id = toBase64(messageId)
    const entry = this.#entries.get(id)
    if (entry === undefined) return id

    // An id from a control message has no topic.
    const topic = this.#topicsById.get(messageId) ?? entry.ignoredOn
    if (entry.ignoredOn !== undefined && entry.ignoredOn !== topic) this.#markAsUnseen(id)
    return entry.key
  }

  /** Runs the validation of one copy, and lets other copies through in the meantime. Call this first in a topic validator. */
  async whileValidating(
    { topic, data }: GossipMessage,
    validate: () => Promise<ValidationResult>,
  ): Promise<ValidationResult> {
    const id = toBase64(computeMessageId(data))
    const keyOfCopy = this.#entries.get(id)?.key ?? id
    const entry = this.#markAsUnseen(id)

    const result = await validate()
    // The key of an accepted copy must stay, because gossipsub needs it to find the message when a peer requests it.
    if (wasDiscarded(result) || entry.isAccepted) return result
    entry.key = keyOfCopy
    entry.isAccepted = result.kind === 'accept'
    entry.ignoredOn = entry.isAccepted ? undefined : topic
    return result
  }

  #markAsUnseen(id: string): Entry {
    const { monoMs } = this.#clock.now()
    this.#keyCount += 1
    const unseen: Entry = {
      key: `${id}${this.#keyCount}`,
      isAccepted: false,
      ignoredOn: undefined,
      expiresAtMs: monoMs + ENTRY_LIFETIME_MS,
    }
    // All copies that are waiting share one object.
    const entry = Object.assign(this.#entries.get(id) ?? {}, unseen)
    // Deleting the id first moves it to the end of the map.
    this.#entries.delete(id)
    this.#entries.set(id, entry)
    this.#removeExpired(monoMs)
    return entry
  }

  #removeExpired(nowMs: number): void {
    for (const [id, { expiresAtMs }] of this.#entries) {
      if (expiresAtMs > nowMs) return
      this.#entries.delete(id)
    }
  }
}

function computeMessageId(data: Uint8Array): Uint8Array {
  return hash('sha256', data, 'buffer')
}

function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64')
}
