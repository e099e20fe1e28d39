/** A bounded queue that serves its senders in round-robin order, so that a sender with many items only delays itself. */
export class FairQueue<T> {
  readonly #limit: number
  /** The map's order is the order of turns. It never contains an empty list. */
  readonly #itemsBySender = new Map<string, T[]>()
  #size = 0

  constructor(limit: number) {
    this.#limit = limit
  }

  get size(): number {
    return this.#size
  }

  /** Adds an item. If the queue is full, it drops and returns the newest item of the sender that has the most items. */
  push(sender: string, item: T): T | undefined {
    const senderItems = this.#itemsBySender.get(sender) ?? []
    senderItems.push(item)
    this.#itemsBySender.set(sender, senderItems)
    this.#size += 1
    if (this.#size <= this.#limit) return undefined

    let longest = senderItems
    for (const items of this.#itemsBySender.values()) {
      if (items.length > longest.length) longest = items
    }

    const dropped = longest.pop()
    this.#size -= 1
    // Another sender's list is chosen only if it has at least two items, so only this sender's list can have become empty.
    if (senderItems.length === 0) this.#itemsBySender.delete(sender)
    return dropped
  }

  /** Removes the oldest item of the sender whose turn it is, and moves that sender to the back. */
  shift(): T | undefined {
    const [next] = this.#itemsBySender
    if (next === undefined) return undefined

    const [sender, items] = next
    this.#itemsBySender.delete(sender)
    const item = items.shift()
    if (items.length > 0) this.#itemsBySender.set(sender, items)
    this.#size -= 1
    return item
  }
}
