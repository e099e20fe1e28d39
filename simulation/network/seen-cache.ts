/** Gossipsub's default `seenTTL`. */
const SEEN_TTL_US = 120_000_000

/** Remembers the ids of the messages from the last two minutes, so that duplicates can be dropped. */
export class SeenCache {
  /** The entries are in order of expiry, because `add` always appends. */
  readonly #expiryUsById = new Map<string, number>()

  has(id: string, nowUs: number): boolean {
    const expiryUs = this.#expiryUsById.get(id)
    return expiryUs !== undefined && expiryUs > nowUs
  }

  add(id: string, nowUs: number): void {
    for (const [oldestId, expiryUs] of this.#expiryUsById) {
      if (expiryUs > nowUs) break
      this.#expiryUsById.delete(oldestId)
    }
    this.#expiryUsById.delete(id)
    this.#expiryUsById.set(id, nowUs + SEEN_TTL_US)
  }

  delete(id: string): void {
    this.#expiryUsById.delete(id)
  }
}
