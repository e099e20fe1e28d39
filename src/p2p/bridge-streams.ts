import type { Stream } from '@libp2p/interface'
import type { Clock } from '../lib/clock.ts'
import type { TokenBucket } from '../lib/token-bucket.ts'

/** Once one side has ended, the other side has this long to read the remaining data and end as well. */
const CLOSE_TIMEOUT_MS = 30_000

/**
 * Forwards data between two streams in both directions, and resolves when both have ended.
 *
 * Unlike the relay server in `@libp2p/circuit-relay-v2`, this applies backpressure. A stream is read no faster than the other can be
 * written, so the memory use is limited to the flow control windows of the two streams.
 *
 * @param getRateLimit - called for every chunk. It returns the byte budget for both directions together, or undefined for no limit
 */
export async function bridgeStreams(
  clock: Clock,
  [first, second]: readonly [Stream, Stream],
  getRateLimit: () => TokenBucket | undefined,
): Promise<void> {
  const aborted = new AbortController()
  let cancelCloseTimeout: (() => void) | undefined

  function abortBoth(error: Error): void {
    aborted.abort()
    first.abort(error)
    second.abort(error)
  }

  async function forward(from: Stream, to: Stream): Promise<void> {
    for await (const data of from) {
      const canSendMore = to.send(data)
      const { monoMs } = clock.now()
      const rateLimit = getRateLimit()
      rateLimit?.charge(data.byteLength, monoMs)
      // A chunk may overdraw the budget. The delay is the time until the budget has recovered.
      const delayMs = rateLimit?.getDebtMs(monoMs) ?? 0
      if (canSendMore && delayMs === 0) continue

      // The stream may have ended while its last chunks are still being forwarded. An ended stream can't be paused.
      if (from.readStatus === 'readable') from.pause()
      if (!canSendMore) await to.onDrain()
      if (delayMs > 0) await clock.sleep(delayMs, aborted.signal)
      if (from.readStatus === 'paused') from.resume()
    }

    cancelCloseTimeout ??= clock.after(CLOSE_TIMEOUT_MS, () =>
      abortBoth(new Error('timed out waiting for the other side of a relayed connection to close')),
    )
    await to.close()
  }

  try {
    await Promise.all([forward(first, second), forward(second, first)])
  } catch (error) {
    abortBoth(error as Error)
  } finally {
    cancelCloseTimeout?.()
  }
}
