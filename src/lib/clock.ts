/** The time on both clocks. */
export interface Instant {
  /** Wall clock, milliseconds since the Unix epoch. It may jump; prices and messages contain this time. */
  readonly wallMs: number
  /** Monotonic clock, milliseconds from an arbitrary start. It never jumps; durations are measured with it. */
  readonly monoMs: number
}

/** A source of time, which is passed in, so that tests can control it. */
export interface Clock {
  now(): Instant
  /** Runs `task` once, `delayMs` from now on the monotonic clock. The returned function cancels it. */
  after(delayMs: number, task: () => void): () => void
  /** Resolves `delayMs` from now; rejects with the signal's reason when it aborts first. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>
}

/** Random numbers in [0, 1), which are passed in like the time. */
export type Random = () => number

/** The clocks of this machine. */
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
        signal?.removeEventListener('abort', onAbort)
        resolve()
      }, delayMs)
      const onAbort = (): void => {
        clearTimeout(timer)
        reject(signal?.reason as Error)
      }
      signal?.addEventListener('abort', onAbort, { once: true })
    }),
}
