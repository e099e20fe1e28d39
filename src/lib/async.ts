import { type Clock, systemClock } from './clock.ts'

/** setTimeout takes 31 bits of milliseconds. A longer timer ends at once. */
export const MAX_TIMER_MS = 2 ** 31 - 1

/**
 * Waits for `task`, which is not cancelled, until `signal` aborts.
 *
 * @throws the signal's reason when it aborts first, or has aborted
 */
export function raceSignal<T>(task: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason as Error)
    if (signal.aborted) onAbort()
    signal.addEventListener('abort', onAbort, { once: true })
    void task.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort))
  })
}

/** Waits for `task`, which is not cancelled, for `ms` milliseconds at most. */
export async function waitAtMost<T>(clock: Clock, ms: number, task: Promise<T> | T): Promise<T | 'timeout'> {
  const timeout = Promise.withResolvers<'timeout'>()
  const cancel = clock.after(ms, () => timeout.resolve('timeout'))
  try {
    return await Promise.race([task, timeout.promise])
  } finally {
    cancel()
  }
}

interface TimeoutOptions {
  readonly clock: Clock
  readonly ms: number
  /** Ends the task earlier. */
  readonly signal?: AbortSignal | undefined
  /** Makes the reason with which the task is aborted when the time is over. @default an AbortError */
  readonly reason?: () => Error
}

/** Runs a task with a signal that aborts after `ms` milliseconds. */
export async function withTimeout<T>(limit: TimeoutOptions, task: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const { clock, ms, signal, reason } = limit
  // Not `AbortSignal.any`: sockets go on listening to it after the task, and Node.js would keep it for ever.
  const ended = new AbortController()
  const end = (): void => ended.abort(signal?.reason)
  if (signal?.aborted === true) end()
  signal?.addEventListener('abort', end)
  const cancel = clock.after(ms, () => ended.abort(reason?.()))
  try {
    return await task(ended.signal)
  } finally {
    cancel()
    signal?.removeEventListener('abort', end)
  }
}

/**
 * Repeats `attempt` while its result is false, until the time is over.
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

/** Returns a function that runs tasks one after another, also after one has failed. */
export function createSerialQueue(): <T>(task: () => Promise<T> | T) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve()
  return (task) => {
    const result = last.then(task)
    last = result.catch(() => undefined)
    return result
  }
}

/** How many tasks run at once. */
const MAX_PARALLEL_CALLS = 8

function* iterateEntries<T>(items: readonly T[]): Generator<readonly [number, T]> {
  yield* items.entries()
}

/** Maps items, some at once. After an error, no further call is made. */
export async function mapInParallel<T, Result>(
  items: readonly T[],
  work: (item: T, index: number) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  // When one call fails, the generator ends for the others, too.
  const rest = iterateEntries(items)
  const next = async (): Promise<void> => {
    for (const [index, item] of rest) results[index] = await work(item, index)
  }
  await Promise.all(Array.from({ length: MAX_PARALLEL_CALLS }, next))
  return results
}

/** However busy the event loop is, a task never blocks it for longer than this. */
const MAX_SLICE_MS = 1_000

/**
 * Keeps a long task from blocking the event loop, without letting a busy event loop starve the task. If the other tasks
 * took longer than a slice, the next slice lasts as long as they did, so the task gets about half of the time.
 *
 * @param nextTurn - resolves when the event loop has run other tasks
 * @param shortestSliceMs - how long the task runs before it yields to an idle event loop
 * @returns a function that yields when the time slice is over, and resolves immediately otherwise
 */
export function createTimeSlice(
  clock: Pick<Clock, 'now'>,
  nextTurn: () => Promise<unknown>,
  shortestSliceMs = 8,
): () => Promise<void> {
  let sliceEndMs = clock.now().monoMs + shortestSliceMs
  return async () => {
    const yieldedAtMs = clock.now().monoMs
    if (yieldedAtMs < sliceEndMs) return
    await nextTurn()
    const resumedAtMs = clock.now().monoMs
    const sliceMs = Math.max(shortestSliceMs, Math.min(MAX_SLICE_MS, resumedAtMs - yieldedAtMs))
    sliceEndMs = resumedAtMs + sliceMs
  }
}

/** Browsers wait some milliseconds between two turns. */
const BROWSER_SLICE_MS = 50

/** Keeps long calculations from blocking the page, and from letting connections be closed. */
export function createBrowserTimeSlice(): () => Promise<void> {
  return createTimeSlice(systemClock, () => systemClock.sleep(0), BROWSER_SLICE_MS)
}
