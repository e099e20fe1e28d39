import type { AbortOptions, MessageStream, StreamMessageEvent } from '@libp2p/interface'
import { AbstractMessageStream, type SendResult } from '@libp2p/utils'

export type Bytes = StreamMessageEvent['data']

/**
 * A layer between two of libp2p's own layers of a connection. It passes on writes and the end of the connection, and a subclass decides
 * what to pass on of the received bytes. An error in either direction aborts the connection, and is never thrown.
 */
export abstract class ConnectionLayer extends AbstractMessageStream {
  protected readonly inner: MessageStream

  constructor(inner: MessageStream) {
    super({ log: inner.log, direction: inner.direction, inactivityTimeout: inner.inactivityTimeout })
    this.inner = inner

    inner.addEventListener('message', ({ data }) => this.abortOnError(() => this.receive(data)))
    inner.addEventListener('drain', () => this.safeDispatchEvent('drain'))
    inner.addEventListener('remoteCloseWrite', () => this.onRemoteCloseWrite())
    inner.addEventListener('close', ({ error, local }) => {
      if (error !== undefined && local !== true) this.onRemoteReset()
      else this.onTransportClosed(error)
    })
  }

  /** Handles bytes from the layer below. Call `onData` to pass bytes to the layer above. */
  protected abstract receive(data: Bytes): void

  protected abortOnError(action: () => void): void {
    try {
      action()
    } catch (error) {
      this.abort(error as Error)
    }
  }

  /** libp2p's `send` throws while a lower layer is closing. Yamux also sends from microtasks, where that would end the process. */
  override send(data: Bytes): boolean {
    try {
      return super.send(data)
    } catch (error) {
      this.abort(error as Error)
      return false
    }
  }

  sendData(data: Bytes): SendResult {
    return { sentBytes: data.byteLength, canSendMore: this.inner.send(data) }
  }

  sendReset(error: Error): void {
    this.inner.abort(error)
  }

  sendPause(): void {
    // The layers above never pause a connection.
  }

  sendResume(): void {
    // See `sendPause`.
  }

  close(options?: AbortOptions): Promise<void> {
    return this.inner.close(options)
  }
}
