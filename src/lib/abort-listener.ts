const listenersBySignal = new WeakMap<AbortSignal, Set<() => void>>()

/**
 * Calls `listener` when the signal aborts, but not if it already has. All such listeners share one event listener on the
 * signal. Node.js 20 warns about a leak if a signal has more than ten, which a client with a few nodes would exceed.
 *
 * @returns a function that removes the listener
 */
export function addAbortListener(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal === undefined) return () => undefined

  const listeners = listenersBySignal.get(signal) ?? new Set()
  listenersBySignal.set(signal, listeners)
  listeners.add(listener)
  // Adding the same function again has no effect.
  signal.addEventListener('abort', callListeners, { once: true })

  return () => {
    listeners.delete(listener)
    if (listeners.size === 0) signal.removeEventListener('abort', callListeners)
  }
}

function callListeners(this: AbortSignal): void {
  const listeners = listenersBySignal.get(this)
  listenersBySignal.delete(this)
  for (const listener of listeners ?? []) listener()
}
