import { Duplex } from 'node:stream'

/** A slice holds at most 341 WebSocket frames from a client. */
export const SLICE_BYTES: number = 2 * 1024

type Callback = (error?: Error | null) => void

/**
 * Wraps a socket, and passes on what it receives in small slices. Microtasks run between them, so a reader can pause or destroy the
 * wrapper before it has taken more than a few slices.
 *
 * `ws` parses all that it is given without a break, and also whatever a socket still holds when it closes. One read from a socket can
 * contain 10,000 frames, so a hundred sockets could stop a node for seconds before any of them is paused or aborted.
 */
export class SlicedSocket extends Duplex {
  readonly #socket: Duplex
  #isSliceRequested = false

  /** @param head - what has already been read from the socket, and must be passed on first */
  constructor(socket: Duplex, head: Uint8Array) {
    super({ readableHighWaterMark: SLICE_BYTES })
    this.#socket = socket
    if (head.length > 0) socket.unshift(head)
    socket.on('readable', () => this.#pushSlice())
    socket.on('end', () => this.push(null))
    socket.on('error', (error) => this.destroy(error))
    socket.on('close', () => this.destroy())
  }

  override _read(): void {
    this.#isSliceRequested = true
    queueMicrotask(() => this.#pushSlice())
  }

  /** `ws` writes the header and the payload of a frame separately, but they should share a packet. */
  override _writev(writes: { readonly chunk: Buffer }[], callback: Callback): void {
    const hasRoom = this.#socket.write(Buffer.concat(writes.map(({ chunk }) => chunk)))
    // Waiting for each write would hold back the later ones of this tick, and they would be lost if the node stops.
    if (hasRoom) callback()
    else this.#socket.once('drain', callback)
  }

  /** Destroys the socket once everything is sent. Otherwise, `ws` would keep reading until the peer closes its side. */
  override _final(callback: Callback): void {
    this.#socket.end(() => {
      callback()
      this.destroy()
    })
  }

  override _destroy(error: Error | null, callback: Callback): void {
    this.#socket.destroy()
    callback(error)
  }

  #pushSlice(): void {
    if (!this.#isSliceRequested || this.destroyed) return
    // If nothing is waiting, this reads 0 bytes, which makes the socket read more, or emit `end`.
    const slice = this.#socket.read(Math.min(SLICE_BYTES, this.#socket.readableLength)) as Buffer | null
    if (slice === null) return
    this.#isSliceRequested = false
    this.push(slice)
  }
}
