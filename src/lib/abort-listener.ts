/**
 * Calls `listener` when the signal aborts, but not if it already has.
 *
 * @returns a function that removes the listener
 */
export function addAbortListener(signal: AbortSignal | undefined, listener: () => void): () => void {
  signal?.addEventListener('abort', listener, { once: true })
  return () => signal?.removeEventListener('abort', listener)
}
