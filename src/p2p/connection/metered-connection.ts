import type { MessageStream } from '@libp2p/interface'
import { type Bytes, ConnectionLayer } from './connection-layer.ts'

/**
 * Wraps a connection so that its owner decides how many of the received bytes are passed on, and when. The connection is paused while
 * bytes are waiting, so the peer has to wait too. Sending is not affected.
 *
 * Pausing alone would be too coarse, because a socket delivers up to 64 KiB at a time.
 */
export class MeteredConnection extends ConnectionLayer {
  readonly #onReceived: () => void
  /** The received chunks that have not been released yet, oldest first. */
  readonly #backlog: Uint8Array[] = []
  #isPaused = false

  /** @param onReceived - called whenever bytes have been added to the backlog */
  constructor(inner: MessageStream, onReceived: () => void) {
    super(inner)
    this.#onReceived = onReceived
    this.addEventListener('close', () => (this.#backlog.length = 0))
  }

  /** A connection that is closing has no backlog, because its bytes would be read for nothing. */
  get hasBacklog(): boolean {
    return this.#backlog.length > 0 && this.inner.status === 'open'
  }

  /**
   * Passes on the oldest chunk of the backlog, or its first `maxBytes`.
   *
   * @returns the number of bytes that were passed on
   */
  release(maxBytes: number): number {
    const chunk = this.#backlog.shift()
    if (chunk === undefined) return 0
    if (chunk.length > maxBytes) this.#backlog.unshift(chunk.subarray(maxBytes))

    const released = chunk.subarray(0, maxBytes)
    this.onData(released)
    this.#updateFlowSoon()
    return released.length
  }

  protected receive(data: Bytes): void {
    if (this.inner.status !== 'open') return
    this.#backlog.push(data.subarray())
    this.#onReceived()
    this.#updateFlowSoon()
  }

  /** This waits for a microtask, so that a backlog which is released right away never pauses the socket. */
  #updateFlowSoon(): void {
    // Pausing fails if a lower layer, such as the stream to a relay, has already ended.
    if (this.hasBacklog !== this.#isPaused) queueMicrotask(() => this.abortOnError(() => this.#updateFlow()))
  }

  #updateFlow(): void {
    if (this.inner.status !== 'open') return
    this.#isPaused = this.hasBacklog
    if (this.#isPaused) this.inner.pause()
    else this.inner.resume()
  }
}
