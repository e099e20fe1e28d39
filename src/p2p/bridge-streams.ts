import type { Stream } from '@libp2p/interface'
import type { Clock } from '../lib/clock.ts'
import type { TokenBucket } from '../lib/token-bucket.ts'

/** When one side has ended, the other one must read what is left and end as well within this time, milliseconds. */
const CLOSE_MS = 30_000

/**
 * Forwards what arrives on one stream to the other, in both directions. A stream is not read faster than the other one
 * can be written, so only the windows of both streams are held in memory; the relay server of `@libp2p/circuit-relay-v2`
 * does not wait.
 *
 * @param limit - called for every message: the bytes that both directions together may carry, or undefined for no limit
 * @returns when both streams have ended
 */
export async function bridgeStreams(
  clock: Clock,
  [one, other]: readonly [Stream, Stream],
  limit: () => TokenBucket | undefined,
): Promise<void> {
  const ended = new AbortController()
  const abort = (error: Error): void => {
    ended.abort()
    one.abort(error)
    other.abort(error)
  }
  let cancelTimeout: (() => void) | undefined
  const forward = async (from: Stream, to: Stream): Promise<void> => {
    for await (const data of from) {
      const canSendMore = to.send(data)
      const { monoMs } = clock.now()
      const bucket = limit()
      bucket?.charge(data.byteLength, monoMs)
      const delayMs = bucket?.getDebtMs(monoMs) ?? 0
      if (canSendMore && delayMs === 0) continue
      // What arrived before the end of the stream may still have to wait.
      if (from.readStatus === 'readable') from.pause()
      if (!canSendMore) await to.onDrain()
      if (delayMs > 0) await clock.sleep(delayMs, ended.signal)
      if (from.readStatus === 'paused') from.resume()
    }
    cancelTimeout ??= clock.after(CLOSE_MS, () => abort(new Error('one side of the relayed connection does not end')))
    await to.close()
  }
  try {
    await Promise.all([forward(one, other), forward(other, one)])
  } catch (error) {
    abort(error as Error)
  } finally {
    cancelTimeout?.()
  }
}
