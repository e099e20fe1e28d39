import type { Clock } from './clock.ts'

/** The callers that are waiting for the same read. */
interface Batch<Value> extends PromiseWithResolvers<Value> {
  size: number
}

/**
 * Lets concurrent callers share reads of the same key. It is not a cache: every caller gets the result of a read that started after
 * its call. Callers that arrive during a read wait for the next one.
 *
 * @param pauseMs - the pause after a read that was shared, in which the next callers can gather. A single caller never waits for it.
 */
export function shareReads<Key, Value>(
  { clock, pauseMs }: { readonly clock: Clock; readonly pauseMs: number },
  read: (key: Key) => Promise<Value>,
): (key: Key) => Promise<Value> {
  /** The batch that the next read will serve. It exists for as long as a key is being read. */
  const nextBatches = new Map<Key, Batch<Value>>()
  const createBatch = (size: number): Batch<Value> => ({ ...Promise.withResolvers<Value>(), size })

  async function serve(key: Key, firstBatch: Batch<Value>): Promise<void> {
    let batch = firstBatch
    while (batch.size > 0) {
      const nextBatch = createBatch(0)
      nextBatches.set(key, nextBatch)
      try {
        batch.resolve(await read(key))
      } catch (error) {
        batch.reject(error)
      }
      if (batch.size > 1) await clock.sleep(pauseMs)
      batch = nextBatch
    }
    nextBatches.delete(key)
  }

  return (key) => {
    const nextBatch = nextBatches.get(key)
    if (nextBatch !== undefined) {
      nextBatch.size += 1
      return nextBatch.promise
    }
    const batch = createBatch(1)
    void serve(key, batch)
    return batch.promise
  }
}
