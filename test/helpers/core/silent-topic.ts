import type { Topic } from '../../../src/core/gossip/topics.ts'

/** A topic without peers. */
export const silentTopic: Topic = {
  start: () => undefined,
  stop: () => undefined,
  publish: () => Promise.resolve(0),
  countPeers: () => 0,
  countMeshPeers: () => 0,
  reachesAllPeers: () => false,
  onPeer: () => () => undefined,
}
