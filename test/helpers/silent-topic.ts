import type { Topic } from '../../src/core/gossip/topics.ts'

/** A topic without peers. */
export const silentTopic: Topic = {
  start: () => undefined,
  stop: () => undefined,
  publish: () => Promise.resolve(0),
  peers: () => 0,
  meshPeers: () => 0,
  reachesAllPeers: () => false,
  onPeer: () => () => undefined,
}
