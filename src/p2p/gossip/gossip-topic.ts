import { type SubscriptionChangeData, TopicValidatorResult } from '@chainsafe/libp2p-gossipsub'
import type { Topic } from '../../core/gossip/topics.ts'
import { isFromAuthor, wasDiscarded } from '../../core/gossip/validation-result.ts'
import type { HostComponents } from '../host-types.ts'

const GOSSIPSUB_RESULTS = {
  accept: TopicValidatorResult.Accept,
  ignore: TopicValidatorResult.Ignore,
  reject: TopicValidatorResult.Reject,
} as const

interface TopicComponents extends HostComponents<'counters' | 'logger'> {
  /**
   * Whether a peer is known to receive messages directly from `author`, in which case this node doesn't forward them to that peer.
   * By default, no such peers are known.
   */
  readonly receivesFrom?: ((peerId: string, author: string) => boolean) | undefined
}

/** Implements the core's {@link Topic} interface with a gossipsub topic. */
export function createTopic({ host, logger, counters, receivesFrom }: TopicComponents, name: string): Topic {
  const { pubsub, unknownPeers } = host.services
  const isAuthorOrDirectRecipient = (peerId: string, author: string): boolean =>
    peerId === author || receivesFrom?.(peerId, author) === true

  return {
    start(validate) {
      pubsub.topicValidators.set(name, async (peerId, { data }) => {
        const from = peerId.toString()
        try {
          const result = await pubsub.seenMessages.whileValidating({ topic: name, data }, () =>
            unknownPeers.chargeWhile(from, () => validate(data, from)),
          )
          if (wasDiscarded(result)) pubsub.throttle.recordDiscarded(from, data.length)
          // An author sends its message to all of its peers, so there is no need to forward it to those peers.
          if (isFromAuthor(result)) {
            const alreadyReached = pubsub
              .getMeshPeers(name)
              .filter((meshPeer) => isAuthorOrDirectRecipient(meshPeer, from))
            pubsub.skipWhenForwarding(data, alreadyReached)
          }
          return GOSSIPSUB_RESULTS[result.kind]
        } catch (error) {
          // This is a bug in the validator. If the error reached gossipsub, it would penalize the peer for it.
          counters.add('gp_topic_faults_total')
          logger.bug('ignoring a message because its validation crashed; please report this', { error, from })
          return TopicValidatorResult.Ignore
        }
      })
      pubsub.subscribe(name)
    },

    stop() {
      // Don't unsubscribe. Peers would prune this node and keep it out of their mesh for a minute, even across a restart.
      if (pubsub.getTopics().includes(name)) pubsub.topicValidators.set(name, () => TopicValidatorResult.Ignore)
    },

    async publish(data) {
      const { recipients } = await pubsub.publish(name, data)
      return recipients.length
    },

    // Count only the subscribers that this node can send to.
    countPeers: () => pubsub.getSubscribers(name).filter((peerId) => pubsub.streamsOutbound.has(String(peerId))).length,

    countMeshPeers: () => pubsub.getMeshPeers(name).length,

    reachesAllPeers: (author) =>
      pubsub.getSubscribers(name).every((peerId) => isAuthorOrDirectRecipient(String(peerId), author)),

    onPeer(listener) {
      const onChange = ({ detail: { subscriptions } }: CustomEvent<SubscriptionChangeData>): void => {
        if (subscriptions.some(({ topic, subscribe }) => topic === name && subscribe)) listener()
      }
      pubsub.addEventListener('subscription-change', onChange)
      return () => pubsub.removeEventListener('subscription-change', onChange)
    },
  }
}
