import { nextTick } from 'node:process'
import type { AbortOptions, MessageStream, Stream } from '@libp2p/interface'
import { AbstractMessageStream, type SendResult } from '@libp2p/utils'
import type { Clock } from '../../lib/clock.ts'
import { StreamLimits } from '../limits/stream-limits.ts'
import { type Bytes, FrameAssembler } from './frame-assembler.ts'
import { abortOnError } from './metered-connection.ts'

// The format of a frame: https://github.com/hashicorp/yamux/blob/master/spec.md#framing
const HEADER_BYTES = 12
const FIELDS = {
  type: { offset: 1, bytes: 1 },
  flags: { offset: 2, bytes: 2 },
  streamId: { offset: 4, bytes: 4 },
  length: { offset: 8, bytes: 4 },
}
const DATA_TYPE = 0
/** Allows the peer to send `length` more bytes on a stream. With flags, it also opens, closes or resets that stream. */
const WINDOW_UPDATE_TYPE = 1
/** The last frame of a connection. */
const GO_AWAY_TYPE = 3
/** Marks a frame that opens a stream, or a ping that expects a response. */
const SYN_FLAG = 1

/** How much unread data a peer may send on one stream, and therefore in one frame. The default would allow 16 MiB per stream. */
export const STREAM_WINDOW_BYTES: number = 256 * 1024
/**
 * A connection is closed if this much is waiting for its socket. The limits of single streams aren't enough, because a peer can keep
 * enlarging their windows, or keep sending pings, without ever reading.
 */
const MAX_UNSENT = { bytes: 16 * 1024 * 1024, frames: 16_384 }
/** After this long without a write, a node responds to incoming data with an empty window update, so that the peer needs no ping. */
export const SIGN_OF_LIFE_AFTER_MS = 10_000
/** A batch is written when it reaches this length, so that a sender soon notices if the socket is full. */
export const FLUSH_THRESHOLD_BYTES: number = 16 * 1024

interface GuardOptions {
  readonly clock: Clock
  /** Returns the open streams of the muxer above the guard. */
  readonly getStreams: () => readonly Stream[]
  /** Counts a new stream or a ping, and returns whether it is within the peer's rate limit. */
  readonly admitsSyn: () => boolean
}

/**
 * The layer between Noise and yamux. It covers these behaviors of `@libp2p/yamux`:
 *
 * - It takes quadratic time for a frame that arrives in many pieces, and lets a peer open and reset streams at any rate. The guard passes
 *   on only whole frames within our limits.
 * - It writes each frame separately. Every write costs an encryption and a system call, and wakes up the peer. The guard joins the frames
 *   of one tick.
 * - It doesn't respond to data until half of a window is used up. A node that only listens, such as a bootstrap node, would be pinged by
 *   all of its peers. The guard sends a sign of life.
 * - It sends from microtasks, where an error from a closing connection would end the process. The guard aborts the connection instead.
 */
export class YamuxGuard extends AbstractMessageStream {
  readonly #inner: MessageStream
  readonly #options: GuardOptions
  readonly #assembler = new FrameAssembler(measureFrame)
  readonly #streamLimits: StreamLimits
  readonly #batch: Uint8Array[] = []
  #batchBytes = 0
  #unsentFrames = 0
  #lastWriteAtMs = -Infinity

  constructor(inner: MessageStream, options: GuardOptions) {
    const { log, direction, inactivityTimeout } = inner
    super({ log, direction, inactivityTimeout, maxWriteBufferLength: MAX_UNSENT.bytes })
    this.#inner = inner
    this.#options = options
    this.#streamLimits = new StreamLimits(options.getStreams)

    inner.addEventListener('message', ({ data }) => abortOnError(this, () => this.#receive(data)))
    inner.addEventListener('drain', () => this.safeDispatchEvent('drain'))
    inner.addEventListener('close', ({ error }) => this.onTransportClosed(error))
  }

  override send(data: Bytes): boolean {
    const frame = data.subarray()
    const type = readField(frame, FIELDS.type)
    this.#addToBatch(frame)
    // After the last frame, libp2p may close the socket before this tick ends.
    if (type === GO_AWAY_TYPE || this.#batchBytes >= FLUSH_THRESHOLD_BYTES) this.#flush()
    return this.writeStatus === 'writable' && !this.writableNeedsDrain
  }

  sendData(data: Bytes): SendResult {
    return { sentBytes: data.byteLength, canSendMore: this.#inner.send(data) }
  }

  sendReset(error: Error): void {
    this.#inner.abort(error)
  }

  sendPause(): void {
    // Yamux never pauses a connection.
  }

  sendResume(): void {
    // See `sendPause`.
  }

  close(options?: AbortOptions): Promise<void> {
    return this.#inner.close(options)
  }

  #receive(data: Bytes): void {
    for (const frame of this.#assembler.push(data)) {
      if (this.status !== 'open') return
      const isSyn = (readField(frame, FIELDS.flags) & SYN_FLAG) !== 0
      // A refusal would cost a write. Yamux ignores the later frames of a stream that it doesn't know.
      if (isSyn && !this.#options.admitsSyn()) continue

      this.onData(frame)
      const dataBytes = frame.length - HEADER_BYTES
      const stream = dataBytes > 0 ? this.#findStream(frame) : undefined
      if (stream === undefined) continue
      this.#streamLimits.recordFrame(stream, dataBytes)
      if (this.#isSignOfLifeDue()) this.#addToBatch(encodeEmptyWindowUpdate(stream))
    }
  }

  #isSignOfLifeDue(): boolean {
    return this.#batch.length === 0 && this.#options.clock.now().monoMs - this.#lastWriteAtMs >= SIGN_OF_LIFE_AFTER_MS
  }

  #addToBatch(frame: Uint8Array): void {
    this.#unsentFrames = this.writeBufferLength + this.#batchBytes === 0 ? 1 : this.#unsentFrames + 1
    if (this.#unsentFrames > MAX_UNSENT.frames) this.abort(new Error('the peer does not read what it is sent'))
    // Unlike `queueMicrotask`, this also lets the frames from an `await` loop share a batch. No frame waits for the event loop.
    if (this.#batch.length === 0) nextTick(() => this.#flush())
    this.#batch.push(frame)
    this.#batchBytes += frame.length
  }

  #flush(): void {
    const frames = this.#batch.splice(0)
    const [first] = frames
    if (first === undefined) return
    this.#batchBytes = 0
    this.#lastWriteAtMs = this.#options.clock.now().monoMs
    abortOnError(this, () => super.send(frames.length === 1 ? first : Buffer.concat(frames)))
  }

  #findStream(frame: Uint8Array): Stream | undefined {
    const streamId = String(readField(frame, FIELDS.streamId))
    return this.#options.getStreams().find(({ id }) => id === streamId)
  }
}

function measureFrame(start: Uint8Array): number | undefined {
  if (start.length < HEADER_BYTES) return undefined
  if (readField(start, FIELDS.type) !== DATA_TYPE) return HEADER_BYTES

  const dataBytes = readField(start, FIELDS.length)
  if (dataBytes > STREAM_WINDOW_BYTES) throw new Error(`a frame of ${dataBytes} bytes is longer than a stream's window`)
  return HEADER_BYTES + dataBytes
}

function encodeEmptyWindowUpdate(stream: Stream): Uint8Array {
  const frame = new Uint8Array(HEADER_BYTES)
  frame[FIELDS.type.offset] = WINDOW_UPDATE_TYPE
  new DataView(frame.buffer).setUint32(FIELDS.streamId.offset, Number(stream.id))
  return frame
}

/** Reads a big-endian field of a complete header. A `DataView` would make V8 allocate a separate buffer for every short frame. */
function readField(frame: Uint8Array, { offset, bytes }: { readonly offset: number; readonly bytes: number }): number {
  let value = 0
  for (let index = offset; index < offset + bytes; index++) {
    value = 256 * value + (frame[index] as number)
  }
  return value
}
