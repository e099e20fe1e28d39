import type { Clock } from './clock.ts'

/** How long work may continue before the event loop gets a turn. */
export const SLICE_MS = 20

/** A long task awaits this between its steps. It resolves immediately, unless the event loop has been held up for too long. */
export type YieldIfDue = () => Promise<void>

/** All tasks that use the returned function share one time slice, so many short tasks in a row yield like a single long one. */
export function createTimeSlicer(clock: Clock): YieldIfDue {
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
