import type { Random } from '../../src/lib/clock.ts'

/** How often {@link Recent.draw} limits itself to the newest items. */
const NEWEST_ITEMS_RATE = 0.85

/** A bounded list of the latest items, oldest first. */
export class Recent<T> {
  readonly items: T[] = []
  readonly #limit: number

  constructor(limit: number) {
    this.#limit = limit
  }

  add(item: T): void {
    this.items.push(item)
    if (this.items.length > this.#limit) this.items.shift()
  }

  /** Usually draws one of the `newestCount` newest items, and sometimes any item. Returns undefined if there are none. */
  draw(random: Random, newestCount = 8): T | undefined {
    const count = Math.min(this.items.length, random() < NEWEST_ITEMS_RATE ? newestCount : Infinity)
    return this.items.at(-1 - Math.floor(random() * count))
  }
}
