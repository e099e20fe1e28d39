import { type SubscriptionChangeData, TopicValidatorResult } from '@chainsafe/libp2p-gossipsub'
import type { HostComponents } from './host.ts'
import type { Topic } from '../core/gossip/topics.ts'
import { isFromAuthor, wasDroppedUnvalidated } from '../core/gossip/validation-result.ts'

const RESULTS = {
  accept: TopicValidatorResult.Accept,
  ignore: TopicValidatorResult.Ignore,
  reject: TopicValidatorResult.Reject,
} as const

interface TopicComponents extends HostComponents<'counters' | 'logger'> {
  /** Whether a peer is known to receive the messages that `author` publishes. By default none is. */
  readonly receivesFrom?: ((peerId: string, author: string) => boolean) | undefined
}

export function createTopic({ host, logger, counters, receivesFrom }: TopicComponents, name: string): Topic {
  const { pubsub } = host.services
  const hasReceived = (peerId: string, author: string): boolean =>
    peerId === author || receivesFrom?.(peerId, author) === true
  return {
    start(validate) {
      pubsub.topicValidators.set(name, async (peerId, { data }) => {
        const from = peerId.toString()
        try {
          const result = await validate(data, from)
          if (wasDroppedUnvalidated(result)) pubsub.forget(data)
          if (isFromAuthor(result)) {
            const skipped = pubsub.getMeshPeers(name).filter((meshPeer) => hasReceived(meshPeer, from))
            pubsub.skipWhenForwarding(data, skipped)
          }
          return RESULTS[result.kind]
        } catch (error) {
          // Gossipsub would hold it against the peer.
          counters.add('gp_topic_faults_total')
          logger.error('the validation of a message failed; please report this. The message is ignored', {
            error,
            from,
          })
          return TopicValidatorResult.Ignore
        }
      })
      pubsub.subscribe(name)
    },

    stop() {
      // Unsubscribing would prune this node: peers then keep it out of their mesh for a minute, also after a restart.
      if (pubsub.getTopics().includes(name)) pubsub.topicValidators.set(name, () => TopicValidatorResult.Ignore)
    },

    async publish(data) {
      const { recipients } = await pubsub.publish(name, data)
      return recipients.length
    },

    countPeers: () => pubsub.getSubscribers(name).filter((peerId) => pubsub.streamsOutbound.has(String(peerId))).length,

    countMeshPeers: () => pubsub.getMeshPeers(name).length,

    reachesAllPeers: (author) => pubsub.getSubscribers(name).every((peerId) => hasReceived(String(peerId), author)),

    onPeer(listener) {
      const onChange = ({ detail: { subscriptions } }: CustomEvent<SubscriptionChangeData>): void => {
        if (subscriptions.some(({ topic, subscribe }) => topic === name && subscribe)) listener()
      }
      pubsub.addEventListener('subscription-change', onChange)
      return () => pubsub.removeEventListener('subscription-change', onChange)
    },
  }
}
