import { addAbortListener } from './abort-listener.ts'

/** A point in time, read from both the wall clock and the monotonic clock. */
export interface Instant {
  /** Milliseconds since the Unix epoch. Timestamps in prices and messages use this clock, which can jump. */
  readonly wallMs: number
  /** Milliseconds since an arbitrary origin. Durations are measured with this clock, which never jumps. */
  readonly monoMs: number
}

/** A source of time and timers. Components receive it as an argument, so that tests and the simulator can control it. */
export interface Clock {
  now(): Instant
  /** Runs `task` once after `delayMs` on the monotonic clock. Returns a function that cancels it. */
  after(delayMs: number, task: () => void): () => void
  /** Resolves after `delayMs`, or rejects with the signal's reason if the signal aborts first. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>
}

/** A source of random numbers in [0, 1). Like the clock, it is passed in so that tests can control it. */
export type Random = () => number

/** This machine's real clock. */
export const systemClock: Clock = {
  now: () => ({ wallMs: Date.now(), monoMs: performance.now() }),

  after(delayMs, task) {
    const timer = setTimeout(task, Math.ceil(delayMs))
    return () => clearTimeout(timer)
  },

  sleep: (delayMs, signal) =>
    new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      const timer = setTimeout(() => {
        removeListener()
        resolve()
      }, delayMs)
      const removeListener = addAbortListener(signal, () => {
        clearTimeout(timer)
        reject(signal?.reason as Error)
      })
    }),
}
