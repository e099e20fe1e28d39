import type { Stream } from '@libp2p/interface'
import type { Clock } from '../../lib/clock.ts'
import type { TokenBucket } from '../../lib/token-bucket.ts'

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
    // The iterator queues whatever arrives, without a limit.
    let queuedBytes = 0
    from.addEventListener('message', ({ data }) => (queuedBytes += data.byteLength))

    const chunks: Uint8Array[] = []
    for await (const chunk of from) {
      queuedBytes -= chunk.byteLength
      // All queued chunks are sent as one buffer. A peer can queue thousands of single bytes, and libp2p's work is per chunk.
      chunks.push(chunk.subarray())
      if (queuedBytes > 0) continue
      const data = Buffer.concat(chunks.splice(0))
      to.send(data)
      const { monoMs } = clock.now()
      const rateLimit = getRateLimit()
      rateLimit?.charge(data.byteLength, monoMs)
      // A chunk may overdraw the budget. The delay is the time until the budget has recovered.
      const delayMs = rateLimit?.getDebtMs(monoMs) ?? 0

      const mustWait = to.writeBufferLength > 0 || delayMs > 0
      // The stream may have ended while its last chunks are still being forwarded. An ended stream can't be paused.
      if (mustWait && from.readStatus === 'readable') from.pause()
      if (to.writeBufferLength > 0) await waitUntilSent(to)
      if (delayMs > 0) await clock.sleep(delayMs, aborted.signal)
      if (queuedBytes === 0 && from.readStatus === 'paused') from.resume()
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

/** Waits until the write buffer is empty. libp2p's `onDrain` resolves as soon as any of it can be sent. */
async function waitUntilSent(stream: Stream): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const onIdle = (): void => resolve()
  const onClose = (): void => reject(new Error('one side of a relayed connection closed before it had read everything'))
  stream.addEventListener('idle', onIdle)
  stream.addEventListener('close', onClose)
  try {
    await promise
  } finally {
    stream.removeEventListener('idle', onIdle)
    stream.removeEventListener('close', onClose)
  }
}
