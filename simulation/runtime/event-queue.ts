/** A task that is due at a virtual time. */
export interface SimulatedEvent {
  /** Always a whole number of microseconds. */
  readonly atUs: number
  /** Breaks ties between events that are due at the same time. */
  readonly order: number
  /** Becomes undefined when the event is canceled or has run. */
  task: (() => void) | undefined
}

/** In smaller heaps, canceled events don't cost enough to justify a compaction. */
const MIN_COMPACTION_SIZE = 1_024

/**
 * The scheduler's priority queue: a binary min-heap of events, ordered by time.
 *
 * Canceling an event only marks it. Marked events are skipped when they reach the top, or removed all at once when they
 * make up more than half of the heap.
 */
export class EventQueue {
  #heap: SimulatedEvent[] = []
  #canceledCount = 0

  push(event: SimulatedEvent): void {
    const heap = this.#heap
    let index = heap.length
    heap.push(event)
    while (index > 0) {
      const parentIndex = (index - 1) >> 1
      const parent = heap[parentIndex]
      if (parent === undefined || isBefore(parent, event)) break
      heap[index] = parent
      index = parentIndex
    }
    heap[index] = event
  }

  cancel(event: SimulatedEvent): void {
    if (event.task === undefined) return
    event.task = undefined
    this.#canceledCount += 1

    const { length } = this.#heap
    if (length >= MIN_COMPACTION_SIZE && this.#canceledCount * 2 > length) this.#compact()
  }

  /** Removes and returns the earliest event, if it is due at or before `untilUs`. */
  popDue(untilUs: number): SimulatedEvent | undefined {
    for (;;) {
      const first = this.#heap[0]
      if (first === undefined) return undefined
      const isCanceled = first.task === undefined
      if (!isCanceled && first.atUs > untilUs) return undefined

      this.#removeFirst()
      if (!isCanceled) return first
      this.#canceledCount -= 1
    }
  }

  #removeFirst(): void {
    const last = this.#heap.pop()
    if (last !== undefined && this.#heap.length > 0) this.#siftDown(last, 0)
  }

  #siftDown(event: SimulatedEvent, startIndex: number): void {
    const heap = this.#heap
    let index = startIndex
    for (;;) {
      let childIndex = 2 * index + 1
      let child = heap[childIndex]
      if (child === undefined) break

      const rightChild = heap[childIndex + 1]
      if (rightChild !== undefined && isBefore(rightChild, child)) {
        child = rightChild
        childIndex += 1
      }
      if (isBefore(event, child)) break
      heap[index] = child
      index = childIndex
    }
    heap[index] = event
  }

  /** Removes all canceled events, and rebuilds the heap. */
  #compact(): void {
    this.#heap = this.#heap.filter(({ task }) => task !== undefined)
    this.#canceledCount = 0

    const lastParentIndex = (this.#heap.length >> 1) - 1
    for (let index = lastParentIndex; index >= 0; index--) {
      const event = this.#heap[index]
      if (event !== undefined) this.#siftDown(event, index)
    }
  }
}

function isBefore(a: SimulatedEvent, b: SimulatedEvent): boolean {
  return a.atUs < b.atUs || (a.atUs === b.atUs && a.order < b.order)
}
