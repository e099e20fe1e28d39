/** A stream whose start can be inspected before it is read. Unlike a file, standard input can't be opened again. */
export class PeekableStream implements AsyncDisposable {
  readonly #source: AsyncIterator<Uint8Array>
  readonly #peekedChunks: Uint8Array[] = []

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]()
  }

  /** Yields the stream from its start. The chunks stay in memory until {@link read} is called, so stop early. */
  async *peek(): AsyncGenerator<Uint8Array> {
    yield* this.#peekedChunks
    for await (const chunk of this.#readSource()) {
      this.#peekedChunks.push(chunk)
      yield chunk
    }
  }

  /** Returns at least the first `count` bytes, unless the stream is shorter. */
  async peekBytes(count: number): Promise<Uint8Array> {
    let bytes = Buffer.alloc(0)
    for await (const chunk of this.peek()) {
      bytes = Buffer.concat([bytes, chunk])
      if (bytes.length >= count) break
    }
    return bytes
  }

  /** Yields the stream from its start, for the last time. */
  async *read(): AsyncGenerator<Uint8Array> {
    yield* this.#peekedChunks.splice(0)
    yield* this.#readSource()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#source.return?.()
  }

  /** The iterator has no `return`, so leaving a loop doesn't close the source. */
  #readSource(): AsyncIterable<Uint8Array> {
    return { [Symbol.asyncIterator]: () => ({ next: () => this.#source.next() }) }
  }
}
