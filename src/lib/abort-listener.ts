interface ListenerGroup {
  readonly listeners: Set<() => void>
  /** The only event listener that is registered on the signal. */
  readonly callListeners: () => void
}

const groupsBySignal = new WeakMap<AbortSignal, ListenerGroup>()

/**
 * Calls `listener` when the signal aborts, but not if it already has. All such listeners share one event listener on the
 * signal. Node.js 20 warns about a leak if a signal has more than ten, which a client with a few nodes would exceed.
 *
 * @param listener - must not throw, or the signal's remaining listeners would be skipped
 * @returns a function that removes the listener
 */
export function addAbortListener(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal === undefined) return () => undefined

  const group = groupsBySignal.get(signal) ?? createGroup()
  groupsBySignal.set(signal, group)
  const { listeners, callListeners } = group
  listeners.add(listener)
  // Adding the same function again has no effect.
  signal.addEventListener('abort', callListeners, { once: true })

  return () => {
    listeners.delete(listener)
    if (listeners.size === 0) signal.removeEventListener('abort', callListeners)
  }
}

/** Each signal needs its own function, because older Cloudflare Workers don't pass the signal as `this`. */
function createGroup(): ListenerGroup {
  const listeners = new Set<() => void>()
  function callListeners(): void {
    for (const listener of listeners) listener()
    listeners.clear()
  }
  return { listeners, callListeners }
}
