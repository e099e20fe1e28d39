import { nextTick } from 'node:process'
import type { Bytes } from './connection-layer.ts'

/** This many frames per tick are written immediately, so that normal traffic never waits. */
export const UNBATCHED_FRAMES = 16
/** A batch is written when it reaches this length, so that a sender soon notices if the socket is full. */
export const FLUSH_THRESHOLD_BYTES: number = 16 * 1024

/**
 * Joins the small frames of one tick into a few writes, and keeps their order. No frame waits for the event loop.
 *
 * Each write costs an encryption and a system call. One Noise message can hold 5,000 data frames, and yamux responds to each of them
 * with a window update. A relay also forwards each of them.
 */
export class WriteBatcher {
  readonly #write: (data: Bytes) => void
  #batch: Bytes[] = []
  #batchBytes = 0
  #framesInTick = 0

  /** @param write - must not throw */
  constructor(write: (data: Bytes) => void) {
    this.#write = write
  }

  add(frame: Bytes): void {
    // Unlike `queueMicrotask`, this also lets the frames from an `await` loop share a batch.
    if (this.#framesInTick === 0) nextTick(() => this.#endTick())
    this.#framesInTick += 1
    this.#batch.push(frame)
    this.#batchBytes += frame.byteLength
    if (this.#framesInTick <= UNBATCHED_FRAMES || this.#batchBytes >= FLUSH_THRESHOLD_BYTES) this.flush()
  }

  flush(): void {
    const frames = this.#batch
    const [first] = frames
    if (first === undefined) return
    this.#batch = []
    this.#batchBytes = 0
    this.#write(frames.length === 1 ? first : Buffer.concat(frames.map((frame) => frame.subarray())))
  }

  #endTick(): void {
    this.#framesInTick = 0
    this.flush()
  }
}
