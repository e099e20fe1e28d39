import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateKeyPair } from '@libp2p/crypto/keys'
import type { Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import type { Libp2pOptions } from 'libp2p'
import { requireConfig } from '../../../src/config/config.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { noopMetrics } from '../../../src/lib/measurements.ts'
import { SecretValue } from '../../../src/lib/secrets/secret-value.ts'
import type { RunningNode } from '../../../src/node/runtime/components.ts'
import { startNode } from '../../../src/node/start-node.ts'
import { stripPeerId } from '../../../src/p2p/peers/addresses.ts'
import type { AccessPolicy } from '../../../src/p2p/peers/connection-gater.ts'
import { createTopic } from '../../../src/p2p/gossip/gossip-topic.ts'
import type { GossipHost } from '../../../src/p2p/host-types.ts'
import { createHost } from '../../../src/p2p/host.ts'
import type { PeerAddresses, SavedPeers } from '../../../src/p2p/peers/known-peers.ts'
import { PeerManager } from '../../../src/p2p/peers/peer-manager.ts'
import type { BudgetSize } from '../../../src/p2p/limits/unknown-peer-budget.ts'
import type { Topic, ValidateMessage } from '../../../src/core/gossip/topics.ts'
import { type ValidationResult, accept } from '../../../src/core/gossip/validation-result.ts'
import type { NetworkSettings } from '../../../src/protocol/network.ts'
import { ANYONE } from '../../../src/protocol/signer-set.ts'
import { RecordingCounters, RecordingLogger } from '../recorders.ts'
import { until } from '../until.ts'

export const TOPIC = '/gossip-price/1/test'
const SETTINGS: NetworkSettings = {
  network: 'test',
  pairs: ['ETH-USD'],
  source: 'coinbase',
  intervalMs: 600_000,
  quietPeriodMs: 30_000,
  minimumSigners: 3,
  maximumSigners: 16,
  maxDeviation: 10_000_000n,
  signers: ANYONE,
}
const ANY_PORT = '/ip4/127.0.0.1/tcp/0'
const AGENT = 'gossip-price/0.0.0'

export interface NodeOptions {
  readonly signerCount?: number
  readonly bootstrap?: readonly string[]
  readonly listen?: readonly string[]
  readonly announce?: readonly string[]
  readonly networkKey?: Uint8Array
  readonly allowPeers?: readonly string[]
  readonly access?: AccessPolicy
  readonly unknownPeersBudget?: BudgetSize
  readonly clientTransports?: Libp2pOptions['transports']
  readonly privateKey?: Awaited<ReturnType<typeof generateKeyPair>>
  readonly savedPeers?: SavedPeers
  /** Dials no peers, unless a relayed connection can be replaced. */
  readonly idle?: boolean
  readonly validate?: (text: string, from: string) => Promise<ValidationResult>
  /** @default the connections of other peers are unknown */
  readonly receivesFrom?: (peerId: string, author: string) => boolean
}

/** A gossip node without prices. It maintains connections and receives strings. */
export interface TestNode {
  readonly host: GossipHost
  readonly topic: Topic
  readonly peerId: string
  /** Its listen address, without the peer id. */
  readonly address: string
  readonly savedPeers: SavedPeers
  readonly logger: RecordingLogger
  readonly counters: RecordingCounters
  /** The messages that it validated, in order. */
  readonly received: string[]
  publish(text: string): Promise<number>
  dial(other: TestNode): Promise<void>
  stop(): Promise<void>
}

export interface BootstrapOptions {
  readonly listen?: readonly string[]
  readonly dataDir?: string
  readonly networkKey?: Uint8Array
  readonly allowPeers?: readonly string[]
  readonly bootstrapAddresses?: readonly string[]
}

/** Starts nodes on free ports of this machine, and stops them after the test. */
export class Libp2pNetwork {
  readonly #stops: (() => Promise<unknown>)[] = []
  readonly #directories: string[] = []

  async createDataDir(): Promise<string> {
    const path = await mkdtemp(join(tmpdir(), 'libp2p-network-'))
    this.#directories.push(path)
    return path
  }

  async startBootstrap(options: BootstrapOptions = {}): Promise<RunningNode & { readonly address: string }> {
    const dataDir = options.dataDir ?? (await this.createDataDir())
    const node = await startNode(
      {
        ...noopMetrics,
        logger: new RecordingLogger(),
        clock: systemClock,
        random: Math.random,
        counters: new RecordingCounters(),
        onFatal: (error) => {
          throw error
        },
      },
      {
        ...requireConfig({}),
        bootstrap: true,
        settings: SETTINGS,
        dataDir,
        listenAddresses: options.listen ?? [ANY_PORT],
        announceAddresses: [],
        dialAddresses: options.bootstrapAddresses ?? [],
        allowedPeers: options.allowPeers ?? [],
        networkKey: options.networkKey && new SecretValue(options.networkKey),
        httpAddress: { kind: 'off' },
        httpHosts: [],
        join: undefined,
      },
    )
    this.#stops.push(() => node.stop())
    return { ...node, address: stripPeerId(node.addresses[0] ?? '') }
  }

  async startNode(options: NodeOptions = {}): Promise<TestNode> {
    const logger = new RecordingLogger()
    const counters = new RecordingCounters()
    const received: string[] = []
    const host = await createHost(
      { clock: systemClock, logger },
      {
        privateKey: options.privateKey ?? (await generateKeyPair('Ed25519')),
        listen: options.listen ?? [ANY_PORT],
        announce: options.announce,
        agentVersion: AGENT,
        gossipsub: { topics: [TOPIC], signerCount: options.signerCount ?? Infinity },
        networkKey: options.networkKey,
        allowPeers: options.allowPeers,
        access: options.access,
        unknownPeersBudget: options.unknownPeersBudget,
        clientTransports: options.clientTransports,
      },
    )
    const topic = createTopic({ host, logger, counters, receivesFrom: options.receivesFrom }, TOPIC)
    const validate: ValidateMessage = async (data, from) => {
      const text = new TextDecoder().decode(data)
      received.push(text)
      return options.validate === undefined ? accept : options.validate(text, from)
    }
    const savedPeers = options.savedPeers ?? createPeerStoreInMemory()
    const peerManager = new PeerManager(
      { host, savedPeers, clock: systemClock, random: Math.random, logger, counters },
      {
        bootstrapAddresses: options.bootstrap ?? [],
        getGoal: () => ({ targetPeers: options.idle === true ? 0 : 8, requiredPeers: [] }),
      },
    )
    topic.start(validate)
    peerManager.start()
    const stop = async (): Promise<void> => {
      await peerManager.stop()
      await host.stop()
    }
    this.#stops.push(stop)
    return {
      host,
      topic,
      peerId: host.peerId.toString(),
      address: stripPeerId(String(host.getMultiaddrs()[0])),
      savedPeers,
      logger,
      counters,
      received,
      publish: (text) => topic.publish(new TextEncoder().encode(text)),
      dial: async (other) => {
        await host.dial(multiaddr(other.address))
      },
      stop,
    }
  }

  startNodes(count: number, options: NodeOptions = {}): Promise<TestNode[]> {
    return Promise.all(Array.from({ length: count }, () => this.startNode(options)))
  }

  async stop(): Promise<void> {
    await Promise.all(this.#stops.splice(0).map((stop) => stop()))
    // Nodes write to their directories until they have stopped.
    await Promise.all(this.#directories.splice(0).map((path) => rm(path, { recursive: true })))
  }
}

/** A peer store that is kept in memory. */
export function createPeerStoreInMemory(...peers: readonly PeerAddresses[]): SavedPeers {
  const saved = new Map(peers.map((peer) => [peer.peerId, peer]))
  return {
    load: () => [...saved.values()],
    save: (peer) => void saved.set(peer.peerId, peer),
    delete: (peerId) => void saved.delete(peerId),
  }
}

/** Waits until every node has every other node as a topic peer, and has a stream to it. */
export async function waitUntilAllConnected(nodes: readonly TestNode[]): Promise<void> {
  await until(() => nodes.every(({ topic }) => topic.countPeers() >= nodes.length - 1), 'all nodes are connected')
}

export function findGossipStream({ host }: TestNode, direction: 'inbound' | 'outbound'): Stream {
  const streams = host.getConnections().flatMap((connection) => connection.streams)
  const gossipStreams = streams.filter(({ protocol }) => protocol.startsWith('/meshsub/'))
  return gossipStreams.find((stream) => stream.direction === direction) ?? assert.fail('there is no gossip stream')
}
