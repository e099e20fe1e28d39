// The parameters of gossipsub's peer score. For their meaning, see the specification of gossipsub v1.1:
// https://github.com/libp2p/specs/blob/master/pubsub/gossipsub/gossipsub-v1.1.md#peer-scoring

import {
  type PeerScoreParams,
  type PeerScoreThresholds,
  type TopicScoreParams,
  defaultTopicScoreParams,
} from '@chainsafe/libp2p-gossipsub/score'

const DECAY_INTERVAL_SECONDS = 10
/** A counter that decays below this value is reset to 0. */
const DECAY_TO_ZERO = 0.1
/** A peer with n rejected messages on a topic loses this many points times n². */
const REJECTION_PENALTY = 5
/**
 * The highest score that a peer can earn. It equals the smallest possible penalty, which is the penalty for one rejected message that
 * has almost decayed. So good behavior never offsets a penalty. A positive score only decides which peers stay when the mesh is too large.
 */
const MAX_SCORE = REJECTION_PENALTY * DECAY_TO_ZERO ** 2
/** A peer earns the highest score by being the first to deliver this many messages on each topic. */
const FIRST_DELIVERIES_FOR_MAX_SCORE = 5
/** Prices, statuses and refusals. */
const TOPIC_COUNT = 3
/** A peer may break this many IWANT promises or send this many premature GRAFTs without a penalty, because busy or restarted nodes do so. */
const TOLERATED_MISBEHAVIOR = 9

/**
 * One rejected message makes a peer's score negative, which removes it from the mesh. After two, this node stops exchanging gossip
 * with it. After four, it stops publishing to it, and after five, it ignores everything that the peer sends. Protected peers
 * never reach these thresholds, because `PeerScores` adds more to their score than the penalties can take away.
 */
export const SCORE_THRESHOLDS: PeerScoreThresholds = {
  gossipThreshold: -10,
  publishThreshold: -50,
  graylistThreshold: -80,
  // This is the score required for peer exchange (PX) in PRUNE messages. No peer can reach it, because peers are found through the DHT.
  acceptPXThreshold: Number.POSITIVE_INFINITY,
  opportunisticGraftThreshold: MAX_SCORE / 4,
}

const TOPIC_SCORE_PARAMS: TopicScoreParams = {
  ...defaultTopicScoreParams,
  topicWeight: 1,
  timeInMeshWeight: 0,
  invalidMessageDeliveriesWeight: -REJECTION_PENALTY,
  // The count of rejected messages falls by 1% per second, so a single one is forgotten after 230 seconds.
  invalidMessageDeliveriesDecay: 0.99 ** DECAY_INTERVAL_SECONDS,
  firstMessageDeliveriesWeight: MAX_SCORE / FIRST_DELIVERIES_FOR_MAX_SCORE / TOPIC_COUNT,
  firstMessageDeliveriesCap: FIRST_DELIVERIES_FOR_MAX_SCORE,
  firstMessageDeliveriesDecay: decayToTenthIn(600),
  // A round has few messages, so even a well-behaved peer may never be the first to deliver one.
  meshMessageDeliveriesWeight: 0,
  meshFailurePenaltyWeight: 0,
}

/** @param getScore - returns what this node adds to a peer's score */
export function createPeerScoreParams(
  topics: readonly string[],
  getScore: (peerId: string) => number,
): PeerScoreParams {
  return {
    topics: Object.fromEntries(topics.map((topic) => [topic, TOPIC_SCORE_PARAMS])),
    topicScoreCap: MAX_SCORE,
    appSpecificScore: getScore,
    appSpecificWeight: 1,
    // With the default weight, more than ten peers behind one IP address would all get a negative score and receive nothing.
    IPColocationFactorWeight: 0,
    IPColocationFactorThreshold: 1,
    IPColocationFactorWhitelist: new Set(),
    // The penalty grows quadratically, and reaches the graylist threshold at twice the tolerated count.
    behaviourPenaltyWeight: SCORE_THRESHOLDS.graylistThreshold / TOLERATED_MISBEHAVIOR ** 2,
    behaviourPenaltyThreshold: TOLERATED_MISBEHAVIOR,
    behaviourPenaltyDecay: decayToTenthIn(60),
    decayInterval: 1_000 * DECAY_INTERVAL_SECONDS,
    decayToZero: DECAY_TO_ZERO,
    // Scores don't decay while a peer is disconnected. They are kept for as long as the worst score would have taken to decay.
    retainScore: 720_000,
  }
}

/** Returns the decay factor per interval that reduces a counter to a tenth in the given time. */
function decayToTenthIn(seconds: number): number {
  return 0.1 ** (DECAY_INTERVAL_SECONDS / seconds)
}
