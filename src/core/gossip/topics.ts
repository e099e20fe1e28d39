import { isValidName } from '../../protocol/statement.ts'
import type { ValidationResult } from './validation-result.ts'

/** Returns a network's gossipsub topic names, keyed by their metric labels. The number in them is the protocol version. */
export function getTopicNames(network: string): Readonly<Record<'prices' | 'status' | 'refusals', string>> {
  const prices = `/gossip-price/1/${network}`
  return { prices, status: `${prices}/status`, refusals: `${prices}/refusals` }
}

/** Returns the network that an untrusted topic name belongs to, if any. */
export function findNetworkOfTopic(topic: string): string | undefined {
  const [, , , network = ''] = topic.split('/')
  return isValidName(network) && Object.values(getTopicNames(network)).includes(topic) ? network : undefined
}

/** Validates a message. `from` is the id of the peer that sent it to this node, which is not necessarily its author. */
export type ValidateMessage = (data: Uint8Array, from: string) => Promise<ValidationResult>

/** A gossipsub topic, which broadcasts messages to every node in the network. */
export interface Topic {
  /** Subscribes to the topic. A message is forwarded to other peers only if `validate` accepts it. */
  start(validate: ValidateMessage): void
  /** Ignores all further messages. Peers aren't notified, and only find out when their connections close. */
  stop(): void
  /**
   * Sends a message to every subscribed peer. A message that is identical to a recent one is not sent again.
   *
   * @returns the number of peers that it was sent to
   */
  publish(data: Uint8Array): Promise<number>
  /** Counts the subscribed peers, which receive the messages that this node publishes. */
  countPeers(): number
  /** Counts the peers in the gossipsub mesh, to which this node also forwards other nodes' messages. */
  countMeshPeers(): number
  /** Whether all of this node's peers are known to receive the messages that the peer `author` publishes. */
  reachesAllPeers(author: string): boolean
  /** Calls `listener` whenever a peer subscribes. Returns a function that removes the listener. */
  onPeer(listener: () => void): () => void
}
