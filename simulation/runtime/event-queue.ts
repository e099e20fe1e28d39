/** A task with its due time. */
export interface SimulatedEvent {
  /** Virtual microseconds; whole. */
  readonly atUs: number
  /** Events of the same time run in this order. */
  readonly order: number
  task: (() => void) | undefined
}

/** Cancelled events are removed from queues of at least this size. */
const SWEEP_FROM = 1_024

/** Events by time, in a binary heap. Cancelled ones are removed when they are the majority. */
export class EventQueue {
  #heap: SimulatedEvent[] = []
  #cancelled = 0

  get size(): number {
    return this.#heap.length - this.#cancelled
  }

  push(event: SimulatedEvent): void {
    const heap = this.#heap
    let at = heap.length
    heap.push(event)
    while (at > 0) {
      const parent = (at - 1) >> 1
      const above = heap[parent]
      if (above === undefined || isBefore(above, event)) break
      heap[at] = above
      at = parent
    }
    heap[at] = event
  }

  cancel(event: SimulatedEvent): void {
    if (event.task === undefined) return
    event.task = undefined
    this.#cancelled += 1
    if (this.#heap.length >= SWEEP_FROM && this.#cancelled * 2 > this.#heap.length) this.#sweep()
  }

  /** Removes and returns the earliest event, if it is due by `untilUs`. */
  popDue(untilUs: number): SimulatedEvent | undefined {
    for (;;) {
      const [first] = this.#heap
      if (first === undefined) return undefined
      if (first.task !== undefined && first.atUs > untilUs) return undefined
      this.#removeFirst()
      if (first.task !== undefined) return first
      this.#cancelled -= 1
    }
  }

  #removeFirst(): void {
    const last = this.#heap.pop()
    if (last !== undefined && this.#heap.length > 0) this.#sink(last, 0)
  }

  #sink(event: SimulatedEvent, from: number): void {
    const heap = this.#heap
    let at = from
    for (;;) {
      const left = 2 * at + 1
      const [a, b] = [heap[left], heap[left + 1]]
      if (a === undefined) break
      const isRight = b !== undefined && isBefore(b, a)
      const below = isRight ? b : a
      if (isBefore(event, below)) break
      heap[at] = below
      at = isRight ? left + 1 : left
    }
    heap[at] = event
  }

  #sweep(): void {
    const live = this.#heap.filter(({ task }) => task !== undefined)
    this.#heap = live
    this.#cancelled = 0
    for (let at = (live.length >> 1) - 1; at >= 0; at--) {
      const event = live[at]
      if (event !== undefined) this.#sink(event, at)
    }
  }
}

function isBefore(a: SimulatedEvent, b: SimulatedEvent): boolean {
  return a.atUs < b.atUs || (a.atUs === b.atUs && a.order < b.order)
}
