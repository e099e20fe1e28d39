import { createContract, decodeError, parseAbi } from 'micro-eth-signer/abi.js'
import { type Address, isAddress } from '../protocol/address.ts'
import { hashText } from '../protocol/eip712.ts'
import { type Hex, fromHex, toHex } from '../protocol/hex.ts'
import type { Price } from '../protocol/price.ts'
import type { Round } from '../protocol/statement.ts'
import type { Chain } from './chain.ts'
import { ChainError } from '../chain/chain-client.ts'

/** What `contracts/GossipPriceFeed.sol` has for everybody. */
const ABI = parseAbi([
  'function network() view returns (string)',
  'function description() view returns (string)',
  'function source() view returns (string)',
  'function interval() view returns (uint256)',
  'function maxAge() view returns (uint256)',
  'function signers() view returns (address[])',
  'function minimum() view returns (uint256)',
  'function owner() view returns (address)',
  'function setSigners(address[] newSigners, uint8 newMinimum)',
  'function latestRoundData() view returns (uint80, int256, uint256, uint256, uint80)',
  'error InvalidPrice()',
  'error InFuture(uint256 observedAt)',
  'error TooOld(uint256 observedAt)',
  'error NotNewer(uint256 round, uint256 latestRound)',
  'error TooFewSigners(uint256 missing)',
  'error NoData()',
  'error InvalidSigners()',
])
const FUNCTIONS = createContract(ABI)
/** The selector of the function that verifies a price of any time, and takes what `submit` takes. */
const VERIFY = toHex(hashText('verify(uint256,uint256,address,(bytes32,bytes32)[])').subarray(0, 4))
/** What `submit` needs in addition, to store the first price. */
const STORE_GAS = 25_000n

/** What never changes in a feed. */
export interface FeedConstants {
  readonly network: string
  readonly pair: string
  readonly source: string
  /** The length of a round, milliseconds. */
  readonly intervalMs: number
  /** How old a price can be when it is submitted, milliseconds. */
  readonly maxAgeMs: number
}

/** Whose signatures a feed accepts, and how many it needs. */
export interface FeedSigners {
  readonly signers: readonly Address[]
  readonly minimum: number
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
  readonly #chain: Pick<Chain, 'call' | 'number'>
  readonly #constants = new Map<string, unknown>()

  constructor(chain: Pick<Chain, 'call' | 'number'>, address: Address) {
    this.#chain = chain
    this.address = address
  }

  async constants(): Promise<FeedConstants> {
    const [network, pair, source, interval, maxAge] = await Promise.all([
      this.#readOnce<string>('network'),
      this.#readOnce<string>('description'),
      this.#readOnce<string>('source'),
      this.#readOnce<bigint>('interval'),
      this.#readOnce<bigint>('maxAge'),
    ])
    return { network, pair, source, intervalMs: Number(interval), maxAgeMs: Number(maxAge) }
  }

  /** Whose signatures it accepts, and who can change that. */
  async signers(block: Hex | 'latest'): Promise<FeedSigners & { readonly owner: string }> {
    const [signers, minimum, owner] = await Promise.all([
      this.#read<readonly string[]>('signers', block),
      this.#read<bigint>('minimum', block),
      this.#read<string>('owner', block),
    ])
    const addresses = signers.map((each) => each.toLowerCase()).filter(isAddress)
    return { signers: addresses, minimum: Number(minimum), owner: owner.toLowerCase() }
  }

  /** @returns undefined until somebody has submitted a price */
  async latest(block: Hex | 'latest'): Promise<FeedPrice | undefined> {
    try {
      const [round, price, , updatedAt] = await this.#read<readonly [bigint, Price, bigint, bigint]>(
        'latestRoundData',
        block,
      )
      return { price, round: Number(round) as Round, timeMs: Number(updatedAt) * 1_000 }
    } catch (error) {
      if (revertOf(error) === 'NoData()') return undefined
      throw error
    }
  }

  /** Simulates a call: the one that {@link priceCalldata} encodes, or {@link signersCalldata}. @returns its gas */
  async gasOf(from: Address, data: Hex): Promise<bigint> {
    const estimate = (input: Hex): Promise<bigint> =>
      this.#chain.number('eth_estimateGas', { from, to: this.address, data: input }, 'latest')
    try {
      // Some servers do this by default as if all pending transactions were in a block, also those of this program.
      return await estimate(data)
    } catch (error) {
      // They take the time of the newest block, which is old on chains that make blocks only for transactions.
      if (revertOf(error)?.startsWith('InFuture') !== true) throw error
      return (await estimate(`${VERIFY}${data.slice(10)}`)) + STORE_GAS
    }
  }

  /** Others may fail at the same time, if the server limits requests. */
  async #readOnce<Result>(name: string): Promise<Result> {
    const value = this.#constants.get(name) ?? (await this.#read(name))
    this.#constants.set(name, value)
    return value as Result
  }

  async #read<Result>(name: string, block: Hex | 'latest' = 'latest'): Promise<Result> {
    const method = functionOf(name)
    const call = { to: this.address, data: toHex(method.encodeInput(undefined)) }
    const result = await this.#chain.call('eth_call', call, block).catch((error: unknown) => {
      const { message, data } = error as ChainError
      if (!/revert/i.test(message) && data === undefined) throw error
      throw new ChainError(`${this.address} cannot be read as a GossipPriceFeed: ${message}`, { data })
    })
    try {
      return method.decodeOutput(fromHex(String(result))) as Result
    } catch {
      throw new ChainError(`${this.address} is no GossipPriceFeed on this chain`)
    }
  }
}

/** The call of the owner that replaces the signers. */
export function signersCalldata({ signers, minimum }: FeedSigners): Hex {
  return toHex(functionOf('setSigners').encodeInput({ newSigners: signers, newMinimum: BigInt(minimum) }))
}

function functionOf(name: string): NonNullable<(typeof FUNCTIONS)[string]> {
  const method = FUNCTIONS[name]
  if (method === undefined) throw new RangeError(`${name} is not in the ABI`)
  return method
}

/** The error with which a feed reverted, such as `NoData()`; undefined when that is not known. */
export function revertOf(error: unknown): string | undefined {
  const { data } = error instanceof ChainError ? error : {}
  if (data === undefined) return undefined
  try {
    return decodeError(data, ABI)?.message
  } catch {
    return undefined
  }
}
