/** After a node's event has made a poll read old rounds, its next such event is delayed by this much per round read. */
const PAUSE_PER_ROUND_MS = 100

/**
 * The old rounds that the nodes' events have announced. A poll reads everything from such a round on, and events are not signed.
 * Each node's events are therefore delayed, so that it can't make `watchPrices` read the whole history over and over.
 */
export class OldRoundEvents {
  readonly #oldestRoundByNode = new Map<string, number>()
  readonly #pausedUntilMsByNode = new Map<string, number>()

  add(node: string, round: number): void {
    this.#oldestRoundByNode.set(node, Math.min(round, this.#oldestRoundByNode.get(node) ?? Infinity))
  }

  /** Returns the oldest round that the next poll has to read, or Infinity. */
  takeDueRound(newestRound: number): number {
    let oldestRound = Infinity
    for (const [node, round] of this.#oldestRoundByNode) {
      if (Date.now() < (this.#pausedUntilMsByNode.get(node) ?? 0)) continue
      this.#oldestRoundByNode.delete(node)
      this.#pausedUntilMsByNode.set(node, Date.now() + (newestRound - round) * PAUSE_PER_ROUND_MS)
      oldestRound = Math.min(oldestRound, round)
    }
    return oldestRound
  }
}
