import type { Clock } from './clock.ts'

/** Coalesces requests to run a task. Each request sets a deadline, and the task runs once, at the earliest of them. */
export class ScheduledTask {
  readonly #clock: Clock
  readonly #task: () => void
  /** On the monotonic clock. It is Infinity while nothing is scheduled. */
  #dueAtMs = Number.POSITIVE_INFINITY
  #cancelTimer: (() => void) | undefined

  constructor({ clock }: { readonly clock: Clock }, task: () => void) {
    this.#clock = clock
    this.#task = task
  }

  /** Makes sure that the task runs no later than `delayMs` from now. A negative delay counts as 0. */
  runWithin(delayMs: number): void {
    const waitMs = Math.max(0, delayMs)
    const dueAtMs = this.#clock.now().monoMs + waitMs
    if (dueAtMs >= this.#dueAtMs) return

    this.cancel()
    this.#dueAtMs = dueAtMs
    this.#cancelTimer = this.#clock.after(waitMs, () => {
      this.#dueAtMs = Number.POSITIVE_INFINITY
      this.#task()
    })
  }

  /** Cancels the pending run, if there is one. The task can be scheduled again afterwards. */
  cancel(): void {
    this.#cancelTimer?.()
    this.#dueAtMs = Number.POSITIVE_INFINITY
  }
}
