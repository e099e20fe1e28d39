import { setFlagsFromString } from 'node:v8'
import { runInThisContext } from 'node:vm'
import { EventQueue } from './event-queue.ts'

/** The scheduler yields to the real event loop after this many events. */
const EVENTS_PER_BATCH = 500

/**
 * Synchronously runs all pending microtasks, which is much faster than waiting for a turn of the event loop after every
 * event. It must not be called from within a microtask.
 */
export const runMicrotasks: () => void = (() => {
  // This flag enables the `%` syntax below. It has to stay enabled, because V8 may recompile the function later.
  setFlagsFromString('--allow-natives-syntax')
  return runInThisContext('(() => { %PerformMicrotaskCheckpoint() })') as () => void
})()

/**
 * A discrete-event scheduler: it runs tasks in order of their virtual time, and jumps straight from one to the next.
 * Computing takes no virtual time; only waiting does.
 */
export class Scheduler {
  readonly #queue = new EventQueue()
  #nowUs = 0
  #nextOrder = 0
  #eventCount = 0

  /** The virtual time in whole microseconds since the start. */
  get nowUs(): number {
    return this.#nowUs
  }

  /** The number of events that have run so far. */
  get eventCount(): number {
    return this.#eventCount
  }

  /**
   * Schedules a task. Tasks that are due at the same time run in the order in which they were scheduled.
   *
   * @returns a function that cancels the task
   */
  after(delayUs: number, task: () => void): () => void {
    const event = { atUs: this.#nowUs + Math.max(0, Math.ceil(delayUs)), order: this.#nextOrder++, task }
    this.#queue.push(event)
    return () => this.#queue.cancel(event)
  }

  /**
   * Runs all events up to `untilUs`, or until `shouldContinue` returns false. After each event, all pending promise
   * callbacks run before the next event does.
   *
   * @throws whatever a task throws
   */
  run(untilUs: number, shouldContinue: () => boolean = () => true): Promise<void> {
    return new Promise((resolve, reject) => {
      const runNextBatch = (): void => {
        try {
          const hasMore = this.#runBatch(untilUs, shouldContinue)
          if (hasMore) setImmediate(runNextBatch)
          else resolve()
        } catch (error) {
          reject(error)
        }
      }
      // Even the first batch has to wait for `setImmediate`, because `runMicrotasks` must not run within a microtask.
      setImmediate(runNextBatch)
    })
  }

  /** Runs up to `EVENTS_PER_BATCH` events. Returns true if there may be more to run. */
  #runBatch(untilUs: number, shouldContinue: () => boolean): boolean {
    for (let count = 0; count < EVENTS_PER_BATCH; count++) {
      if (!shouldContinue()) return false
      const event = this.#queue.popDue(untilUs)
      if (event === undefined) {
        this.#nowUs = Math.max(this.#nowUs, untilUs)
        return false
      }

      this.#nowUs = event.atUs
      this.#eventCount += 1
      // Clearing the task makes a later attempt to cancel the event harmless.
      const { task } = event
      event.task = undefined
      task?.()
      runMicrotasks()
    }
    return true
  }
}
