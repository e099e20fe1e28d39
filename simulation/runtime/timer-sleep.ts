import type { Clock } from '../../src/lib/clock.ts'

/** Implements `Clock.sleep` on top of a virtual clock's `after`. It rejects with the signal's reason when aborted. */
export function sleepOnClock(
  clock: Pick<Clock, 'after'>,
  { delayMs, signal }: { readonly delayMs: number; readonly signal: AbortSignal | undefined },
): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) {
      reject(signal.reason)
      return
    }

    const onAbort = (): void => {
      cancel()
      reject(signal?.reason)
    }
    const cancel = clock.after(delayMs, () => {
      signal?.removeEventListener('abort', onAbort)
      resolve()
    })
    signal?.addEventListener('abort', onAbort, { once: true })
  })
}
