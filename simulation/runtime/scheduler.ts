import { setFlagsFromString } from 'node:v8'
import { runInThisContext } from 'node:vm'
import { EventQueue } from './event-queue.ts'

/**
 * Runs all pending microtasks. It is faster than a turn of the event loop after every event. Must not be called from a
 * microtask.
 */
export const runMicrotasks: () => void = (() => {
  // It stays enabled: V8 discards the code of a function that has not run for some time, and then compiles it again.
  setFlagsFromString('--allow-natives-syntax')
  return runInThisContext('(() => { %PerformMicrotaskCheckpoint() })') as () => void
})()

/** Events that run before the event loop continues. */
const TURN_STEPS = 500

/** Runs tasks in virtual time. Only waiting takes time. */
export class Scheduler {
  readonly #queue = new EventQueue()
  #nowUs = 0
  #order = 0
  #steps = 0

  /** Whole microseconds since the start. */
  get nowUs(): number {
    return this.#nowUs
  }

  /** Number of events so far. */
  get steps(): number {
    return this.#steps
  }

  /**
   * Runs `task` in `delayUs` microseconds. Tasks of the same time run in the order of their calls.
   *
   * @returns a function that cancels it
   */
  after(delayUs: number, task: () => void): () => void {
    const event = { atUs: this.#nowUs + Math.max(0, Math.ceil(delayUs)), order: this.#order++, task }
    this.#queue.push(event)
    return () => this.#queue.cancel(event)
  }

  /**
   * Runs all events until `untilUs`, or until `shouldContinue` returns false, with the microtasks of each event.
   *
   * @throws errors of events
   */
  run(untilUs: number, shouldContinue: () => boolean = () => true): Promise<void> {
    return new Promise((resolve, reject) => {
      const turn = (): void => {
        try {
          if (this.#runFor(TURN_STEPS, { untilUs, shouldContinue })) setImmediate(turn)
          else resolve()
        } catch (error) {
          reject(error)
        }
      }
      setImmediate(turn)
    })
  }

  /** @returns whether events remain */
  #runFor(
    steps: number,
    { untilUs, shouldContinue }: { readonly untilUs: number; readonly shouldContinue: () => boolean },
  ): boolean {
    for (let step = 0; step < steps; step++) {
      if (!shouldContinue()) return false
      const event = this.#queue.popDue(untilUs)
      if (event === undefined) {
        this.#nowUs = Math.max(this.#nowUs, untilUs)
        return false
      }
      this.#nowUs = event.atUs
      this.#steps += 1
      const { task } = event
      event.task = undefined
      task?.()
      runMicrotasks()
    }
    return true
  }
}
