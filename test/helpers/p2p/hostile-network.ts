import type { TestContext } from 'node:test'
import { requireConfig } from '../../../src/config/config.ts'
import type { Environment } from '../../../src/config/variables.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { provisionSigner } from '../../../src/node/runtime/data-directory.ts'
import { getTopicNames } from '../../../src/core/gossip/topics.ts'
import { encodeStatusMessage } from '../../../src/p2p/notices/status-message.ts'
import type { Address } from '../../../src/protocol/address.ts'
import { toHex } from '../../../src/protocol/hex.ts'
import { type NetworkSettings, toStatusSettings } from '../../../src/protocol/network.ts'
import { type PriceStatement, getRoundAt } from '../../../src/protocol/statement.ts'
import { responders } from '../core/sources/coinbase-mock.ts'
import { createTestDatabase } from '../db/postgres.ts'
import { type RawPeer, type RawPeerOptions, startRawPeer } from './raw-peer.ts'
import { RecordingLogger } from '../recorders.ts'
import { type ObservedNode, NodeNetwork } from '../cluster/running-node.ts'
import { createNoticeSigner, report } from './signed-notices.ts'
import { type TestSigner, statement } from '../protocol/statements.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

export const TOPICS = getTopicNames('test-network')

export interface HostileNetworkOptions {
  readonly intervalMs: number
  /** Allowed signers without an honest node. */
  readonly insiders: readonly TestSigner[]
  /** Additional GP_* variables for individual nodes, by name (node1 to node4). */
  readonly envByNode?: Readonly<Record<string, Environment>>
}

export interface HonestNode extends ObservedNode {
  readonly signer: Address
  readonly dataDir: string
}

/** Four honest nodes that have committed a round, and hostile peers. */
export interface HostileNetwork {
  readonly network: NodeNetwork
  readonly databaseUrl: string
  readonly nodes: readonly HonestNode[]
  /** The settings of the network. */
  readonly settings: NetworkSettings
  /** A peer that is connected to all nodes. */
  readonly rawPeer: (options?: Partial<RawPeerOptions>) => Promise<RawPeer>
  /** A valid statement that is observed now, with `overrides`. */
  statement(proposer: TestSigner, overrides?: Partial<PriceStatement>): PriceStatement
}

/** The source has no price for this pair until a test provides one, so a proposal for it is never late. */
export const UNPRICED_PAIR = 'ETH-EUR'

const NAMES = ['node1', 'node2', 'node3', 'node4'] as const

export async function openHostileNetwork(
  t: TestContext,
  { intervalMs, envByNode = {}, insiders }: HostileNetworkOptions,
): Promise<HostileNetwork> {
  const database = await createTestDatabase(t)
  // Created before the network, so that it is removed after the nodes have stopped.
  const honest = await Promise.all(NAMES.map((name) => provision(t, name)))
  const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 0 })
  network.coinbase.always(responders.without('EUR'))
  const baseEnv = {
    GP_PAIRS: `ETH-USD,${UNPRICED_PAIR}`,
    GP_NETWORK: 'test-network',
    GP_QUIETPERIOD: '1',
    GP_MINIMUMSIGNERCOUNT: '3',
    GP_FETCHPRICEINTERVAL: `${intervalMs / 1_000}`,
    GP_SIGNERS: [...honest.map(({ signer }) => signer), ...insiders.map(({ address }) => address)].join(','),
  }
  await network.startBootstrap(baseEnv)
  const nodes = await Promise.all(
    honest.map(async ({ name, signer, dataDir }): Promise<HonestNode> => {
      const node = await network.startNode(name, { ...baseEnv, GP_DATADIR: dataDir, ...envByNode[name] })
      return Object.assign(node, { signer, dataDir })
    }),
  )
  // A node that connects late does not see what the others have written by then.
  await network.waitForCommits(nodes, 1)
  await network.until(() => nodes.every((node) => node.line('info', /^proposed /)), 'each node has proposed')
  const addresses = nodes.map(({ address }) => address)
  return {
    network,
    databaseUrl: database.url,
    nodes,
    settings: requireConfig(baseEnv).settings,
    rawPeer: (options) => startRawPeer(t, { topics: [TOPICS.prices], addresses, ...options }),
    statement(proposer, overrides) {
      const observedAt = Date.now()
      return statement({
        proposer: proposer.address,
        observedAt,
        round: getRoundAt(observedAt, intervalMs),
        ...overrides,
      })
    },
  }
}

/** Creates a key and its signing history, as a cluster does before the first start of a node. */
async function provision(
  t: TestContext,
  name: string,
): Promise<{ readonly name: string; readonly signer: Address; readonly dataDir: string }> {
  const dataDir = await temporaryDirectory(t)
  const components = { clock: systemClock, logger: new RecordingLogger() }
  return { name, signer: await provisionSigner(components, { directory: dataDir }), dataDir }
}

export interface ValidatedOptions {
  /** Counts only messages with these results; all if empty. */
  readonly codes?: readonly string[]
  readonly topic?: 'prices' | 'status' | 'refusals'
}

/** The number of messages that a node has validated. */
export function countValidatedMessages(
  { counters }: ObservedNode,
  { codes = [], topic }: ValidatedOptions = {},
): number {
  return counters
    .all()
    .filter(({ name }) => name === 'gp_messages_received_total')
    .filter(({ labels }) => topic === undefined || labels['topic'] === topic)
    .filter(({ labels }) => codes.length === 0 || codes.some((code) => code === labels['code']))
    .reduce((sum, { value }) => sum + value, 0)
}

/** Counts the peers that a node has banned, optionally only for one reason. */
export function countBannedPeers({ counters }: ObservedNode, reason?: string): number {
  return counters
    .all()
    .filter(({ name }) => name === 'gp_peers_expelled_total')
    .filter(({ labels }) => reason === undefined || labels['reason'] === reason)
    .reduce((sum, { value }) => sum + value, 0)
}

/** Waits until a peer is connected to all nodes. It reconnects if its connections break, as on a busy machine. */
export async function waitUntilConnected({ network, nodes }: HostileNetwork, peer: RawPeer): Promise<void> {
  await network.until(async () => {
    if (peer.connected() < nodes.length) await peer.reconnect().catch(() => undefined)
    return peer.connected() === nodes.length && peer.hasJoined()
  }, 'the peer is connected to every node')
}

/** Removes the expected errors from the log of a node, so that they do not fail the test. */
export function takeExpectedErrors({ logger }: ObservedNode, pattern: RegExp): readonly string[] {
  const isMeant = ({ level, message }: (typeof logger.lines)[number]): boolean =>
    level === 'error' && pattern.test(message)
  const taken = logger.lines.filter(isMeant).map(({ message }) => message)
  const left = logger.lines.filter((line) => !isMeant(line))
  logger.lines.splice(0, logger.lines.length, ...left)
  return taken
}

let instances = 0

/** Creates a signer's status that claims the peer id of `peer`. */
export function createStatusForPeer(
  { settings }: HostileNetwork,
  { peer, signer }: { readonly peer: RawPeer; readonly signer: TestSigner },
): Uint8Array {
  instances += 1
  return encodeStatusMessage(
    createNoticeSigner(signer).signStatus({
      peerId: peer.peerId,
      instance: toHex(Uint8Array.from({ length: 16 }, () => instances)),
      sequence: Date.now(),
      sentAt: Date.now(),
      agent: 'hostile/1',
      constants: toStatusSettings(settings),
      report: report(),
    }),
  )
}

/** An unknown field: it changes the bytes, but not the status. */
const PADDING = Uint8Array.of(15 << 3, 1)

/** Publishes a signer's status that claims the peer id of `peer`, and waits until every node has accepted it. */
export async function announceSignerPeer(
  hostile: HostileNetwork,
  { peer, signer }: { readonly peer: RawPeer; readonly signer: TestSigner },
): Promise<void> {
  const { network, nodes } = hostile
  const before = nodes.map(countKnownStatuses)
  const status = createStatusForPeer(hostile, { peer, signer })
  await peer.publish(status, TOPICS.status)
  // Only an accepted status is recognised as known without verifying its signature.
  await peer.publish(Uint8Array.of(...status, ...PADDING), TOPICS.status)
  await network.until(
    () => nodes.every((node, index) => countKnownStatuses(node) > (before[index] ?? 0)),
    `a status names ${peer.peerId}`,
  )
}

function countKnownStatuses(node: ObservedNode): number {
  return countValidatedMessages(node, { topic: 'status', codes: ['known'] })
}
