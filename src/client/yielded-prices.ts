import type { VerifiedPrice } from './client.d.ts'

export const MIN_REMEMBERED_ROUNDS = 10_000

/** The fields that decide whether a price is new to the user. */
export type PriceKey = Pick<VerifiedPrice, 'round' | 'id' | 'provisional'>

/** The price that `watchPrices` has last yielded for each round. To limit memory use, the oldest rounds are forgotten. */
export class YieldedPrices {
  readonly #pricesByRound = new Map<number, PriceKey>()
  #firstRememberedRound = 0

  /** For earlier rounds, {@link has} can be false although the price was yielded. */
  get firstRememberedRound(): number {
    return this.#firstRememberedRound
  }

  has({ round, id, provisional }: PriceKey): boolean {
    const previous = this.#pricesByRound.get(round)
    if (previous?.id !== id) return false
    const isNewlyWritten = previous.provisional && !provisional
    return !isNewlyWritten
  }

  add({ round, id, provisional }: PriceKey): void {
    this.#pricesByRound.set(round, { round, id, provisional })
    if (this.#pricesByRound.size < 2 * MIN_REMEMBERED_ROUNDS) return

    const rounds = [...this.#pricesByRound.keys()].toSorted((a, b) => a - b)
    for (const oldRound of rounds.slice(0, -MIN_REMEMBERED_ROUNDS)) {
      this.#pricesByRound.delete(oldRound)
      this.#firstRememberedRound = Math.max(this.#firstRememberedRound, oldRound + 1)
    }
  }
}
