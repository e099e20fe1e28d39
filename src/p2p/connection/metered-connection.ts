import type { AbortOptions, MessageStream, MultiaddrConnection, StreamCloseEvent } from '@libp2p/interface'
import { AbstractMultiaddrConnection, type SendResult } from '@libp2p/utils'
import { type Bytes, FrameAssembler, type MeasureFrame } from './frame-assembler.ts'

/** Each function converts the next bytes in one direction of a connection. */
export interface StreamCipher {
  encrypt(data: Uint8Array): Uint8Array
  decrypt(data: Uint8Array): Uint8Array
}

/**
 * The layer between a transport and Noise. Its owner decides how many of the received bytes are passed on, and when. The transport is
 * paused while bytes are waiting, so the peer has to wait too. libp2p's own `pause` is too coarse for that, because a socket delivers up
 * to 64 KiB at a time.
 *
 * libp2p takes this for the transport's connection. It stays open until the backlog has been passed on, even if the transport has ended.
 */
export class MeteredConnection extends AbstractMultiaddrConnection {
  readonly inner: MultiaddrConnection
  /** Undefined until Noise has authenticated the peer. */
  peerId: string | undefined
  readonly #onReceived: () => void
  /** The received chunks that have not been released yet, oldest first. */
  readonly #backlog: Uint8Array[] = []
  #isPaused = false
  #transportEnd: StreamCloseEvent | undefined
  #cipher: StreamCipher | undefined
  #assembler: FrameAssembler | undefined

  /** @param onReceived - called whenever bytes have been added to the backlog */
  constructor(inner: MultiaddrConnection, onReceived: () => void) {
    const { remoteAddr, direction, log, inactivityTimeout } = inner
    super({ remoteAddr, direction, log, inactivityTimeout })
    this.inner = inner
    this.#onReceived = onReceived

    delayDrainUntilEmpty(inner)
    inner.addEventListener('message', ({ data }) => this.#receive(data))
    inner.addEventListener('drain', () => this.safeDispatchEvent('drain'))
    inner.addEventListener('close', (event) => this.#onTransportEnded(event))
    this.addEventListener('close', () => (this.#backlog.length = 0))
  }

  /** A connection that this node is closing has no backlog, because its bytes would be read for nothing. */
  get hasBacklog(): boolean {
    return this.#backlog.length > 0 && this.status === 'open'
  }

  /**
   * Passes on the oldest chunk of the backlog, or its first `maxBytes`. It never throws.
   *
   * @returns the number of bytes that were passed on
   */
  release(maxBytes: number): number {
    const chunk = this.#backlog.shift()
    if (chunk === undefined) return 0
    if (chunk.length > maxBytes) this.#backlog.unshift(chunk.subarray(maxBytes))

    const released = chunk.subarray(0, maxBytes)
    abortOnError(this, () => this.#passOn(this.#cipher?.decrypt(released) ?? released))
    this.#closeIfFinished()
    this.#updateFlowSoon()
    return released.length
  }

  /** Encrypts all further bytes, and decrypts those that the layer above hasn't read yet. */
  useCipher(cipher: StreamCipher): void {
    this.#cipher = cipher
    this.#passOn(cipher.decrypt(this.#takeUnread()))
  }

  /** Passes on only whole frames, beginning with the bytes that the layer above hasn't read yet. */
  useFrames(measure: MeasureFrame): void {
    this.#assembler = new FrameAssembler(measure)
    this.#passOn(this.#takeUnread())
  }

  /** Bypasses the write buffer, because the transport has one too. */
  override send(data: Bytes): boolean {
    this.writableNeedsDrain = !this.sendData(data).canSendMore
    return !this.writableNeedsDrain
  }

  sendData(data: Bytes): SendResult {
    const sentBytes = data.byteLength
    // Nobody is left to read the responses to a peer's last bytes, and an error would discard the rest of those bytes.
    if (this.inner.status !== 'open') return { sentBytes, canSendMore: true }

    // `@libp2p/websockets` sends each piece of a list in a message of its own, even the two bytes of a Noise message's length.
    const joined = data.subarray()
    return { sentBytes, canSendMore: this.inner.send(this.#cipher?.encrypt(joined) ?? joined) }
  }

  sendClose(options?: AbortOptions): Promise<void> {
    return this.inner.close(options)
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

  #receive(data: Bytes): void {
    if (this.status !== 'open') return
    this.#backlog.push(data.subarray())
    abortOnError(this, this.#onReceived)
    this.#updateFlowSoon()
  }

  #passOn(data: Uint8Array): void {
    if (this.#assembler === undefined) this.onData(data)
    else for (const frame of this.#assembler.push(data)) this.onData(frame)
  }

  #takeUnread(): Uint8Array {
    const unread = this.readBuffer.subarray()
    this.readBuffer.consume(unread.length)
    return unread
  }

  /** The backlog is kept after an error too, because TCP turns an orderly close into a reset if this node was still sending. */
  #onTransportEnded(event: StreamCloseEvent): void {
    // This moves the bytes that have arrived during a pause into the backlog.
    if (this.inner.readBufferLength > 0) abortOnError(this, () => this.inner.resume())
    this.#transportEnd = event
    this.#closeIfFinished()
  }

  #closeIfFinished(): void {
    if (this.#transportEnd === undefined || this.hasBacklog) return
    const { error, local } = this.#transportEnd
    if (error !== undefined && local !== true) this.onRemoteReset()
    else this.onTransportClosed(error)
  }

  /** This waits for a microtask, so that a backlog which is released right away never pauses the socket. */
  #updateFlowSoon(): void {
    // Pausing fails if a lower layer, such as the stream to a relay, has already ended.
    if (this.hasBacklog !== this.#isPaused) queueMicrotask(() => abortOnError(this, () => this.#updateFlow()))
  }

  #updateFlow(): void {
    if (this.inner.status !== 'open') return
    this.#isPaused = this.hasBacklog
    if (this.#isPaused) this.inner.pause()
    else this.inner.resume()
  }
}

/** Connection layers run in event listeners and microtasks, where a thrown error would end the process. */
export function abortOnError(connection: MessageStream, action: () => void): void {
  try {
    action()
  } catch (error) {
    connection.abort(error as Error)
  }
}

/** libp2p passes a connection to its protector and its encrypter as a plain stream. */
export function asMetered(connection: MessageStream): MeteredConnection {
  if (connection instanceof MeteredConnection) return connection
  throw new Error('a connection has bypassed the limits for reading')
}

/**
 * Delays a stream's `drain` event until its write buffer is empty. Call this on the lowest layer of a connection, before the layer above
 * adds its listeners. That is the transport's connection, or the stream to a relay.
 *
 * libp2p emits the event as soon as the peer has read a little, and each layer then passes all of its unsent data to the layer below.
 * A peer that reads slowly could then make any amount collect in the lowest buffer, where the limits of `YamuxGuard` don't see it.
 */
export function delayDrainUntilEmpty(stream: MessageStream): void {
  let isDelayed = false
  stream.addEventListener('drain', (event) => {
    isDelayed = stream.writeBufferLength > 0
    if (isDelayed) event.stopImmediatePropagation()
  })
  stream.addEventListener('idle', () => {
    // If the last write has filled the socket again, another `drain` event follows.
    if (isDelayed && !stream.writableNeedsDrain) stream.dispatchEvent(new Event('drain'))
  })
}
