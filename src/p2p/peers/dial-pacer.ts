/** The number of dials and peer searches that may run at the same time, unless the node is short of CPU time (*busy*). */
const CONCURRENCY = 2
/** An operation frees its slot after this time, even if it hasn't ended. Its peer is probably unreachable, and waiting uses no CPU. */
const STALLED_AFTER_MS = 1_000
/** A busy node runs one operation at a time, and pauses for this long after each. */
const BUSY_PAUSE_MS = 1_000

/**
 * Limits how fast a node opens connections and searches for peers. Handshakes are expensive, and if too many run at the
 * same time they all time out and have to be repeated, which keeps an overloaded machine overloaded.
 */
export class DialPacer {
  readonly #inProgress = new Set<{ readonly startedAtMs: number }>()
  #lastEndedAtMs = Number.NEGATIVE_INFINITY

  /** Returns how many operations may start now. */
  countFreeSlots(nowMs: number, { isBusy }: { readonly isBusy: boolean }): number {
    if (isBusy) {
      const isPauseOver = this.#inProgress.size === 0 && nowMs - this.#lastEndedAtMs >= BUSY_PAUSE_MS
      return isPauseOver ? 1 : 0
    }
    const active = [...this.#inProgress].filter(({ startedAtMs }) => nowMs - startedAtMs < STALLED_AFTER_MS)
    return Math.max(0, CONCURRENCY - active.length)
  }

  /** Records the start of an operation. The returned function must be called when it ends. */
  begin(startedAtMs: number): (endedAtMs: number) => void {
    const operation = { startedAtMs }
    this.#inProgress.add(operation)
    return (endedAtMs) => {
      this.#inProgress.delete(operation)
      this.#lastEndedAtMs = endedAtMs
    }
  }
}
