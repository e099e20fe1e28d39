import { withTimeout } from '../../lib/async.ts'
import type { Clock } from '../../lib/clock.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import { getPriceKey } from '../../protocol/statement.ts'
import type { PairRound } from './price-rows.ts'

/** Wakes up pending co-sign decisions when a proposal for their pair and round arrives or changes its phase. */
export class ProposalChanges {
  readonly #clock: Clock
  readonly #listeners = new Map<string, Set<() => void>>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  notify(subject: PairRound): void {
    for (const listener of this.#listeners.get(getPriceKey(subject)) ?? []) listener()
  }

  /** @returns a function that ends the subscription */
  subscribe(subject: PairRound, listener: () => void): () => void {
    const key = getPriceKey(subject)
    const listeners = getOrInsert(this.#listeners, key, () => new Set())
    listeners.add(listener)
    return () => {
      listeners.delete(listener)
      if (listeners.size === 0) this.#listeners.delete(key)
    }
  }

  /**
   * Waits for the next change, but no longer than `timeoutMs`.
   *
   * @throws the signal's reason when it aborts
   */
  async waitForChange(subject: PairRound, timeoutMs: number, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted()
    const { promise: woken, resolve: wake } = Promise.withResolvers<void>()
    const unsubscribe = this.subscribe(subject, wake)
    await withTimeout({ clock: this.#clock, ms: timeoutMs, signal }, (timeoutSignal) => {
      timeoutSignal.addEventListener('abort', () => wake())
      return woken
    })
    unsubscribe()
    signal?.throwIfAborted()
  }
}
