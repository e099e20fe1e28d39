import { sleepOnClock } from '../../simulation/runtime/timer-sleep.ts'
import type { Clock, Instant } from '../../src/lib/clock.ts'

/**
 * A clock that only advances in {@link ManualClock.advance}, which runs every timer at exactly its due time, in order.
 */
export class ManualClock implements Clock {
  #wallMs: number
  #monoMs: number
  #timers: Timer[] = []
  #started = 0

  /** @param start - the initial values; the two clocks differ by default, so that mixing them up is detected */
  constructor(start: Partial<Instant> = {}) {
    this.#wallMs = start.wallMs ?? Date.UTC(2025, 0, 1)
    this.#monoMs = start.monoMs ?? 5_000
  }

  now(): Instant {
    return { wallMs: this.#wallMs, monoMs: this.#monoMs }
  }

  after(delayMs: number, task: () => void): () => void {
    const timer = { dueMs: this.#monoMs + Math.max(0, delayMs), order: this.#started++, task }
    this.#timers.push(timer)
    return () => {
      this.#timers = this.#timers.filter((other) => other !== timer)
    }
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return sleepOnClock(this, { delayMs, signal })
  }

  /**
   * Advances by `ms`. Runs the timers that become due, including new ones, in order of due time and then of creation.
   * Pending promise callbacks run after each timer.
   */
  async advance(ms: number): Promise<void> {
    const endMs = this.#monoMs + ms
    await this.settle()
    for (let next = this.#next(endMs); next !== undefined; next = this.#next(endMs)) {
      // The timer may already be overdue after compute().
      this.#moveTo(Math.max(next.dueMs, this.#monoMs))
      this.#timers = this.#timers.filter((other) => other !== next)
      next.task()
      await this.settle()
    }
    this.#moveTo(endMs)
  }

  /** Advances without running timers, as when the process is busy. */
  compute(ms: number): void {
    this.#moveTo(this.#monoMs + ms)
  }

  /** Runs the callbacks of all settled promises without advancing. Does not wait for disks or sockets. */
  settle(): Promise<void> {
    return new Promise((resolve) => setImmediate(resolve))
  }

  /** Sets the wall clock forward or back, as an operator or NTP does; the monotonic clock is not affected. */
  jumpWall(byMs: number): void {
    this.#wallMs += byMs
  }

  /** The number of pending timers. A stopped component must leave none. */
  get pending(): number {
    return this.#timers.length
  }

  /** Milliseconds until the next timer is due; undefined if none is pending. */
  get nextInMs(): number | undefined {
    const next = this.#next(Number.POSITIVE_INFINITY)
    return next === undefined ? undefined : next.dueMs - this.#monoMs
  }

  #next(untilMs: number): Timer | undefined {
    let first: Timer | undefined
    for (const timer of this.#timers) {
      if (timer.dueMs > untilMs) continue
      if (
        first === undefined ||
        timer.dueMs < first.dueMs ||
        (timer.dueMs === first.dueMs && timer.order < first.order)
      ) {
        first = timer
      }
    }
    return first
  }

  #moveTo(monoMs: number): void {
    this.#wallMs += monoMs - this.#monoMs
    this.#monoMs = monoMs
  }
}

interface Timer {
  readonly dueMs: number
  readonly order: number
  readonly task: () => void
}
