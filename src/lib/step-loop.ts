import type { Clock } from './clock.ts'

/** By default, each interruption would create an error with a stack trace, which is costly. */
const INTERRUPTED = new Error('the sleep was interrupted')

export interface Steps {
  /** Returns when the next step is due, on the monotonic clock. Undefined ends the loop, until it is woken again. */
  getNextStepAtMs(): number | undefined
  /** Must not throw. */
  step(): Promise<void>
}

/** Runs asynchronous steps one at a time, and sleeps in between until the next one is due. */
export class StepLoop {
  readonly #clock: Clock
  readonly #steps: Steps
  #running: Promise<void> | undefined
  #sleepController = new AbortController()

  constructor(clock: Clock, steps: Steps) {
    this.#clock = clock
    this.#steps = steps
  }

  /** Resolves when the loop ends. It is undefined if the loop isn't running. */
  get running(): Promise<void> | undefined {
    return this.#running
  }

  /** Makes the loop reconsider when its next step is due, and starts the loop if it isn't running. */
  wake(): void {
    this.interruptSleep()
    if (this.#running === undefined && this.#steps.getNextStepAtMs() !== undefined) this.#running = this.#run()
  }

  /** Like {@link wake}, but doesn't start a loop that isn't running. */
  interruptSleep(): void {
    this.#sleepController.abort(INTERRUPTED)
  }

  async #run(): Promise<void> {
    for (let atMs = this.#steps.getNextStepAtMs(); atMs !== undefined; atMs = this.#steps.getNextStepAtMs()) {
      const delayMs = atMs - this.#clock.now().monoMs
      if (delayMs <= 0) {
        await this.#steps.step()
      } else {
        this.#sleepController = new AbortController()
        await this.#clock.sleep(delayMs, this.#sleepController.signal).catch(() => undefined)
      }
    }
    this.#running = undefined
  }
}
