interface Deadline<Key> {
  readonly atMs: number
  readonly key: Key
}

/**
 * A priority queue with at most one deadline per key, earliest first.
 *
 * It is a binary min-heap with lazy deletion: a deadline that was canceled or replaced stays in the heap as a stale entry,
 * and is dropped when it reaches the top.
 */
export class DeadlineQueue<Key> {
  readonly #heap: Deadline<Key>[] = []
  /** The current deadline of each key. Heap entries that don't match it are stale. */
  readonly #deadlineByKey = new Map<Key, number>()

  /**
   * Sets the deadline of `key`, unless it already has an earlier one. A caller that is woken too early as a result must
   * schedule the key again.
   */
  schedule(key: Key, atMs: number): void {
    const currentMs = this.#deadlineByKey.get(key)
    if (currentMs !== undefined && currentMs <= atMs) return
    this.#deadlineByKey.set(key, atMs)
    this.#siftUp({ atMs, key })
  }

  cancel(key: Key): void {
    this.#deadlineByKey.delete(key)
    this.#dropStaleEntries()
  }

  getNextDeadlineMs(): number | undefined {
    return this.#heap[0]?.atMs
  }

  /** Removes and returns the key with the earliest deadline, if that deadline is at or before `nowMs`. */
  popDue(nowMs: number): Key | undefined {
    const first = this.#heap[0]
    if (first === undefined || first.atMs > nowMs) return undefined
    this.#deadlineByKey.delete(first.key)
    this.#dropStaleEntries()
    return first.key
  }

  #dropStaleEntries(): void {
    for (let first = this.#heap[0]; first !== undefined; first = this.#heap[0]) {
      const isCurrent = this.#deadlineByKey.get(first.key) === first.atMs
      if (isCurrent) return
      const last = this.#heap.pop()
      if (last !== undefined && this.#heap.length > 0) this.#siftDown(last)
    }
  }

  /** Appends an entry to the heap and moves it up to its position. */
  #siftUp(entry: Deadline<Key>): void {
    const heap = this.#heap
    let index = heap.length
    while (index > 0) {
      const parentIndex = (index - 1) >> 1
      const parent = heap[parentIndex]
      if (parent === undefined || parent.atMs <= entry.atMs) break
      heap[index] = parent
      index = parentIndex
    }
    heap[index] = entry
  }

  /** Replaces the top of the heap with an entry and moves it down to its position. */
  #siftDown(entry: Deadline<Key>): void {
    const heap = this.#heap
    let index = 0
    for (;;) {
      const leftIndex = 2 * index + 1
      const left = heap[leftIndex]
      const right = heap[leftIndex + 1]
      const isRightEarlier = left !== undefined && right !== undefined && right.atMs < left.atMs
      const childIndex = isRightEarlier ? leftIndex + 1 : leftIndex
      const child = heap[childIndex]
      if (child === undefined || child.atMs >= entry.atMs) break
      heap[index] = child
      index = childIndex
    }
    heap[index] = entry
  }
}
