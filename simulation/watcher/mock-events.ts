/** The body of one response of `/v1/stream`. It is its own reader, because a real stream wouldn't follow the virtual clock. */
class StreamBody {
  #unread = ''
  #hasEnded = false
  #wakeReader: (() => void) | undefined

  write(text: string): void {
    this.#unread += text
    this.#wakeReader?.()
  }

  end(): void {
    this.#hasEnded = true
    this.#wakeReader?.()
  }

  getReader(): this {
    return this
  }

  async read(): Promise<{ readonly value?: Uint8Array }> {
    if (this.#unread === '' && !this.#hasEnded) {
      await new Promise<void>((resolve) => {
        this.#wakeReader = resolve
      })
    }
    if (this.#unread === '') return {}
    const value = Buffer.from(this.#unread)
    this.#unread = ''
    return { value }
  }

  async cancel(): Promise<void> {
    this.end()
  }
}

/** One node's server-sent events. As on a real node, a client can resume after an event id, unless the node has restarted. */
export class MockEvents {
  readonly #bodies = new Set<StreamBody>()
  #events: string[] = []
  #restarts = 0

  get openStreamCount(): number {
    return this.#bodies.size
  }

  get #lastId(): string {
    return `${this.#restarts}-${this.#events.length}`
  }

  open(lastEventId: string | null, signal: AbortSignal): StreamBody {
    const body = new StreamBody()
    this.#bodies.add(body)
    signal.addEventListener('abort', () => {
      this.#bodies.delete(body)
      body.end()
    })

    const [restarts, seenCount] = lastEventId?.split('-').map(Number) ?? []
    if (lastEventId === null) body.write(`id: ${this.#lastId}\n\n`)
    else if (restarts === this.#restarts) body.write(this.#events.slice(seenCount).join(''))
    else body.write(`id: ${this.#lastId}\nevent: reset\ndata: {}\n\n`)
    return body
  }

  emit(name: 'round' | 'reset', data: object): void {
    const event = `id: ${this.#restarts}-${this.#events.length + 1}\nevent: ${name}\ndata: ${JSON.stringify(data)}\n\n`
    this.#events.push(event)
    for (const body of this.#bodies) body.write(event)
  }

  sendKeepAlive(): void {
    for (const body of this.#bodies) body.write(': keep-alive\n\n')
  }

  /** @param isSilent - whether the connections just go dead, instead of being closed */
  restart(isSilent: boolean): void {
    if (!isSilent) {
      for (const body of this.#bodies) body.end()
    }
    this.#bodies.clear()
    this.#events = []
    this.#restarts += 1
  }
}
