import { createContract, decodeError, deployContract, type parseAbi } from 'micro-eth-signer/abi.js'
import compiled from '../../contracts/GossipPriceFeed.json' with { type: 'json' }
import { ChainError } from '../chain/chain-client.ts'
import { type Address, isAddress } from '../protocol/address.ts'
import { hashString } from '../protocol/eip712.ts'
import { type Hex, fromHex, toHex } from '../protocol/hex.ts'
import type { Price } from '../protocol/price.ts'
import type { Round } from '../protocol/statement.ts'
import { type Chain, formatBlockTag } from './chain.ts'
import { EVENT_TOPICS, type FeedEvents, parseEvents } from './feed-events.ts'

/** Feeds of earlier versions have the same functions. */
const ABI = compiled.abi as unknown as ReturnType<typeof parseAbi>
const FUNCTIONS = createContract(ABI)
type Method = NonNullable<(typeof FUNCTIONS)[string]>
/** The selector of the function that verifies a price of any time, and takes what `submit` takes. */
const VERIFY_SELECTOR = toHex(hashString('verify(uint256,uint256,address,(bytes32,bytes32)[])').subarray(0, 4))
/** What `submit` needs in addition, to store the first price. */
const STORE_GAS = 25_000n

/** What never changes in a feed. */
export interface FeedConstants {
  readonly network: string
  readonly pair: string
  readonly source: string
  /** The length of a round, milliseconds. */
  readonly intervalMs: number
  /** The submission window: how old a price can be when it is submitted. */
  readonly maxAgeMs: number
}

/** Whose signatures a feed accepts, and how many it needs. */
export interface FeedSigners {
  readonly signers: readonly Address[]
  readonly minimum: number
}

export interface OwnedSigners extends FeedSigners {
  /** Who can change them. */
  readonly owner: string
}

export interface FeedPrice {
  readonly price: Price
  readonly round: Round
  /** When it was observed, to the second, milliseconds since the Unix epoch. */
  readonly timeMs: number
}

/** Reads a feed. Its methods throw {@link ChainError}. */
export class FeedContract {
  readonly address: Address
  readonly #chain: Pick<Chain, 'call' | 'callForNumber'>
  readonly #constants = new Map<string, unknown>()

  constructor(chain: Pick<Chain, 'call' | 'callForNumber'>, address: Address) {
    this.#chain = chain
    this.address = address
  }

  async readConstants(): Promise<FeedConstants> {
    const [network, pair, source, interval, maxAge] = await Promise.all([
      this.#readOnce<string>('network'),
      this.#readOnce<string>('description'),
      this.#readOnce<string>('source'),
      this.#readOnce<bigint>('interval'),
      this.#readOnce<bigint>('maxAge'),
    ])
    return { network, pair, source, intervalMs: Number(interval), maxAgeMs: Number(maxAge) }
  }

  async readSigners(block: Hex | 'latest'): Promise<OwnedSigners> {
    const [signers, minimum, owner] = await Promise.all([
      this.#read<readonly string[]>('signers', block),
      this.#read<bigint>('minimum', block),
      this.#read<string>('owner', block),
    ])
    const addresses = signers.map((each) => each.toLowerCase()).filter(isAddress)
    return { signers: addresses, minimum: Number(minimum), owner: owner.toLowerCase() }
  }

  /** @returns undefined until somebody has submitted a price */
  async readLatestPrice(block: Hex | 'latest'): Promise<FeedPrice | undefined> {
    try {
      const [round, price, , updatedAt] = await this.#read<[bigint, Price, bigint, bigint]>('latestRoundData', block)
      return { price, round: Number(round) as Round, timeMs: Number(updatedAt) * 1_000 }
    } catch (error) {
      if (decodeRevertReason(error) === 'NoData()') return undefined
      throw error
    }
  }

  /** Reads the events of a range of blocks. Both ends are inclusive. */
  async readEvents(firstBlock: number, lastBlock: number): Promise<FeedEvents> {
    const range = { fromBlock: formatBlockTag(firstBlock), toBlock: formatBlockTag(lastBlock) }
    return parseEvents(
      await this.#chain.call('eth_getLogs', { address: this.address, topics: [EVENT_TOPICS], ...range }),
    )
  }

  /** Simulates a call: the one that {@link priceCalldata} encodes, or {@link encodeSetSigners}. @returns its gas */
  async estimateGas(from: Address, data: Hex): Promise<bigint> {
    const estimate = (input: Hex): Promise<bigint> =>
      this.#chain.callForNumber('eth_estimateGas', { from, to: this.address, data: input }, 'latest')
    try {
      // Some servers do this by default as if all pending transactions were in a block, also those of this program.
      return await estimate(data)
    } catch (error) {
      // They take the time of the newest block, which is old on chains that make blocks only for transactions.
      if (decodeRevertReason(error)?.startsWith('InFuture') !== true) throw error
      return (await estimate(`${VERIFY_SELECTOR}${data.slice(10)}`)) + STORE_GAS
    }
  }

  /** Others may fail at the same time, if the server limits requests. */
  async #readOnce<Result>(name: string): Promise<Result> {
    const value = this.#constants.get(name) ?? (await this.#read(name))
    this.#constants.set(name, value)
    return value as Result
  }

  async #read<Result>(name: string, block: Hex | 'latest' = 'latest'): Promise<Result> {
    const method = FUNCTIONS[name] as Method
    const call = { to: this.address, data: toHex(method.encodeInput(undefined)) }
    const result = await this.#chain.call('eth_call', call, block).catch((error: unknown) => {
      const { kind, message, data } = error as ChainError
      if (kind !== 'reverted' && data === undefined) throw error
      throw new ChainError(`${this.address} cannot be read as a GossipPriceFeed: ${message}`, { kind, data })
    })
    try {
      return method.decodeOutput(fromHex(String(result))) as Result
    } catch {
      throw new ChainError(`${this.address} is no GossipPriceFeed on this chain`)
    }
  }
}

/** The call of the owner that replaces the signers. */
export function encodeSetSigners({ signers, minimum }: FeedSigners): Hex {
  const method = FUNCTIONS['setSigners'] as Method
  return toHex(method.encodeInput({ newSigners: signers, newMinimum: BigInt(minimum) }))
}

/** The call with which the owner offers the feed to another account. */
export function encodeTransferOwnership(newOwner: Address): Hex {
  return toHex((FUNCTIONS['transferOwnership'] as Method).encodeInput(newOwner))
}

/** The data of the transaction that creates a feed. */
export function encodeDeployment(feed: FeedConstants & FeedSigners): Hex {
  return deployContract(ABI, compiled.bytecode, {
    network_: feed.network,
    pair: feed.pair,
    source_: feed.source,
    intervalSeconds: BigInt(feed.intervalMs / 1_000),
    maxAgeSeconds: BigInt(feed.maxAgeMs / 1_000),
    signers_: feed.signers,
    minimum_: BigInt(feed.minimum),
  }) as Hex
}

/** The error with which a feed reverted, such as `NoData()`; undefined when that is not known. */
export function decodeRevertReason(error: unknown): string | undefined {
  if (!(error instanceof ChainError) || error.data === undefined) return undefined
  try {
    return decodeError(error.data, ABI)?.message
  } catch {
    return undefined
  }
}
