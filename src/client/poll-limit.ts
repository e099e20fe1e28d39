const POLL_SPACING_MS = 250
/** A round's price often needs a poll for each node's event, so this many polls can follow each other without a delay. */
const BURST_POLLS = 8

/** Limits how often `watchPrices` polls. Each poll goes to all nodes, so one node's events could otherwise flood the others. */
export class PollLimit {
  /** When the previous poll would have started if all polls were evenly spaced. */
  #previousSlotMs = -Infinity

  /** Counts a poll, and returns how long it has to wait. */
  takeDelayMs(nowMs: number): number {
    const earliestMs = nowMs - BURST_POLLS * POLL_SPACING_MS
    // The previous slot is only in the future if the clock was set back.
    const previousMs = Math.min(this.#previousSlotMs, nowMs)
    this.#previousSlotMs = Math.max(previousMs, earliestMs) + POLL_SPACING_MS
    return Math.max(0, this.#previousSlotMs - nowMs)
  }
}
