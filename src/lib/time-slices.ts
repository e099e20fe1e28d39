import { type Clock, systemClock } from './clock.ts'

/** The length of a fixed slice. */
export const SLICE_MS = 20

/** A long task awaits this between its steps. It resolves immediately, unless the event loop has been held up for too long. */
export type YieldIfDue = () => Promise<void>

/**
 * Creates a time slice for work that peers can cause, and that isn't urgent. Unlike with {@link createTimeSlice}, it doesn't grow when the
 * event loop is busy. All tasks that use the returned function share it, so many short tasks in a row yield like a single long one.
 */
export function createFixedTimeSlice(clock: Clock): YieldIfDue {
  let slice: { readonly endMs: number; readonly nextTurn: Promise<void> } | undefined

  async function waitForNextTurn(): Promise<void> {
    await clock.sleep(0)
    slice = undefined
  }

  return async () => {
    for (;;) {
      const { monoMs } = clock.now()
      slice ??= { endMs: monoMs + SLICE_MS, nextTurn: waitForNextTurn() }
      if (monoMs < slice.endMs) return
      await slice.nextTurn
    }
  }
}

/** However busy the event loop is, a time slice never lasts longer than this. */
const MAX_SLICE_MS = 1_000

/**
 * Splits a long task into time slices, so that it doesn't block the event loop. A busy event loop can't starve the task: after
 * yielding to other tasks for some time, the task gets an equally long slice, and therefore about half of the CPU time.
 *
 * @param yieldToEventLoop - resolves when the event loop has run other tasks
 * @param minSliceMs - how long the task runs before it yields to an idle event loop
 * @returns a function that yields when the time slice is over, and resolves immediately otherwise
 */
export function createTimeSlice(
  clock: Pick<Clock, 'now'>,
  yieldToEventLoop: () => Promise<unknown>,
  minSliceMs = 8,
): YieldIfDue {
  let sliceEndMs = clock.now().monoMs + minSliceMs
  /** Concurrent tasks wait for the same slice. Otherwise, each would match the slices of the others, and they would all keep growing. */
  let nextSlice: Promise<void> | undefined

  async function waitForNextSlice(): Promise<void> {
    const yieldedAtMs = clock.now().monoMs
    await yieldToEventLoop()
    const resumedAtMs = clock.now().monoMs
    const sliceMs = Math.max(minSliceMs, Math.min(MAX_SLICE_MS, resumedAtMs - yieldedAtMs))
    sliceEndMs = resumedAtMs + sliceMs
    nextSlice = undefined
  }

  return async () => {
    if (clock.now().monoMs < sliceEndMs) return
    nextSlice ??= waitForNextSlice()
    await nextSlice
  }
}

/** Browsers delay each timer by a few milliseconds, so shorter slices would waste much of the time. */
const BROWSER_SLICE_MS = 50

/** Creates a time slice that also works in browsers, where a long computation would freeze the page and drop connections. */
export function createBrowserTimeSlice(): YieldIfDue {
  return createTimeSlice(systemClock, () => systemClock.sleep(0), BROWSER_SLICE_MS)
}
