import type { AbortOptions, Stream } from '@libp2p/interface'
import { AbstractStream, type SendResult } from '@libp2p/utils'
import type { Bytes, FrameAssembler } from '../connection/frame-assembler.ts'
import { createMessageAssembler, stripLengthPrefix } from '../connection/message-stream.ts'

export interface MessageFilter {
  readonly maxBytes: number
  /** Returns the bytes to pass on instead of a message, including a length prefix. If it throws, the stream is reset. */
  rewrite(message: Uint8Array): Uint8Array
}

/**
 * Wraps a stream on which two peers take turns to send a length-prefixed message. Its reader gets only whole messages that have passed a
 * filter. Whatever the peer sends out of turn is discarded, because libp2p would handle it all without yielding to the event loop.
 */
export class FilteredStream extends AbstractStream {
  readonly #inner: Stream
  readonly #filter: MessageFilter
  /** Undefined while it isn't the peer's turn. */
  #assembler: FrameAssembler | undefined

  constructor(inner: Stream, filter: MessageFilter) {
    super({ id: inner.id, protocol: inner.protocol, direction: inner.direction, log: inner.log })
    this.#inner = inner
    this.#filter = filter
    this.#expectMessage()

    inner.addEventListener('message', ({ data }) => this.#receive(data))
    inner.addEventListener('drain', () => this.safeDispatchEvent('drain'))
    inner.addEventListener('end', () => this.onRemoteCloseWrite())
    inner.addEventListener('close', ({ error }) => {
      // libp2p's timeouts keep a closed stream in memory for several seconds.
      this.#assembler = undefined
      if (error === undefined) this.onTransportClosed()
      else this.onRemoteReset()
    })
    if (inner.readableEnded) this.onRemoteCloseWrite()
  }

  sendData(data: Bytes): SendResult {
    this.#expectMessage()
    return { sentBytes: data.byteLength, canSendMore: this.#inner.send(data) }
  }

  sendReset(error: Error): void {
    this.#inner.abort(error)
  }

  sendPause(): void {
    this.#inner.pause()
  }

  sendResume(): void {
    this.#inner.resume()
  }

  sendCloseWrite(options?: AbortOptions): Promise<void> {
    return this.#inner.close(options)
  }

  sendCloseRead(options?: AbortOptions): Promise<void> {
    return this.#inner.closeRead(options)
  }

  #expectMessage(): void {
    this.#assembler ??= createMessageAssembler(this.#filter.maxBytes)
  }

  #receive(data: Bytes): void {
    try {
      const [frame] = this.#assembler?.push(data) ?? []
      if (frame === undefined) return
      this.#assembler = undefined
      this.onData(this.#filter.rewrite(stripLengthPrefix(frame)))
    } catch (error) {
      this.abort(error as Error)
    }
  }
}
