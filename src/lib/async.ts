import { addAbortListener } from './abort-listener.ts'
import type { Clock } from './clock.ts'

/** The longest delay that `setTimeout` supports. A timer with a longer delay fires immediately. */
export const MAX_TIMER_MS = 2 ** 31 - 1

/**
 * Waits for a task, but stops waiting when the signal aborts. The task itself is not canceled.
 *
 * @throws the signal's reason if it aborts before the task settles, or is already aborted
 */
export function raceSignal<T>(task: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason as Error)
    if (signal.aborted) onAbort()
    signal.addEventListener('abort', onAbort, { once: true })
    void task.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort))
  })
}

/** Waits up to `ms` milliseconds for a task. The task itself is not canceled on timeout. */
export async function waitAtMost<T>(clock: Clock, ms: number, task: Promise<T> | T): Promise<T | 'timeout'> {
  const timeout = Promise.withResolvers<'timeout'>()
  const cancel = clock.after(ms, () => timeout.resolve('timeout'))
  try {
    return await Promise.race([task, timeout.promise])
  } finally {
    cancel()
  }
}

interface CombinedSignal {
  readonly signal: AbortSignal
  /** Stops following the sources. Call it when the signal is no longer needed. */
  readonly release: () => void
}

/**
 * Returns a signal that aborts when any of the sources does. If a source is long-lived, use this instead of
 * `AbortSignal.any`, which leaks: it keeps a signal that a socket goes on listening to.
 */
export function combineSignals(sources: readonly (AbortSignal | undefined)[]): CombinedSignal {
  const controller = new AbortController()
  function forwardAbort(): void {
    const abortedSource = sources.find((source) => source?.aborted === true)
    if (abortedSource !== undefined) controller.abort(abortedSource.reason)
  }

  forwardAbort()
  const removers = sources.map((source) => addAbortListener(source, forwardAbort))
  function release(): void {
    for (const removeListener of removers) removeListener()
  }
  return { signal: controller.signal, release }
}

interface TimeoutOptions {
  readonly clock: Clock
  readonly ms: number
  /** Aborts the task before the timeout. */
  readonly signal?: AbortSignal | undefined
  /** Creates the abort reason for a timeout. The default is an `AbortError`. */
  readonly reason?: () => Error
}

/** Runs a task with a signal that aborts after `ms` milliseconds. It is up to the task to react to that signal. */
export async function withTimeout<T>(options: TimeoutOptions, task: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const { clock, ms, signal, reason } = options
  const timeout = new AbortController()
  const combined = combineSignals([signal, timeout.signal])
  const cancelTimer = clock.after(ms, () => timeout.abort(reason?.()))
  try {
    return await task(combined.signal)
  } finally {
    cancelTimer()
    combined.release()
  }
}

/**
 * Calls `attempt` repeatedly until it returns something other than false. Returns false if `ms` milliseconds pass first.
 *
 * @throws the signal's reason when it aborts first
 */
export async function poll<T>(
  { clock, ms, signal, everyMs = 20 }: Omit<TimeoutOptions, 'reason'> & { readonly everyMs?: number },
  attempt: () => Promise<T | false> | T | false,
): Promise<T | false> {
  const deadlineMs = clock.now().monoMs + ms
  signal?.throwIfAborted()
  for (;;) {
    const result = await attempt()
    if (result !== false || clock.now().monoMs >= deadlineMs) return result
    await clock.sleep(everyMs, signal)
  }
}

/** Returns a function that runs tasks one after another. A task that fails doesn't affect the following ones. */
export function createSerialQueue(): <T>(task: () => Promise<T> | T) => Promise<T> {
  let previous: Promise<unknown> = Promise.resolve()
  return (task) => {
    const result = previous.then(task)
    // The queue must not keep the last result in memory.
    previous = Promise.allSettled([result]).then(() => undefined)
    return result
  }
}

/** Like {@link createSerialQueue}, but with a separate queue for each key. A key is forgotten when its queue is empty. */
export function createSerialQueues(): <T>(key: string, task: () => Promise<T>) => Promise<T> {
  const lastTasks = new Map<string, Promise<unknown>>()
  return (key, task) => {
    const result = (lastTasks.get(key) ?? Promise.resolve()).then(task, task)
    lastTasks.set(key, result)
    return result.finally(() => {
      if (lastTasks.get(key) === result) lastTasks.delete(key)
    })
  }
}

const MAX_PARALLEL_CALLS = 8

function* iterateEntries<T>(items: readonly T[]): Generator<readonly [number, T]> {
  yield* items.entries()
}

/** Maps items with limited concurrency, and preserves their order. After an error, no further calls are started. */
export async function mapInParallel<T, Mapped>(
  items: readonly T[],
  mapItem: (item: T, index: number) => Promise<Mapped>,
  maxCalls: number = MAX_PARALLEL_CALLS,
): Promise<Mapped[]> {
  const results: Mapped[] = []
  // The workers share a generator and not an array iterator. If one worker's loop throws, it closes the generator, which stops
  // the other workers too.
  const remaining = iterateEntries(items)
  const runWorker = async (): Promise<void> => {
    for (const [index, item] of remaining) results[index] = await mapItem(item, index)
  }
  await Promise.all(Array.from({ length: Math.min(maxCalls, MAX_PARALLEL_CALLS) }, runWorker))
  return results
}
