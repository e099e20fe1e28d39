import type { MessageStream, Stream } from '@libp2p/interface'
import { type Bytes, ConnectionLayer } from './connection-layer.ts'
import { FrameAssembler } from './frame-assembler.ts'
import { StreamLimits } from '../limits/stream-limits.ts'
import { WriteBatcher } from './write-batcher.ts'

// The format of a frame: https://github.com/hashicorp/yamux/blob/master/spec.md#framing
const HEADER_BYTES = 12
const FIELDS = {
  type: { offset: 1, bytes: 1 },
  flags: { offset: 2, bytes: 2 },
  streamId: { offset: 4, bytes: 4 },
  length: { offset: 8, bytes: 4 },
}
const DATA_TYPE = 0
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

interface GuardOptions {
  /** Returns the open streams of the muxer above the guard. */
  readonly getStreams: () => readonly Stream[]
  /** Counts a new stream or a ping, and returns whether it is within the peer's rate limit. */
  readonly admitsSyn: () => boolean
}

/**
 * The layer below yamux, which passes on only whole frames within our limits. Yamux itself buffers a frame of any length before it checks
 * that length, and lets a peer open and reset streams at any rate.
 */
export class YamuxGuard extends ConnectionLayer {
  readonly #assembler = new FrameAssembler(measureFrame)
  readonly #batcher = new WriteBatcher((data) => super.send(data))
  readonly #admitsSyn: GuardOptions['admitsSyn']
  readonly #streamLimits: StreamLimits
  #unsentFrames = 0

  constructor(inner: MessageStream, { getStreams, admitsSyn }: GuardOptions) {
    super(inner)
    this.#admitsSyn = admitsSyn
    this.#streamLimits = new StreamLimits(getStreams)
    this.maxWriteBufferLength = MAX_UNSENT.bytes
  }

  override send(frame: Bytes): boolean {
    this.#unsentFrames = this.writeBufferLength === 0 ? 1 : this.#unsentFrames + 1
    if (this.#unsentFrames > MAX_UNSENT.frames) this.abort(new Error('the peer does not read what it is sent'))
    this.#batcher.add(frame)
    // libp2p may close the socket before this tick ends.
    if (readField(frame, FIELDS.type) === GO_AWAY_TYPE) this.#batcher.flush()
    return this.writeStatus === 'writable' && !this.writableNeedsDrain
  }

  protected receive(data: Bytes): void {
    for (const frame of this.#assembler.push(data)) {
      if (this.status !== 'open') return
      const isSyn = (readField(frame, FIELDS.flags) & SYN_FLAG) !== 0
      // A refusal would cost a write. Yamux ignores the later frames of a stream that it doesn't know.
      if (isSyn && !this.#admitsSyn()) continue

      this.onData(frame)
      const dataBytes = frame.length - HEADER_BYTES
      if (dataBytes > 0) this.#streamLimits.recordFrame(String(readField(frame, FIELDS.streamId)), dataBytes)
    }
  }
}

function measureFrame(start: Uint8Array): number | undefined {
  if (start.length < HEADER_BYTES) return undefined
  if (readField(start, FIELDS.type) !== DATA_TYPE) return HEADER_BYTES

  const dataBytes = readField(start, FIELDS.length)
  if (dataBytes > STREAM_WINDOW_BYTES) throw new Error(`a frame of ${dataBytes} bytes is longer than a stream's window`)
  return HEADER_BYTES + dataBytes
}

/** Reads a big-endian field of a complete header. A `DataView` would make V8 allocate a separate buffer for every short frame. */
function readField(frame: Bytes, { offset, bytes }: { readonly offset: number; readonly bytes: number }): number {
  let value = 0
  for (let index = offset; index < offset + bytes; index++) {
    value = 256 * value + (frame instanceof Uint8Array ? (frame[index] as number) : frame.get(index))
  }
  return value
}
