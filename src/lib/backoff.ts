import type { Clock, Random } from './clock.ts'

export interface BackoffOptions {
  /** Before the first retry, milliseconds. */
  readonly firstMs: number
  /** The maximum, milliseconds. */
  readonly capMs: number
}

/**
 * The delay before the next attempt after `failures` consecutive failures, milliseconds. It doubles up to the maximum. The
 * result is a random part of it, from half to all, so that clients that failed together do not retry together.
 */
export function computeRetryDelayMs(
  random: Random,
  { firstMs, capMs, failures }: BackoffOptions & { readonly failures: number },
): number {
  // 2 ** 30 milliseconds are twelve days, more than any maximum.
  const fullMs = Math.min(capMs, firstMs * 2 ** Math.min(failures, 30))
  return fullMs * (1 - random() / 2)
}

/** Waits, and returns whether `signal` was not aborted before the end. With a delay of 0 it does not wait. */
export async function sleepUnlessAborted(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<boolean> {
  // It fails only when the signal aborts.
  if (delayMs > 0 && !signal?.aborted) await clock.sleep(delayMs, signal).catch(() => undefined)
  return !signal?.aborted
}

/** When to repeat a task that may fail, with back-off. Times are milliseconds on the monotonic clock. */
export class RetrySchedule {
  readonly #random: Random
  readonly #pace: BackoffOptions
  #dueMs = Number.NEGATIVE_INFINITY
  /** Consecutive ones. */
  consecutiveFailures = 0
  isRunning = false

  constructor(random: Random, pace: BackoffOptions) {
    this.#random = random
    this.#pace = pace
  }

  isDue(nowMs: number): boolean {
    return !this.isRunning && nowMs >= this.#dueMs
  }

  /** Each consecutive failure increases the delay before the next attempt. */
  recordFailure(nowMs: number): void {
    this.#wait(nowMs)
    this.consecutiveFailures += 1
  }

  /** The next attempt is due after the first delay. */
  recordSuccess(nowMs: number): void {
    this.consecutiveFailures = 0
    this.#wait(nowMs)
  }

  #wait(nowMs: number): void {
    this.#dueMs = nowMs + computeRetryDelayMs(this.#random, { ...this.#pace, failures: this.consecutiveFailures })
  }
}
