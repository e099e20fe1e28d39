import type { Clock, Instant } from '../../src/lib/clock.ts'
import { Scheduler } from '../runtime/scheduler.ts'
import { sleepOnClock } from '../runtime/timer-sleep.ts'

/** The clock of a watcher's scenario. The client takes no clock as an argument, so this one can replace the globals. */
export class VirtualClock implements Clock {
  readonly #scheduler = new Scheduler()
  readonly #startMs: number
  /** A timer's handle is the function that cancels it. */
  readonly #clientTimers = new Set<() => void>()

  constructor(startMs: number) {
    this.#startMs = startMs
  }

  get nowMs(): number {
    return this.#startMs + Math.floor(this.#scheduler.nowUs / 1_000)
  }

  /** The number of pending timers from {@link setTimeout}. */
  get clientTimerCount(): number {
    return this.#clientTimers.size
  }

  now(): Instant {
    return { wallMs: this.nowMs, monoMs: this.nowMs }
  }

  after(delayMs: number, task: () => void): () => void {
    return this.#scheduler.after(delayMs * 1_000, task)
  }

  every(intervalMs: number, task: () => void): void {
    this.after(intervalMs, () => {
      task()
      this.every(intervalMs, task)
    })
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return sleepOnClock(this, { delayMs, signal })
  }

  readonly setTimeout = (task: () => void, delayMs = 0): (() => void) => {
    const timer = this.after(Math.max(1, delayMs), () => {
      this.#clientTimers.delete(timer)
      task()
    })
    this.#clientTimers.add(timer)
    return timer
  }

  readonly clearTimeout = (timer: () => void): void => {
    if (this.#clientTimers.delete(timer)) timer()
  }

  runUntil(timeMs: number, shouldContinue?: () => boolean): Promise<void> {
    return this.#scheduler.run((timeMs - this.#startMs) * 1_000, shouldContinue)
  }
}
