import type { AbortOptions, MessageStream, StreamMessageEvent } from '@libp2p/interface'
import { AbstractMessageStream, type SendResult } from '@libp2p/utils'

type Bytes = StreamMessageEvent['data']

/**
 * Wraps a connection so that its owner decides how many of the received bytes are passed on, and when. The connection is paused while
 * bytes are waiting, so the peer has to wait too. Sending is not affected.
 *
 * Pausing alone would be too coarse, because a socket delivers up to 64 KiB at a time.
 */
export class MeteredConnection extends AbstractMessageStream {
  readonly #inner: MessageStream
  /** The received chunks that have not been released yet, oldest first. */
  readonly #backlog: Uint8Array[] = []
  #isPaused = false

  /** @param onReceived - called whenever bytes have been added to the backlog */
  constructor(inner: MessageStream, onReceived: () => void) {
    super({ log: inner.log, direction: inner.direction, inactivityTimeout: inner.inactivityTimeout })
    this.#inner = inner

    inner.addEventListener('message', ({ data }) => {
      if (inner.status !== 'open') return
      this.#backlog.push(data.subarray())
      onReceived()
      this.#updateFlowSoon()
    })
    inner.addEventListener('drain', () => this.safeDispatchEvent('drain'))
    inner.addEventListener('remoteCloseWrite', () => this.onRemoteCloseWrite())
    inner.addEventListener('close', ({ error, local }) => {
      this.#backlog.length = 0
      if (error !== undefined && local !== true) this.onRemoteReset()
      else this.onTransportClosed(error)
    })
  }

  /** A connection that is closing has no backlog, because its bytes would be read for nothing. */
  get hasBacklog(): boolean {
    return this.#backlog.length > 0 && this.#inner.status === 'open'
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

  sendData(data: Bytes): SendResult {
    return { sentBytes: data.byteLength, canSendMore: this.#inner.send(data) }
  }

  sendReset(error: Error): void {
    this.#inner.abort(error)
  }

  sendPause(): void {
    // Only the backlog pauses the inner connection. The layers above never pause this one.
  }

  sendResume(): void {
    // See `sendPause`.
  }

  close(options?: AbortOptions): Promise<void> {
    return this.#inner.close(options)
  }

  /** libp2p's `resume` emits buffered data before it resumes the socket, and would therefore undo a pause from a listener. */
  #updateFlowSoon(): void {
    if (this.hasBacklog !== this.#isPaused) queueMicrotask(() => this.#updateFlow())
  }

  #updateFlow(): void {
    if (this.#inner.status !== 'open') return
    this.#isPaused = this.hasBacklog
    try {
      if (this.#isPaused) this.#inner.pause()
      else this.#inner.resume()
    } catch (error) {
      // A lower layer, such as the stream to a relay, has already ended.
      this.abort(error as Error)
    }
  }
}
