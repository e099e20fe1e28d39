import { hash } from 'node:crypto'
import { type GossipSub, type GossipsubOpts, StrictNoSign, gossipsub } from '@chainsafe/libp2p-gossipsub'
import {
  type PeerScoreParams,
  type PeerScoreThresholds,
  type TopicScoreParams,
  defaultTopicScoreParams,
} from '@chainsafe/libp2p-gossipsub/score'
import type { PeerId } from '@libp2p/interface'
import { RecentMap } from '../lib/recent-map.ts'

/** What a peer may send at once, bytes: room for all that one IWANT asks for. */
const RPC_BYTES_LIMIT = 4 * 1024 * 1024
const SUBSCRIPTIONS_LIMIT = 64
/** The pause between updates of the mesh, milliseconds. With the default, 1 s, they take a tenth of an idle node's CPU time. */
const HEARTBEAT_MS = 2_000
/** Messages remembered that were dropped without validation. */
const DROPPED_LIMIT = 16_384

/** Scores decay this often, seconds. */
const DECAY_SECONDS = 10
/** One rejected message costs 5 points, n of a topic 5 × n². Of n, 1 % is forgotten each second: 230 s for one message. */
const INVALID = { invalidMessageDeliveriesWeight: -5, invalidMessageDeliveriesDecay: 0.99 ** DECAY_SECONDS } as const
/** What a count decays to before it is 0. */
const DECAY_TO_ZERO = 0.1
/**
 * The most that a peer can earn is what its last rejected message costs when it is forgotten. So good behaviour makes up
 * for nothing; it decides which peers stay in a mesh that is too large.
 */
const MOST_EARNED = 5 * DECAY_TO_ZERO ** 2
/** First deliveries in each of three topics that earn all of that; after ten minutes a tenth of them counts. */
const DELIVERIES = 5
/** Broken promises and grafts too soon after a prune: a busy or restarted node causes some. */
const BEHAVIOUR_FREE = 9

/**
 * One rejected message takes a peer out of the mesh (below 0), the second ends gossip with it, at the fourth it is not
 * sent our own messages, at the fifth nothing that it sends is read.
 */
export const SCORE_THRESHOLDS: PeerScoreThresholds = {
  gossipThreshold: -10,
  publishThreshold: -50,
  graylistThreshold: -80,
  // Above all that can be earned: PRUNE messages bring no addresses. The DHT has them.
  acceptPXThreshold: 1,
  opportunisticGraftThreshold: MOST_EARNED / 4,
}

const TOPIC_SCORE: TopicScoreParams = {
  ...defaultTopicScoreParams,
  ...INVALID,
  topicWeight: 1,
  timeInMeshWeight: 0,
  firstMessageDeliveriesWeight: MOST_EARNED / DELIVERIES / 3,
  firstMessageDeliveriesCap: DELIVERIES,
  firstMessageDeliveriesDecay: 0.1 ** (DECAY_SECONDS / 600),
  // A round has few messages, so a correct peer may deliver none of them first.
  meshMessageDeliveriesWeight: 0,
  meshFailurePenaltyWeight: 0,
}

/** @param getScore - what this node adds to the score of a peer, 0 or less */
export function createPeerScoreParams(
  topics: readonly string[],
  getScore: (peerId: string) => number,
): PeerScoreParams {
  return {
    topics: Object.fromEntries(topics.map((topic) => [topic, TOPIC_SCORE])),
    topicScoreCap: MOST_EARNED,
    appSpecificScore: getScore,
    appSpecificWeight: 1,
    // Otherwise more than ten peers behind one address, as in a local network, score below 0 and receive nothing.
    IPColocationFactorWeight: 0,
    IPColocationFactorThreshold: 1,
    IPColocationFactorWhitelist: new Set(),
    behaviourPenaltyWeight: SCORE_THRESHOLDS.graylistThreshold / BEHAVIOUR_FREE ** 2,
    behaviourPenaltyThreshold: BEHAVIOUR_FREE,
    behaviourPenaltyDecay: 0.1 ** (DECAY_SECONDS / 60),
    decayInterval: 1_000 * DECAY_SECONDS,
    decayToZero: DECAY_TO_ZERO,
    // Scores do not decay while a peer is away. This is how long the worst one takes to be forgotten.
    retainScore: 720_000,
  }
}

export interface GossipsubOptions {
  /** The only topics for which subscriptions and messages are accepted. */
  readonly topics: readonly string[]
  /** What this node adds to the score of a peer, 0 or less. */
  readonly getScore: (peerId: string) => number
  readonly metrics?: NonNullable<GossipsubOpts['metricsRegister']> | undefined
}

export interface Gossipsub extends GossipSub {
  /** In gossipsub's class, and not in the interface that it exports. */
  getMeshPeers(topic: string): readonly string[]
  /** The streams on which gossipsub sends, by peer. A stream that is still being negotiated is not among them. */
  readonly streamsOutbound: ReadonlyMap<string, unknown>
  /**
   * Has a message validated again when another peer sends it.
   *
   * Gossipsub ignores messages that it has seen, and marks them as seen before they are validated. So a peer could send a
   * message first, in the middle of a flood that is dropped, and keep it from this node for two minutes.
   */
  forget(data: Uint8Array): void
  /** Has a message that is being validated not forwarded to these peers. */
  skipWhenForwarding(data: Uint8Array, peerIds: readonly string[]): void
}

/** Hidden by gossipsub's types. */
interface Hidden {
  readonly streamsInbound: ReadonlyMap<string, { readonly source: AsyncIterable<unknown> }>
  pipePeerReadStream(peerId: PeerId, source: AsyncIterable<unknown>): Promise<void>
  forwardMessage(
    id: string,
    message: { readonly data: Uint8Array },
    source?: string,
    skipped?: ReadonlySet<string>,
  ): void
}

/**
 * Gossipsub as this network uses it: messages carry signatures of their own, the same bytes are one message whoever sends
 * them, and own messages go to every peer of the topic.
 */
export function createGossipsub({
  topics,
  getScore,
  metrics,
}: GossipsubOptions): (components: Parameters<ReturnType<typeof gossipsub>>[0]) => Gossipsub {
  /** How often a message was dropped. Gossipsub's caches know it by another name each time. */
  const dropped = new RecentMap<string, number>({ limit: DROPPED_LIMIT })
  const nameOf = (id: Uint8Array): string => {
    const name = Buffer.from(id).toString('base64')
    return `${name}${dropped.get(name) ?? ''}`
  }
  const create = gossipsub({
    globalSignaturePolicy: StrictNoSign,
    msgIdFn: ({ data }) => messageId(data),
    msgIdToStrFn: nameOf,
    allowedTopics: [...topics],
    allowPublishToZeroTopicPeers: true,
    ignoreDuplicatePublishError: true,
    floodPublish: true,
    emitSelf: false,
    fallbackToFloodsub: false,
    heartbeatInterval: HEARTBEAT_MS,
    // IHAVE goes to this many peers in each heartbeat. With the defaults (6 and 25%) it would be half of all packets,
    // although nearly every peer has received the messages from their authors.
    Dlazy: 2,
    gossipFactor: 0.05,
    // Never: IDONTWANT is sent before a message is validated, and would keep back the copies of honest peers.
    idontwantMinDataSize: Number.POSITIVE_INFINITY,
    maxInboundDataLength: RPC_BYTES_LIMIT,
    decodeRpcLimits: {
      maxSubscriptions: SUBSCRIPTIONS_LIMIT,
      maxMessages: 5_000,
      maxIhaveMessageIDs: 5_000,
      maxIwantMessageIDs: 5_000,
      maxControlMessages: 5_000,
      maxIdontwantMessageIDs: 512,
      maxPeerInfos: 16,
    },
    scoreParams: createPeerScoreParams(topics, getScore),
    scoreThresholds: SCORE_THRESHOLDS,
    ...(metrics && {
      metricsRegister: metrics,
      metricsTopicStrToLabel: new Map(topics.map((topic) => [topic, topic])),
    }),
  })
  return (components) => {
    const pubsub = create(components) as unknown as Gossipsub & Hidden
    const forwardMessage = pubsub.forwardMessage.bind(pubsub)
    const pipePeerReadStream = pubsub.pipePeerReadStream.bind(pubsub)
    const skippedOf = new WeakMap<Uint8Array, readonly string[]>()
    return Object.assign(pubsub, {
      /** Gossipsub drops a peer when one of its streams breaks, also when the peer has already replaced it. */
      pipePeerReadStream(peerId: PeerId, source: AsyncIterable<unknown>): Promise<void> {
        const isReplaced = (): boolean => pubsub.streamsInbound.get(String(peerId))?.source !== source
        return pipePeerReadStream(peerId, ignoreErrors(source, isReplaced))
      },
      forget(data: Uint8Array): void {
        const name = Buffer.from(messageId(data)).toString('base64')
        dropped.set(name, (dropped.get(name) ?? 0) + 1)
      },
      skipWhenForwarding(data: Uint8Array, peerIds: readonly string[]): void {
        skippedOf.set(data, peerIds)
      },
      forwardMessage(...[id, message, source, skipped = new Set()]: Parameters<Hidden['forwardMessage']>): void {
        forwardMessage(id, message, source, new Set([...skipped, ...(skippedOf.get(message.data) ?? [])]))
      },
    })
  }
}

/** @param when - whether an error ends the items as if there were no more */
async function* ignoreErrors<T>(items: AsyncIterable<T>, when: () => boolean): AsyncGenerator<T> {
  try {
    yield* items
  } catch (error) {
    if (!when()) throw error
  }
}

function messageId(data: Uint8Array): Uint8Array {
  return hash('sha256', data, 'buffer')
}
