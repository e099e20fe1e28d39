import type { StreamMessageEvent } from '@libp2p/interface'

export type Bytes = StreamMessageEvent['data']

/**
 * Returns the length of the frame that begins with these bytes, including its header, or undefined if the header is incomplete.
 *
 * @throws if the header is invalid, or announces too long a frame
 */
export type MeasureFrame = (start: Uint8Array) => number | undefined

/** Once this much of a frame has arrived, the buffer gets its final size. The system provides its pages only as they are filled. */
const MAX_GROWING_BYTES = 512 * 1024
/** A frame isn't copied if its buffer holds at most this much else, which is enough for the headers of the layers below. */
const MAX_SPARE_BYTES = 64
const EMPTY = new Uint8Array(0)

/**
 * Cuts a sequence of chunks into frames, and copies each frame into a buffer of its own, unless it already has one.
 *
 * libp2p collects its input in lists of chunks instead. Such a list needs about 200 bytes per chunk, keeps alive the larger buffer that a
 * chunk is part of, and takes quadratic time to read. Here, memory and time are proportional to the bytes that have arrived.
 */
export class FrameAssembler {
  readonly #measure: MeasureFrame
  #buffer = EMPTY
  #receivedBytes = 0
  /** Undefined until the header is complete. */
  #frameBytes: number | undefined

  constructor(measure: MeasureFrame) {
    this.#measure = measure
  }

  /** How much of an incomplete frame has arrived. */
  get pendingBytes(): number {
    return this.#receivedBytes
  }

  /** Yields the frames that `data` completes, including their headers. */
  *push(data: Bytes): Generator<Uint8Array> {
    for (let chunk of data instanceof Uint8Array ? [data] : data) {
      if (this.#isWholeFrame(chunk)) {
        yield chunk
        continue
      }
      while (chunk.length > 0) {
        chunk = chunk.subarray(this.#takeFrom(chunk))
        if (this.#receivedBytes === this.#frameBytes) yield this.#finishFrame()
      }
    }
  }

  #isWholeFrame(chunk: Uint8Array): boolean {
    // Reading `buffer` of a short array makes V8 allocate that buffer, which costs more than a copy.
    if (this.#receivedBytes > 0 || chunk.length <= MAX_SPARE_BYTES) return false
    return this.#measure(chunk) === chunk.length && chunk.buffer.byteLength <= chunk.length + MAX_SPARE_BYTES
  }

  /** @returns how many bytes of the chunk were added to the current frame */
  #takeFrom(chunk: Uint8Array): number {
    if (this.#receivedBytes === 0) this.#frameBytes = this.#measure(chunk)
    // A header that is split over several chunks is read byte by byte, because its length is unknown.
    const missingBytes = this.#frameBytes === undefined ? 1 : this.#frameBytes - this.#receivedBytes
    const taken = chunk.subarray(0, missingBytes)
    this.#append(taken)
    this.#frameBytes ??= this.#measure(this.#buffer.subarray(0, this.#receivedBytes))
    return taken.length
  }

  /** The buffer grows with the bytes that arrive, so announcing a long frame costs the receiver nothing. */
  #append(bytes: Uint8Array): void {
    const neededBytes = this.#receivedBytes + bytes.length
    if (neededBytes > this.#buffer.length) {
      const frameBytes = this.#frameBytes ?? neededBytes
      const grown = new Uint8Array(neededBytes > MAX_GROWING_BYTES ? frameBytes : Math.min(2 * neededBytes, frameBytes))
      grown.set(this.#buffer)
      this.#buffer = grown
    }
    this.#buffer.set(bytes, this.#receivedBytes)
    this.#receivedBytes = neededBytes
  }

  #finishFrame(): Uint8Array {
    const frame = this.#buffer
    this.#buffer = EMPTY
    this.#receivedBytes = 0
    this.#frameBytes = undefined
    return frame
  }
}
