import type { ValidationResult } from './validation-result.ts'

/** The topics of a network by their metric labels. The number is the protocol's version. */
export function getTopicNames(network: string): Readonly<Record<'prices' | 'status' | 'refusals', string>> {
  const prices = `/gossip-price/1/${network}`
  return { prices, status: `${prices}/status`, refusals: `${prices}/refusals` }
}

/** Validates what a peer sent; `from` is its peer id, and need not be who made the message. */
export type ValidateMessage = (data: Uint8Array, from: string) => Promise<ValidationResult>

/** A gossipsub topic, by which bytes reach every node of the network. */
export interface Topic {
  /** Subscribes; messages are forwarded as `validate` decides. */
  start(validate: ValidateMessage): void
  /** Ignores all messages from now on. Peers learn of it when their connections close. */
  stop(): void
  /**
   * Sends a message to every peer of the topic. The same bytes again are not sent.
   *
   * @returns to how many peers it went
   */
  publish(data: Uint8Array): Promise<number>
  /** Peers that are subscribed and receive this node's messages. */
  countPeers(): number
  /** Those of them that messages are forwarded to as they come. */
  countMeshPeers(): number
  /** Whether all of this node's peers are known to receive the messages that the peer `author` publishes. */
  reachesAllPeers(author: string): boolean
  /** Calls `listener` whenever a peer subscribes, until the returned function is called. */
  onPeer(listener: () => void): () => void
}
