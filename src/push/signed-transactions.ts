import { DAY_MS } from '../lib/time.ts'

/** The largest fee of all transactions with one nonce, of which a chain executes one. */
interface SignedFee {
  readonly nonce: bigint
  readonly atMs: number
  /** Wei. */
  readonly fee: bigint
}

/**
 * What was signed for one feed. It does not depend on what servers answer, so it holds with those that are wrong, too.
 *
 * Times are milliseconds on the monotonic clock.
 */
export class SignedTransactions {
  #order = -1
  #nonce = -1n
  readonly #fees = new Map<bigint, SignedFee>()

  /** Each is signed with one nonce only, so that it is never paid for twice. Later ones have a higher order. */
  canSign(order: number, nonce: bigint): boolean {
    return order > this.#order || (order === this.#order && nonce === this.#nonce)
  }

  /** Permits another nonce for what was signed last: the chain has executed something else with this one. */
  release(order: number, nonce: bigint): void {
    if (order === this.#order && nonce === this.#nonce) this.#order--
  }

  /** The most that the transactions of the last 24 hours can cost, without those with `nonce`, wei. */
  getDailyFees(nowMs: number, nonce?: bigint): bigint {
    for (const each of this.#fees.values()) if (each.atMs <= nowMs - DAY_MS) this.#fees.delete(each.nonce)
    return [...this.#fees.values()].reduce((sum, each) => (each.nonce === nonce ? sum : sum + each.fee), 0n)
  }

  add(order: number, { nonce, atMs, fee }: SignedFee): void {
    if (!this.canSign(order, nonce)) throw new Error(`transaction ${order} was signed with another nonce`)
    this.#order = order
    this.#nonce = nonce
    this.#fees.set(nonce, { nonce, atMs, fee })
  }
}
