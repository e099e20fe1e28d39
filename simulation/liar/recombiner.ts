// The part of the liar that is independent of any protocol. To use it for a protocol, write a `Dialect`, pass every
// received message to `Recombiner.record`, and send whatever `Recombiner.compose` returns.

import { serialize } from 'node:v8'
import type { Random } from '../../src/lib/clock.ts'
import { getOrInsert } from '../../src/lib/memoize.ts'
import { RecentMap } from '../../src/lib/recent-map.ts'
import { drawInteger, drawOne, drawSome, drawWeighted } from '../runtime/random-streams.ts'
import { Mutator } from './mutator.ts'
import { Recent } from './recent.ts'

/** The number of messages, and of items, that are remembered. */
const MEMORY_SIZE = 256
const MAX_COPIES = 64
/** How often to call `Dialect.create` in search of an item that the recipient doesn't have yet. */
const MAX_CREATE_ATTEMPTS = 3

/**
 * All that the liar knows about a protocol. A message is a list of *items*, such as signed statements, which must be data
 * that a {@link Mutator} can change. A dialect describes no attack.
 */
export interface Dialect<Item, Message = Uint8Array> {
  readonly maxItems: number
  /** @throws if the message is malformed */
  decode(message: Message): readonly Item[]
  /** @throws if a changed item can't be encoded */
  encode(items: readonly Item[]): Message
  /** Makes an item that is valid and probably new, if there is anything to say. */
  create(): Item | undefined
  /** Signs a changed item with the liar's key. Returns undefined if the item is too malformed for that. */
  sign(item: Item): Item | undefined
  /** Whether an item passes the checks that need neither a signature nor a node's state. */
  isWellFormed(item: Item): boolean
  /** What the item is about. A node normally accepts only one item per subject from each signer. */
  getSubject(item: Item): string
  /** Splits an item into the smallest items that are still valid. */
  split?(item: Item): readonly Item[]
  /** Makes a message as large as the protocol allows, without changing its meaning. */
  pad?(message: Message): Message
  /** Encodes a message differently, without changing its meaning. */
  reencode?(message: Message): Message
}

/** How one run's liar composes its messages. Except for `origins`, these are probabilities. */
export interface RecombinerHabits {
  /** The weights of an item's origins: newly created, sent to the same recipient before, or received. */
  readonly origins: Readonly<Record<'created' | 'sent' | 'received', number>>
  /**
   * A message has exactly one item that is new to its recipient. Nodes only forward messages with something new, and a
   * signer has few new things to say, so it shouldn't spend them all at once.
   */
  readonly frugal: number
  readonly changeOldItem: number
  readonly changeNewItem: number
  /** A changed item is signed again. */
  readonly signAgain: number
  /** A changed item is repeated many times, each copy with its own change. */
  readonly multiply: number
  /** A changed item is sent even if it is malformed. */
  readonly keepMalformed: number
  /** The list of items or the encoded message is changed as a whole. */
  readonly corrupt: number
  readonly pad: number
  readonly reencode: number
  /** A received message is sent again as it is. */
  readonly replay: number
}

/** Draws the probability of a habit. It is often 0, because a liar that did everything would fail the first check. */
export function drawRate(random: Random): number {
  return drawOne(random, [0, 0, 0.1, 0.5, 1])
}

/** Draws the weight of one of several choices. Like a rate, it is often 0. */
export function drawWeight(random: Random): number {
  return drawOne(random, [0, 1, 1, 4])
}

/** Gives each run other habits, which is known as swarm testing. */
export function drawRecombinerHabits(random: Random): RecombinerHabits {
  return {
    origins: { created: 1 + drawWeight(random), sent: 1 + drawWeight(random), received: drawWeight(random) },
    frugal: drawOne(random, [0, 0.9, 1, 1]),
    changeOldItem: drawOne(random, [0, 0.3, 0.7, 1]),
    changeNewItem: drawRate(random) / 4,
    signAgain: drawRate(random),
    multiply: drawRate(random) / 4,
    keepMalformed: drawRate(random) / 2,
    corrupt: drawRate(random) / 8,
    pad: drawRate(random) / 8,
    reencode: drawRate(random) / 2,
    replay: drawRate(random) / 4,
  }
}

/**
 * Records the messages of one protocol, and composes new ones from their parts: reordered, repeated, dropped, spliced,
 * changed, signed again, replayed, padded or encoded differently. The idea comes from ByzzFuzz (Winter et al., 2023).
 */
export class Recombiner<Item, Message = Uint8Array> {
  readonly #dialect: Dialect<Item, Message>
  readonly #random: Random
  readonly #habits: RecombinerHabits
  readonly #mutator: Mutator
  readonly #receivedMessages = new Recent<Message>(MEMORY_SIZE)
  readonly #receivedItems = new Recent<Item>(MEMORY_SIZE)
  readonly #sentByRecipient = new Map<string, { readonly items: Recent<Item>; readonly subjects: Set<string> }>()
  readonly #relayedParts = new RecentMap<string, true>({ limit: 4 * MEMORY_SIZE })

  constructor(dialect: Dialect<Item, Message>, random: Random, habits = drawRecombinerHabits(random)) {
    this.#dialect = dialect
    this.#random = random
    this.#habits = habits
    this.#mutator = new Mutator(random)
  }

  /** The latest received messages, oldest first. */
  get recordedMessages(): readonly Message[] {
    return this.#receivedMessages.items
  }

  /** Remembers a received message, and returns its items. A malformed message, from another liar, has none. */
  record(message: Message): readonly Item[] {
    const items = attempt(() => this.#dialect.decode(message)) ?? []
    this.#receivedMessages.add(message)
    for (const item of items) {
      this.#receivedItems.add(item)
      this.#mutator.learn(item)
    }
    return items
  }

  /**
   * Composes a message. Returns undefined if there is nothing to send this time.
   *
   * @param recipients - the first one determines which items count as new
   * @param trigger - just received items, some of which the message includes
   */
  compose(recipients: readonly string[], trigger: readonly Item[] = []): Message | undefined {
    const random = this.#random
    if (this.#chance('replay')) return this.#receivedMessages.draw(random)

    const included = drawSome(random, trigger, drawInteger(random, 0, trigger.length))
    const { newItems, oldItems } = this.#drawItems(recipients[0] ?? '', included)
    const variants = [
      ...newItems.flatMap((item) => this.#vary(item, 'changeNewItem')),
      ...oldItems.flatMap((item) => this.#vary(item, 'changeOldItem')),
    ]
    if (variants.length === 0) return undefined

    for (const recipient of recipients) {
      const sent = this.#getSent(recipient)
      for (const item of [...newItems, ...oldItems]) {
        sent.items.add(item)
        sent.subjects.add(this.#dialect.getSubject(item))
      }
    }
    return this.#encode(drawSome(random, variants, this.#dialect.maxItems))
  }

  /** Encodes the given items in order, after changing some of them. Use it where a recipient expects particular items. */
  distort(items: readonly Item[]): Message | undefined {
    return this.#encode(items.flatMap((item) => this.#vary(item, 'changeNewItem')).slice(0, this.#dialect.maxItems))
  }

  /** Returns a separate message for each part of the items that has not been relayed before. */
  relay(items: readonly Item[]): Message[] {
    const messages: Message[] = []
    for (const part of items.flatMap((item) => this.#dialect.split?.(item) ?? [item])) {
      const key = serialize(part).toString('latin1')
      if (this.#relayedParts.has(key)) continue
      this.#relayedParts.set(key, true)
      const message = this.#encode([part])
      if (message !== undefined) messages.push(message)
    }
    return messages
  }

  /** Draws a few items with different subjects. */
  #drawItems(recipient: string, included: readonly Item[]): { newItems: Item[]; oldItems: Item[] } {
    const random = this.#random
    const dialect = this.#dialect
    const sent = this.#getSent(recipient)
    const newItems: Item[] = []
    const oldItems = [...included]
    const subjects = new Set(included.map((item) => dialect.getSubject(item)))
    const addTo = (list: Item[], item: Item | undefined): void => {
      if (item === undefined || subjects.has(dialect.getSubject(item))) return
      subjects.add(dialect.getSubject(item))
      list.push(item)
    }

    const isFrugal = this.#chance('frugal')
    if (isFrugal) {
      addTo(newItems, this.#createUnsent(sent.subjects))
      if (newItems.length === 0) return { newItems, oldItems }
    }

    const origins = isFrugal ? { ...this.#habits.origins, created: 0 } : this.#habits.origins
    for (let count = drawInteger(random, isFrugal ? 0 : 1, 2); count > 0; count--) {
      const origin = drawWeighted(random, origins)
      if (origin === 'created') addTo(newItems, dialect.create())
      else addTo(oldItems, (origin === 'sent' ? sent.items : this.#receivedItems).draw(random, 4))
    }
    return { newItems, oldItems }
  }

  #createUnsent(sentSubjects: ReadonlySet<string>): Item | undefined {
    for (let count = 0; count < MAX_CREATE_ATTEMPTS; count++) {
      const item = this.#dialect.create()
      if (item !== undefined && !sentSubjects.has(this.#dialect.getSubject(item))) return item
    }
    return undefined
  }

  /** Returns the item as it is, or any number of changed copies of it. */
  #vary(item: Item, habit: 'changeOldItem' | 'changeNewItem'): Item[] {
    if (!this.#chance(habit)) return [item]
    const dialect = this.#dialect
    const count = this.#chance('multiply') ? drawInteger(this.#random, 1, Math.min(MAX_COPIES, dialect.maxItems)) : 1
    let copies = this.#mutator.mutateAlike(item, count)
    if (this.#chance('signAgain')) copies = copies.map((copy) => attempt(() => dialect.sign(copy)) ?? copy)
    return this.#chance('keepMalformed') ? copies : copies.filter((copy) => dialect.isWellFormed(copy))
  }

  #encode(items: readonly Item[]): Message | undefined {
    const dialect = this.#dialect
    const listed = this.#chance('corrupt') ? this.#mutator.mutate(items) : items
    let message = attempt(() => dialect.encode(listed))
    if (message === undefined) return undefined
    if (this.#chance('corrupt')) message = this.#mutator.mutate(message)
    if (dialect.reencode !== undefined && this.#chance('reencode')) message = dialect.reencode(message)
    if (dialect.pad !== undefined && this.#chance('pad')) message = dialect.pad(message)
    return message
  }

  #getSent(recipient: string) {
    return getOrInsert(this.#sentByRecipient, recipient, () => ({
      items: new Recent<Item>(MEMORY_SIZE),
      subjects: new Set<string>(),
    }))
  }

  #chance(habit: Exclude<keyof RecombinerHabits, 'origins'>): boolean {
    return this.#random() < this.#habits[habit]
  }
}

/** Returns undefined if a codec throws. That is expected, because a changed value may not fit its field. */
export function attempt<T>(run: () => T): T | undefined {
  try {
    return run()
  } catch {
    return undefined
  }
}
