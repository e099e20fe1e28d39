import { getOrInsert } from '../../src/lib/memoize.ts'

// As in src/p2p/gossip/gossipsub-scores.ts, n rejected messages on a topic cost 5n² points. The count falls by 1% per second, and
// becomes 0 once it is below 0.1.
const REJECTION_PENALTY = 5
const DECAY_PER_SECOND = 0.99
const DECAY_TO_ZERO = 0.1

interface RejectionCount {
  readonly count: number
  readonly updatedAtUs: number
}

/** Gossipsub's own penalty for rejected messages, which it applies in addition to the node's score for a peer. */
export class RejectionScores {
  readonly #countsByPeerAndTopic = new Map<string, Map<string, RejectionCount>>()

  recordRejection(peerId: string, topic: string, nowUs: number): void {
    const countsByTopic = getOrInsert(this.#countsByPeerAndTopic, peerId, () => new Map())
    const previous = countsByTopic.get(topic)
    const count = 1 + (previous === undefined ? 0 : getDecayedCount(previous, nowUs))
    countsByTopic.set(topic, { count, updatedAtUs: nowUs })
  }

  /** Returns 0 or less. */
  getScore(peerId: string, nowUs: number): number {
    let score = 0
    for (const rejections of this.#countsByPeerAndTopic.get(peerId)?.values() ?? []) {
      score -= REJECTION_PENALTY * getDecayedCount(rejections, nowUs) ** 2
    }
    return score
  }
}

function getDecayedCount({ count, updatedAtUs }: RejectionCount, nowUs: number): number {
  const decayed = count * DECAY_PER_SECOND ** ((nowUs - updatedAtUs) / 1_000_000)
  return decayed < DECAY_TO_ZERO ? 0 : decayed
}
