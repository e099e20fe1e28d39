/** A map with a maximum size. When it is full, the least recently set entry is evicted. Reading an entry doesn't refresh it. */
export class RecentMap<Key, Value> extends Map<Key, Value> {
  readonly #limit: number

  constructor({ limit }: { readonly limit: number }) {
    super()
    this.#limit = limit
  }

  override set(key: Key, value: Value): this {
    // A Map iterates in insertion order, so deleting the key first moves it to the end.
    this.delete(key)
    super.set(key, value)

    if (this.size > this.#limit) {
      const [oldestKey] = this.keys()
      if (oldestKey !== undefined) this.delete(oldestKey)
    }
    return this
  }
}
