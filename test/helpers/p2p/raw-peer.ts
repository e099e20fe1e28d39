import { randomBytes } from 'node:crypto'
import type { TestContext } from 'node:test'
import { StrictNoSign, gossipsub } from '@chainsafe/libp2p-gossipsub'
import { noise } from '@chainsafe/libp2p-noise'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { identify } from '@libp2p/identify'
import type { Connection } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import type { Gossipsub } from '../../../src/p2p/gossip/gossipsub.ts'
import { defer } from '../defer.ts'
import { until } from '../until.ts'

/** A libp2p peer that uses none of this project's code. It sends arbitrary messages and never forwards any. */
export interface RawPeer {
  readonly peerId: string
  /** Every message received on the topics, including duplicates. */
  readonly received: readonly Uint8Array[]
  /** The messages received on one topic. */
  receivedOn(topic: string): readonly Uint8Array[]
  /** Sends bytes to every connected node, even if they were sent before. The default topic is the peer's first. */
  publish(data: Uint8Array, topic?: string): Promise<void>
  /** Subscribes to another topic. */
  subscribe(topic: string): void
  /** Dials the nodes to which it is not connected. */
  reconnect(): Promise<void>
  /** Whether it has subscriptions from, and streams to, all connected nodes. */
  hasJoined(): boolean
  /** The number of nodes to which it is connected. */
  connected(): number
  connections(): readonly Connection[]
  /** Idempotent. */
  leave(): Promise<void>
}

export interface RawPeerOptions {
  /** Topics to which it and the nodes subscribe. */
  readonly topics: readonly [string, ...string[]]
  /** Topics to which only it subscribes. */
  readonly moreTopics?: readonly string[]
  /** The addresses of the nodes. */
  readonly addresses: readonly string[]
  /** Whether the nodes may refuse or close its connections. */
  readonly mayBeRejected?: boolean
  /** Whether it keeps the nodes out of its mesh, although it subscribes to their topics. */
  readonly refusesMesh?: boolean
}

/** Starts a peer that connects to the nodes at `addresses` and does not listen. It is stopped after the test. */
export async function startRawPeer(t: TestContext, options: RawPeerOptions): Promise<RawPeer> {
  const { topics, moreTopics = [], addresses, mayBeRejected = false, refusesMesh = false } = options
  const received: { readonly topic: string; readonly data: Uint8Array }[] = []
  const host = await createLibp2p({
    privateKey: await generateKeyPair('Ed25519'),
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux({ maxOutboundStreams: 10_000 })],
    connectionManager: { reconnectRetries: 0 },
    // It would close connections to slow peers.
    connectionMonitor: { enabled: false },
    services: {
      identify: identify(),
      pubsub: gossipsub({
        globalSignaturePolicy: StrictNoSign,
        // Random ids disable deduplication, so that this peer can repeat messages.
        msgIdFn: () => randomBytes(32),
        // Messages that are never validated are never forwarded.
        asyncValidation: true,
        floodPublish: true,
        fallbackToFloodsub: false,
        allowPublishToZeroTopicPeers: true,
        scoreParams: {
          IPColocationFactorWeight: 0,
          // Gossipsub admits no peer with a negative score to a mesh.
          ...(refusesMesh && { appSpecificScore: () => -1, appSpecificWeight: 1 }),
        },
      }),
    },
  })
  let leaving: Promise<void> | undefined
  const leave = (): Promise<void> => (leaving ??= Promise.resolve(host.stop()))
  defer(t, leave)
  const { pubsub } = host.services
  const { streamsOutbound } = pubsub as unknown as Gossipsub
  pubsub.addEventListener('gossipsub:message', ({ detail: { msg } }) => {
    received.push({ topic: msg.topic, data: msg.data })
  })
  for (const topic of [...topics, ...moreTopics]) pubsub.subscribe(topic)
  const dialMissing = async (): Promise<void> => {
    const known = new Set(host.getPeers().map(String))
    const others = addresses.filter((address) => !known.has(address.split('/').at(-1) ?? ''))
    const dials = await Promise.allSettled(others.map((address) => host.dial(multiaddr(address))))
    if (mayBeRejected) return
    for (const dial of dials) if (dial.status === 'rejected') throw dial.reason
  }
  const hasJoined = (): boolean =>
    topics.every((topic) => pubsub.getSubscribers(topic).length >= host.getPeers().length) &&
    host.getPeers().every((peer) => streamsOutbound.has(String(peer)))
  const isConnected = (): boolean => host.getPeers().length === addresses.length
  if (mayBeRejected) await dialMissing()
  // A refused peer ends up with no connections. An accepted peer may time out on a busy machine, and then dials again.
  await until(async () => {
    if (!mayBeRejected && !isConnected()) await dialMissing().catch(() => undefined)
    return (mayBeRejected || isConnected()) && hasJoined()
  }, 'the raw peer is connected')
  const [first] = topics
  return {
    peerId: host.peerId.toString(),
    get received() {
      return received.map(({ data }) => data)
    },
    receivedOn: (topic) => received.filter((message) => message.topic === topic).map(({ data }) => data),
    async publish(data, topic = first) {
      await pubsub.publish(topic, data)
    },
    subscribe: (topic) => pubsub.subscribe(topic),
    reconnect: dialMissing,
    hasJoined,
    connected: () => host.getPeers().length,
    connections: () => host.getConnections(),
    leave,
  }
}
