import { memoize } from '../../lib/memoize.ts'
import type { BucketOptions } from '../../lib/token-bucket.ts'
import type { NetworkSettings } from '../../protocol/network.ts'
import { getMaxSignerCount } from '../../protocol/signer-set.ts'
import { STATUS_INTERVAL_MS } from '../../protocol/status.ts'
import { MAX_OPEN_NETWORK_SIGNERS, RESEND_AFTER_MS } from '../consensus/statement-state.ts'

/** The rate limits for a single peer. They are high enough for one peer to forward all of the network's traffic. */
export interface TrafficLimits {
  readonly messages: BucketOptions
  /** Signatures that this node verifies but can't use, such as a signer's second signature on a statement. */
  readonly wastedSignatures: BucketOptions
}

/** A message costs one token of the rate limit per this many bytes, rounded up. */
export const BYTES_PER_TOKEN = 8_192

/** These are added to the computed limits, so that even a small network tolerates nodes that restart several times. */
const BASE_MESSAGE_ALLOWANCE: BucketOptions = { capacity: 128, refillPerSecond: 4 }
const BASE_WASTE_ALLOWANCE: BucketOptions = { capacity: 32, refillPerSecond: 0.1 }

/** Derives the limits from the maximum traffic of all correct nodes in a round, because one peer may forward all of it. */
export const getTrafficLimits = memoize((settings: NetworkSettings): TrafficLimits => {
  const { signers, pairs, minimumSigners, maximumSigners, intervalMs } = settings
  const roundSeconds = intervalMs / 1_000
  const signerCount = signers.open ? MAX_OPEN_NETWORK_SIGNERS : getMaxSignerCount(signers)
  const statements = signerCount * pairs.length

  // Signers may respond before they learn that a statement is full, so allow for twice as many as it has room for.
  const responsesPerStatement = Math.min(signerCount, 2 * maximumSigners)
  // A statement that stays just short of a quorum is resent by each of its signers.
  const resendsPerStatement = RESEND_AFTER_MS.length * (minimumSigners - 1)
  const priceMessages = statements * (responsesPerStatement + resendsPerStatement)

  // Each signer, and the peer itself, sends one status at startup and then at most two per status interval.
  const statusMessages = (signerCount + 1) * (1 + intervalMs / (STATUS_INTERVAL_MS / 2))

  // In the worst case, every responder except the proposer refuses, and sends its refusal twice.
  const refusalMessages = 2 * statements * (responsesPerStatement - 1)

  // A correct peer forwards only signatures that were useful to it. But a dishonest signer can send each node a different
  // signature, so the forwarded one may be useless here. We assume that fewer signers than a quorum are dishonest.
  const dishonestSigners = signers.open ? signerCount : Math.min(signerCount, minimumSigners - 1)
  // Each dishonest signer can also propose a second statement for each pair.
  const statementsWithEquivocations = statements + dishonestSigners * pairs.length
  // For every statement, each dishonest signer can sign both the statement and a refusal.
  const wastedSignatures = 2 * dishonestSigners * statementsWithEquivocations

  const messages = priceMessages + statusMessages + refusalMessages
  return {
    messages: createTwoRoundBucket(messages, roundSeconds, BASE_MESSAGE_ALLOWANCE),
    wastedSignatures: createTwoRoundBucket(wastedSignatures, roundSeconds, BASE_WASTE_ALLOWANCE),
  }
})

/** Returns what a message of this size costs against a rate limit. */
export function countTokens(bytes: number): number {
  return Math.max(1, Math.ceil(bytes / BYTES_PER_TOKEN))
}

/** A round's traffic comes in one burst at its start, and the bursts of two rounds can coincide if one of them is late. */
function createTwoRoundBucket(amountPerRound: number, roundSeconds: number, base: BucketOptions): BucketOptions {
  return {
    capacity: 2 * amountPerRound + base.capacity,
    refillPerSecond: (2 * amountPerRound) / roundSeconds + base.refillPerSecond,
  }
}
