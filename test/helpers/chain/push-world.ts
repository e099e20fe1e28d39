import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { encodeFunctionData } from 'viem'
import type { PriceOptions, VerifiedPrice } from '../../../src/client/client.d.ts'
import { PriceError } from '../../../src/client/price-error.ts'
import type { Logger } from '../../../src/lib/logger.ts'
import { getOrInsert } from '../../../src/lib/memoize.ts'
import { SecretValue } from '../../../src/lib/secrets/secret-value.ts'
import { formatUtcTime } from '../../../src/lib/text.ts'
import type { Address } from '../../../src/protocol/address.ts'
import type { SignedVersion } from '../../../src/protocol/members/version-chain.ts'
import { toSignedVersionJson } from '../../../src/protocol/members/version-json.ts'
import { DEVIATION_SCALE } from '../../../src/protocol/network.ts'
import { type Price, formatPrice } from '../../../src/protocol/price.ts'
import { type Attestation, listSignatures } from '../../../src/protocol/statement.ts'
import { Account } from '../../../src/addons/push/account.ts'
import { Chain } from '../../../src/addons/push/chain.ts'
import { ChainClient } from '../../../src/core/sources/chain/chain-client.ts'
import { FeedContract, type FeedPrice } from '../../../src/addons/push/feed-contract.ts'
import { type FeedPush, FeedPusher } from '../../../src/addons/push/feed-pusher.ts'
import type { FeedOptions } from '../../../src/addons/push/feed-options.ts'
import { NodeRequestError } from '../../../src/addons/push/node-requests.ts'
import { runFeeds } from '../../../src/addons/push/push.ts'
import { getDefaultWindowMs } from '../../../src/addons/push/submission-window.ts'
import { readCompiledContract } from './compiled-contract.ts'
import { defer } from '../defer.ts'
import type { DevChain } from './dev-chain.ts'
import { ManualClock } from '../manual-clock.ts'
import { RpcServer, type ServerBehaviour, sendToRpcServer, waitForPendingRequests } from './rpc-server.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  type TestSigner,
  alice,
  attest,
  bob,
  carol,
  dave,
  statement,
  testSigner,
} from '../protocol/statements.ts'
import { type ChainSetting, VirtualChain } from './virtual-chain.ts'
import { type NodeRows, VirtualNode } from './virtual-node.ts'

/** Returns the delay from the start of a round until its price is written. */
export function getWriteDelayMs(round: number): number {
  return 31_000 + ((round * 7_919) % 10_000)
}

export const HEARTBEAT_MS = 15 * 60_000
/** The submission window that `deploy` chooses for the test network. */
export const DEFAULT_WINDOW_MS = getDefaultWindowMs({ intervalMs: INTERVAL_MS, quietPeriodMs: 30_000 })
export const ETHER = 10n ** 18n

/**
 * Deploys a feed of the test network, by default with the one-hour submission window of releases up to 0.5.
 *
 * @param owner - defaults to an account that no pusher uses
 */
export async function deployFeed(
  chain: DevChain,
  owner?: TestSigner,
  { windowMs = 3_600_000, contract = readCompiledContract('GossipPriceFeed') } = {},
): Promise<Address> {
  const signers = [alice, bob, carol, dave].map(({ address }) => address).toSorted()
  const constants = ['test-network', 'ETH-USD', 'coinbase', INTERVAL_MS / 1_000, windowMs / 1_000]
  return chain.deploy(contract, [...constants, signers, 3], owner?.address)
}

/** Changes a feed's signers, as the owner who deployed it would in a wallet. */
export async function setSigners(
  { dev }: VirtualChain,
  feed: Address,
  { signers, minimum }: { readonly signers: readonly TestSigner[]; readonly minimum: number },
): Promise<void> {
  const [from] = (await dev.call('eth_accounts')) as readonly Address[]
  const args = [signers.map(({ address }) => address).toSorted(), minimum]
  const data = encodeFunctionData({ ...readCompiledContract('GossipPriceFeed'), functionName: 'setSigners', args })
  await dev.call('eth_sendTransaction', { from, to: feed, data, gas: '0xf4240' })
}

/** A program that pushes prices: one account, and its feeds. */
export interface TestPusher {
  readonly key: TestSigner
  readonly feeds: readonly FeedPusher[]
  /** The pusher of the first feed. */
  readonly pusher: FeedPusher
  readonly account: Account
  /** The logged warnings, each with its time. */
  readonly alarms: readonly string[]
  /** The alarms that were logged as errors. */
  readonly errors: readonly string[]
  /** Stops it abruptly, like `kill -9`. */
  stop(): void
}

/** A feed with its own options. */
type FeedChoice = Partial<FeedOptions> & Pick<FeedOptions, 'feed'>

export interface PusherOptions extends Partial<FeedOptions> {
  readonly key?: TestSigner
  /**
   * The account's balance in wei.
   *
   * @default 1 ether
   */
  readonly balance?: bigint
  readonly servers?: readonly RpcServer[]
  readonly chainId?: bigint
}

/** A chain, a network that signs a price in each round, and programs that push those prices, all on a virtual clock. */
export class PushWorld {
  readonly chain: VirtualChain
  readonly clock: ManualClock
  readonly server: RpcServer
  /** Returns the price of a round. Rounds are numbered from the start of the test. */
  getPrice: (round: number) => Price = (round) => (3_000n * ETHER + BigInt(round)) as Price
  /** Returns who signs the price of a round. Rounds are numbered from the start of the test. */
  getSigners: (round: number) => readonly TestSigner[] = () => [alice, bob, carol]
  /** Changes the newest price that the client returns, or throws the client's error. */
  editPrice: (price: VerifiedPrice) => VerifiedPrice = (price) => price
  /** The signed versions that nodes serve. */
  versions: readonly SignedVersion[] = []
  /** The versions that a second node serves, if they differ. Empty while that node doesn't respond. */
  otherVersions: readonly SignedVersion[] | undefined
  /** Whether nodes can be reached. */
  hasNodes = true
  /** The rounds in which the network signs nothing, numbered from the start of the test. */
  readonly missedRounds = new Set<number>()
  /** The nodes in which pushers look up the prices of their feeds. */
  readonly nodes = [new VirtualNode(() => this.#listRows())]
  /** The nodes that the last requests for the newest price and for the versions went to. */
  readonly queriedNodes: { price?: unknown; versions?: unknown } = {}
  readonly #test: TestContext
  readonly #signed = new Map<number, Attestation>()
  #pushers = 0

  private constructor(test: TestContext, { chain, clock, server }: Pick<PushWorld, 'chain' | 'clock' | 'server'>) {
    this.#test = test
    this.chain = chain
    this.clock = clock
    this.server = server
  }

  static async start(
    t: TestContext,
    setting: ChainSetting = {},
    behaviour: Partial<ServerBehaviour> = {},
  ): Promise<PushWorld> {
    const clock = new ManualClock({ wallMs: OBSERVED_AT + getWriteDelayMs(0) })
    const chain = await VirtualChain.start(t, clock, setting)
    return new PushWorld(t, { chain, clock, server: new RpcServer({ chain, clock }, behaviour) })
  }

  /** Adds another RPC server for the chain. */
  addServer(behaviour: Partial<ServerBehaviour> = {}): RpcServer {
    return new RpcServer(this, behaviour)
  }

  /** Adds a node, which the pushers that are added later will use. */
  addNode(): VirtualNode {
    const node = new VirtualNode(() => this.#listRows())
    this.nodes.push(node)
    return node
  }

  async addPusher(
    feeds: Address | readonly (Address | FeedChoice)[],
    {
      key = testSigner(10 + this.#pushers++),
      balance = ETHER,
      servers = [this.server],
      chainId,
      ...options
    }: PusherOptions = {},
  ): Promise<TestPusher> {
    const { clock } = this
    await this.chain.setBalance(key.address, balance)
    const alarms: string[] = []
    const warn = (message: string): void => void alarms.push(`${formatUtcTime(clock.now().wallMs)} ${message}`)
    const errors: string[] = []
    const error = (message: string): void => {
      errors.push(message)
      warn(message)
    }
    const logger: Logger = { debug: ignore, info: ignore, warn, error, bug: error, child: () => logger }
    const clients = servers.map(({ url }) => new ChainClient(new SecretValue(url), clock, { send: sendToRpcServer }))
    const chain = new Chain(clock, clients, chainId)
    const account = new Account<FeedPush>({ clock, chain }, key)
    const latestPrice = async (_: string, trust: PriceOptions): Promise<VerifiedPrice> => {
      this.queriedNodes.price = trust.nodes
      return this.editPrice(this.#getNewestPrice(trust))
    }
    const fetchVersions = async (urls: readonly string[]): Promise<readonly (readonly unknown[])[]> => {
      this.queriedNodes.versions = urls
      return [this.versions, this.otherVersions ?? this.versions].map((versions) => versions.map(toSignedVersionJson))
    }
    const nodes = this.nodes.map((_, index) => `${index}`)
    const requestNode = async (node: string, path: string): Promise<unknown> => {
      if (!this.hasNodes) throw new NodeRequestError('request-failed', 'no node can be reached')
      return this.nodes[Number(node)]?.respond(path)
    }
    const rules = { heartbeatMs: HEARTBEAT_MS, deviation: DEVIATION_SCALE / 200n, delayMs: 0 }
    const limits = { maxFee: undefined, maxFeePerDay: undefined, pin: undefined, acknowledgedRound: undefined }
    const pushers = [feeds].flat().map((given) => {
      const choice = typeof given === 'string' ? { feed: given } : given
      const all = { nodes, ...rules, ...limits, ...options, ...choice }
      return new FeedPusher({ clock, logger, chain, account, latestPrice, fetchVersions, requestNode }, all)
    })
    const [pusher] = pushers as [FeedPusher]
    const stopping = new AbortController()
    const stop = (): void => stopping.abort()
    defer(this.#test, stop)
    void runFeeds({ clock, chain, account }, pushers, stopping.signal)
    return { key, feeds: pushers, pusher, account, alarms, errors, stop }
  }

  readStoredPrice(feed: Address): Promise<FeedPrice | undefined> {
    return new FeedContract(this.chain.dev, feed).readLatestPrice('latest')
  }

  /** Counts the pusher's mined transactions, each of which has cost it a fee. */
  countPaidTransactions({ key }: TestPusher): number {
    return this.chain.payments.filter(({ from }) => from === key.address).length
  }

  /** Checks the invariant that must hold in every scenario. */
  assertNothingPaidTwice(): void {
    const prices = this.chain.payments.map(({ from, to, observedAt }) => `${from} ${to} ${observedAt}`)
    assert.deepEqual(prices, [...new Set(prices)])
  }

  /** Runs everything for some time. */
  async run(durationMs: number): Promise<void> {
    const endMs = this.clock.now().monoMs + durationMs
    for (;;) {
      await waitUntilIdle()
      const leftMs = endMs - this.clock.now().monoMs
      const { nextInMs = Infinity } = this.clock
      if (nextInMs > leftMs) {
        await this.clock.advance(leftMs)
        await this.chain.getNewestBlock()
        return
      }
      await this.clock.advance(nextInMs)
    }
  }

  /** Returns the proposal that the network signs in a round. Rounds are numbered from the start of the test. */
  getProposal(round: number): Attestation {
    return getOrInsert(this.#signed, round, () => {
      const proposed = statement({ observedAt: OBSERVED_AT + round * INTERVAL_MS, price: this.getPrice(round) })
      return attest(proposed, ...this.getSigners(round))
    })
  }

  /** The newest round that has begun, and the newest one that has been written. */
  #getRounds(): { readonly current: number; readonly written: number } {
    const nowMs = this.clock.now().wallMs + this.chain.aheadMs
    const current = Math.floor((nowMs - OBSERVED_AT) / INTERVAL_MS)
    const isWritten = nowMs >= OBSERVED_AT + current * INTERVAL_MS + getWriteDelayMs(current)
    return { current, written: isWritten ? current : current - 1 }
  }

  #listRows(): NodeRows {
    const { current, written } = this.#getRounds()
    const rounds = Array.from({ length: current + 1 }, (_, round) => round)
    const signed = rounds.filter((round) => !this.missedRounds.has(round))
    return {
      written: signed.filter((round) => round <= written).map((round) => this.getProposal(round)),
      provisional: signed.filter((round) => round > written).map((round) => this.getProposal(round)),
    }
  }

  #getNewestPrice({ signers: trusted = [], minimum = 3, maxAgeMs = Infinity }: PriceOptions): VerifiedPrice {
    if (!this.hasNodes) throw new PriceError('unreachable', 'no node can be reached')
    let round = this.#getRounds().written
    while (this.missedRounds.has(round)) round--
    const { id, statement: signed, signatures } = this.getProposal(round)
    if (signed.observedAt < this.clock.now().wallMs - maxAgeMs) throw new PriceError('too-old', 'the price is too old')
    const { price: value } = signed
    const listed = listSignatures(signatures).filter(({ signer }) => trusted.includes(signer))
    if (listed.length < minimum) throw new PriceError('too-few-signers', 'too few of the signers signed it')
    return {
      ...signed,
      id,
      price: formatPrice(value),
      value,
      time: new Date(signed.observedAt),
      signatures: listed,
      provisional: false,
      problems: [],
    }
  }
}

function ignore(): void {}

/** Waits until only the clock can cause progress: no request is in flight, and no promise is about to settle. */
async function waitUntilIdle(): Promise<void> {
  for (let idle = 0; idle < 3; idle++) {
    await setImmediate()
    if (await waitForPendingRequests()) idle = -1
  }
}
