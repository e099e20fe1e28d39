import { createContract, decodeError, deployContract, type parseAbi } from 'micro-eth-signer/abi.js'
import { RLP } from 'micro-eth-signer/core/rlp.js'
import compiled from '../../../contracts/GossipPriceFeed.json' with { type: 'json' }
import { ChainError } from '../../core/sources/chain/chain-client.ts'
import { type Address, isAddress } from '../../protocol/address.ts'
import { hashString } from '../../protocol/eip712.ts'
import { type Hex, fromHex, toHex } from '../../protocol/hex.ts'
import { keccak256 } from '../../protocol/keccak.ts'
import type { Price } from '../../protocol/price.ts'
import type { Round } from '../../protocol/statement.ts'
import type { Chain } from './chain.ts'

/** The ABI of `contracts/GossipPriceFeed.sol`. Feeds from earlier releases have the same functions. */
const ABI = compiled.abi as unknown as ReturnType<typeof parseAbi>
const FUNCTIONS = createContract(ABI)
type Method = NonNullable<(typeof FUNCTIONS)[string]>

/** The selector of `verify`, which has the same arguments as `submit` but accepts a price with any timestamp. */
const VERIFY_SELECTOR = toHex(hashString('verify(uint256,uint256,address,(bytes32,bytes32)[])').subarray(0, 4))
/** An upper bound for the gas that storing a price costs, which is what `submit` needs in addition to `verify`. */
export const STORE_GAS = 25_000n

/** The settings that are fixed when a feed is deployed. */
export interface FeedConstants {
  readonly network: string
  readonly pair: string
  readonly source: string
  /** The length of a round. */
  readonly intervalMs: number
  /** The submission window: how old a price can be when it is submitted. */
  readonly maxAgeMs: number
}

/** The signers whose signatures a feed accepts, and the number of signatures that a price needs. */
export interface FeedSigners {
  readonly signers: readonly Address[]
  readonly minimum: number
}

export interface SignersWithOwner extends FeedSigners {
  /** The lower-case address of the account that can change the signers. */
  readonly owner: string
}

/** A price as a feed stores it. */
export interface FeedPrice {
  readonly price: Price
  readonly round: Round
  /** When the price was observed, in milliseconds since the Unix epoch. A feed only reports whole seconds. */
  readonly timeMs: number
}

/** Reads a deployed `GossipPriceFeed` contract. Its methods throw {@link ChainError}. */
export class FeedContract {
  readonly address: Address
  readonly #chain: Pick<Chain, 'call' | 'callForNumber'>
  /** The results of the functions that return constants, by function name. */
  readonly #cachedConstants = new Map<string, unknown>()

  constructor(chain: Pick<Chain, 'call' | 'callForNumber'>, address: Address) {
    this.#chain = chain
    this.address = address
  }

  async readConstants(): Promise<FeedConstants> {
    const [network, pair, source, interval, maxAge] = await Promise.all([
      this.#readConstant<string>('network'),
      this.#readConstant<string>('description'),
      this.#readConstant<string>('source'),
      this.#readConstant<bigint>('interval'),
      this.#readConstant<bigint>('maxAge'),
    ])
    return { network, pair, source, intervalMs: Number(interval), maxAgeMs: Number(maxAge) }
  }

  async readSigners(block: Hex | 'latest'): Promise<SignersWithOwner> {
    const [signers, minimum, owner] = await Promise.all([
      this.#read<readonly string[]>('signers', block),
      this.#read<bigint>('minimum', block),
      this.#read<string>('owner', block),
    ])
    const addresses = signers.map((signer) => signer.toLowerCase()).filter(isAddress)
    return { signers: addresses, minimum: Number(minimum), owner: owner.toLowerCase() }
  }

  /** Returns the stored price, or undefined if no price has been submitted yet. */
  async readLatestPrice(block: Hex | 'latest'): Promise<FeedPrice | undefined> {
    try {
      const [round, price, , updatedAt] = await this.#read<[bigint, Price, bigint, bigint]>('latestRoundData', block)
      return { price, round: Number(round) as Round, timeMs: Number(updatedAt) * 1_000 }
    } catch (error) {
      if (decodeRevertReason(error) === 'NoData()') return undefined
      throw error
    }
  }

  /** Simulates a call to `submit` or `setSigners`, and returns the gas that it needs. */
  async estimateGas(from: Address, data: Hex): Promise<bigint> {
    // Without `latest`, some RPC endpoints simulate on top of the pending transactions, including one that this process sent.
    const estimate = (calldata: Hex): Promise<bigint> =>
      this.#chain.callForNumber('eth_estimateGas', { from, to: this.address, data: calldata }, 'latest')
    try {
      return await estimate(data)
    } catch (error) {
      if (decodeRevertReason(error)?.startsWith('InFuture') !== true) throw error
      // The simulation uses the time of the newest block. On a chain that only produces blocks for transactions, that time can
      // be so old that a fresh price seems to be in the future. So simulate `verify` instead, which doesn't check the time.
      const encodedArguments = data.slice(VERIFY_SELECTOR.length)
      return (await estimate(`${VERIFY_SELECTOR}${encodedArguments}`)) + STORE_GAS
    }
  }

  /** Each constant is cached separately, so that repeated attempts make progress even if a rate limit fails most requests. */
  async #readConstant<Value>(functionName: string): Promise<Value> {
    const value = this.#cachedConstants.get(functionName) ?? (await this.#read(functionName))
    this.#cachedConstants.set(functionName, value)
    return value as Value
  }

  /** Calls a view function that has no arguments. */
  async #read<Value>(functionName: string, block: Hex | 'latest' = 'latest'): Promise<Value> {
    const method = FUNCTIONS[functionName] as Method
    const call = { to: this.address, data: toHex(method.encodeInput(undefined)) }
    const result = await this.#chain.call('eth_call', call, block).catch((error: unknown) => {
      const { code, message, data } = error as ChainError
      const hasReverted = code === 'reverted' || data !== undefined
      if (!hasReverted) throw error
      throw new ChainError(`${this.address} cannot be read as a GossipPriceFeed: ${message}`, { code, data })
    })

    try {
      return method.decodeOutput(fromHex(String(result))) as Value
    } catch {
      throw new ChainError(`${this.address} is not a GossipPriceFeed on this chain: check --feed and --rpc`)
    }
  }
}

/** Encodes the call with which a feed's owner replaces the signers. */
export function encodeSetSigners({ signers, minimum }: FeedSigners): Hex {
  const method = FUNCTIONS['setSigners'] as Method
  return toHex(method.encodeInput({ newSigners: signers, newMinimum: BigInt(minimum) }))
}

/** Encodes the call with which a feed's owner offers the feed to another account. */
export function encodeTransferOwnership(newOwner: Address): Hex {
  const method = FUNCTIONS['transferOwnership'] as Method
  return toHex(method.encodeInput(newOwner))
}

/** Encodes the data of the transaction that deploys a feed. */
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

/** Returns the address of the contract that an account deploys with a nonce. */
export function computeContractAddress(deployer: Address, nonce: bigint): Address {
  return toHex(keccak256(RLP.encode([deployer, nonce])).subarray(-20)) as Address
}

/** Returns the custom error with which a feed reverted, such as `NoData()`, or undefined for any other failure. */
export function decodeRevertReason(error: unknown): string | undefined {
  if (!(error instanceof ChainError) || error.data === undefined) return undefined
  try {
    return decodeError(error.data, ABI)?.message
  } catch {
    return undefined
  }
}
