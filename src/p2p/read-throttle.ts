import type { Stream } from '@libp2p/interface'
import { countTokens } from '../core/gossip/traffic-limits.ts'
import type { Clock } from '../lib/clock.ts'
import { TokenBuckets } from '../lib/token-bucket.ts'

/**
 * How many of a peer's messages may be discarded before reading slows down, in the same tokens as the rate limit. `limit` is the number
 * of peers that are tracked.
 */
export const DISCARD_RATE = { capacity: 2_048, refillPerSecond: 100, limit: 4_096 }

/**
 * Slows down reading from a peer whose messages keep being discarded. Even those cost CPU time and memory, because they are decrypted,
 * hashed and remembered first. Other peers are banned long before this matters, but a signer or a bootstrap node stays connected.
 */
export class ReadThrottle {
  readonly #clock: Clock
  readonly #allowances = new TokenBuckets<string>(DISCARD_RATE)

  constructor({ clock }: { readonly clock: Clock }) {
    this.#clock = clock
  }

  recordDiscarded(peerId: string, bytes: number): void {
    this.#allowances.charge(peerId, countTokens(bytes), this.#clock.now().monoMs)
  }

  /** Passes on the items that arrive on a peer's stream, and pauses the stream while the peer's allowance is overdrawn. */
  async *read<T>(peerId: string, stream: Stream, items: AsyncIterable<T>): AsyncGenerator<T> {
    const closed = new AbortController()
    stream.addEventListener('close', () => closed.abort(), { once: true })

    let cancelResume: (() => void) | undefined
    for await (const item of items) {
      cancelResume?.()
      const { monoMs } = this.#clock.now()
      const pauseMs = this.#allowances.getBucket(peerId, monoMs).getDebtMs(monoMs)
      if (pauseMs > 0) {
        // Skip the backlog of a closed stream. The loop has to run to its end, because it throws if the stream broke.
        if (closed.signal.aborted) continue
        // A stream buffers whatever arrives. Pausing it stops the window updates, so that the peer has to wait.
        if (stream.readStatus === 'readable') stream.pause()
        // The promise rejects only if the stream closes.
        await this.#clock.sleep(pauseMs, closed.signal).catch(() => undefined)
      }
      yield item

      // Resume only when the backlog is empty, or it would grow. As long as there is one, the next item arrives before this timer fires.
      if (stream.readStatus === 'paused') cancelResume = this.#clock.after(0, () => resumeIfPaused(stream))
    }
  }
}

function resumeIfPaused(stream: Stream): void {
  if (stream.readStatus === 'paused') stream.resume()
}
