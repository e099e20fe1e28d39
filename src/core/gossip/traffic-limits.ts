import { MAX_OPEN_NETWORK_SIGNERS, REPEAT_AFTER_MS } from '../consensus/statement-state.ts'
import { memoize } from '../../lib/memoize.ts'
import type { BucketOptions } from '../../lib/token-bucket.ts'
import type { NetworkConstants } from '../../protocol/network.ts'
import { getMaxSignerCount } from '../../protocol/signer-set.ts'
import { STATUS_INTERVAL_MS } from '../../protocol/status.ts'

/** Limits for one peer that forwards everything that the signers of a network send. */
export interface TrafficLimits {
  readonly messages: BucketOptions
  /** Signatures that are verified and do not count. */
  readonly wastedSignatures: BucketOptions
}

/** Added to the limits, so that small networks allow for nodes that restart several times. */
const MESSAGES_FLOOR: BucketOptions = { capacity: 128, refillPerSecond: 4 }
const WASTED_FLOOR: BucketOptions = { capacity: 32, refillPerSecond: 0.1 }

/**
 * The limits follow from the most that correct nodes send in a round, since all of it may come through one peer. A round
 * comes in one burst as it begins, and two may come at once when one is late.
 */
export const getTrafficLimits = memoize((constants: NetworkConstants): TrafficLimits => {
  const { signers, pairs, minimumSigners, maximumSigners, intervalMs } = constants
  const roundSeconds = intervalMs / 1_000
  const signerCount = signers.open ? MAX_OPEN_NETWORK_SIGNERS : getMaxSignerCount(signers)
  const statements = signerCount * pairs.length
  // Twice as many signers as a set takes answer a statement before they know that it is full.
  const answers = Math.min(signerCount, 2 * maximumSigners)
  // Below quorum, each of its signers repeats a statement.
  const prices = statements * (answers + REPEAT_AFTER_MS.length * (minimumSigners - 1))
  // One of each signer and of the peer itself in half an interval at most, and one when it starts.
  const statuses = (signerCount + 1) * (1 + intervalMs / (STATUS_INTERVAL_MS / 2))
  // At worst nobody co-signs, and every refusal is repeated once.
  const refusals = 2 * statements * (answers - 1)

  // Correct peers forward only what counts with them. Dishonest signers, fewer than a quorum, can send different
  // signatures and refusals to different nodes, over each statement: two of each of their own slots.
  const dishonest = signers.open ? signerCount : Math.min(signerCount, minimumSigners - 1)
  const wasted = 2 * dishonest * (signerCount + dishonest) * pairs.length
  return {
    messages: createTwoRoundBucket(prices + statuses + refusals, roundSeconds, MESSAGES_FLOOR),
    wastedSignatures: createTwoRoundBucket(wasted, roundSeconds, WASTED_FLOOR),
  }
})

function createTwoRoundBucket(amount: number, roundSeconds: number, floor: BucketOptions): BucketOptions {
  return {
    capacity: 2 * amount + floor.capacity,
    refillPerSecond: (2 * amount) / roundSeconds + floor.refillPerSecond,
  }
}
