import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type { TestContext } from 'node:test'
import { encodeFunctionData, parseAbi } from 'viem'
import type { CompiledContract } from '../../../scripts/compile-contracts.ts'
import { UNISWAP } from '../../../src/protocol/uniswap-v3.ts'
import type { Address } from '../../../src/protocol/address.ts'
import type { Price } from '../../../src/protocol/price.ts'
import { defer } from '../defer.ts'
import { type DevChain, RpcError, startDevChain } from './dev-chain.ts'

/** The same deployer as on Ethereum, so that the factory creates the pool at its mainnet address. */
const DEPLOYER = '0x6c9fc64a53c1b71fb3f9af64d1ae3a4931a5f4e9' as Address
const USDC = '0xa0b86991c6218b36c1d19d4a2e9eb0ce3606eb48'
const WETH = '0xc02aaa39b223fe8d0a0e5c4f27ead9083c756cc2'
const TRADER = '0x00000000000000000000000000000000000000aa'
/**
 * The code of both tokens and of the trader: it returns `~(gasleft() << 128)` for every call. So transfers succeed, and
 * each balance is far greater than the one before, as if the pool had been paid.
 */
const ALWAYS_PAID = '0x5a60801b195f5260205ff3'
const ABI: CompiledContract['abi'] = parseAbi([
  'function createPool(address, address, uint24)',
  'function initialize(uint160)',
  'function increaseObservationCardinalityNext(uint16)',
  'function mint(address, int24, int24, uint128, bytes)',
  'function swap(address, bool, int256, uint160, bytes)',
])

/** The tick at which 1 ETH costs about 3,000 USDC. */
export const USUAL_TICK = 196_256

/** Cached, because each price takes 0.1 s to compute. */
const exactPrices = new Map<number, Price>()

/** Computes floor(10^30 / 1.0001^tick) with exact fractions. */
export function computeExactPrice(tick: number): Price {
  const known = exactPrices.get(tick)
  if (known !== undefined) return known
  const [greater, smaller] = [10_001n ** BigInt(Math.abs(tick)), 10_000n ** BigInt(Math.abs(tick))]
  const price = (tick > 0 ? (10n ** 30n * smaller) / greater : (10n ** 30n * greater) / smaller) as Price
  exactPrices.set(tick, price)
  return price
}

/**
 * A local chain with Ethereum's chain id and the real Uniswap contracts. Times are in milliseconds, but must be whole
 * seconds.
 */
export class UniswapChain {
  readonly dev: DevChain
  /** Each tick applies from its `timeMs` until the next one. */
  #ticks: { readonly timeMs: number; readonly tick: number }[] = []

  private constructor(dev: DevChain) {
    this.dev = dev
  }

  /** @param options - `timeMs` is when the pool is created, and `observations` is how many observations it stores */
  static async start(
    t: TestContext,
    { timeMs, tick = USUAL_TICK, observations = 100 }: { timeMs: number; tick?: number; observations?: number },
  ): Promise<UniswapChain> {
    const dev = await startDevChain(t, { time: timeMs / 1_000 - 86_400, chainId: 1 })
    const chain = new UniswapChain(dev)
    const factory = new URL(
      import.meta.resolve('@uniswap/v3-core/artifacts/contracts/UniswapV3Factory.sol/UniswapV3Factory.json'),
    )
    const address = await dev.deploy(JSON.parse(readFileSync(factory, 'utf8')) as CompiledContract, [], DEPLOYER)
    for (const account of [USDC, WETH, TRADER]) await dev.call('anvil_setCode', account, ALWAYS_PAID)
    await dev.call('anvil_setBalance', TRADER, `0x${'f'.repeat(24)}`)
    await dev.call('anvil_impersonateAccount', TRADER)
    await chain.#transact(timeMs, [
      [address, 'createPool', [USDC, WETH, 500]],
      [UNISWAP.pool, 'initialize', [getSqrtPriceAt(tick)]],
      [UNISWAP.pool, 'increaseObservationCardinalityNext', [observations]],
      [UNISWAP.pool, 'mint', [TRADER, -887_270, 887_270, 10n ** 12n, '0x']],
    ])
    chain.#ticks.push({ timeMs, tick })
    return chain
  }

  /** Mines a block with a swap that moves the pool to `tick`. */
  async swap(timeMs: number, tick: number): Promise<void> {
    const isDown = tick < (this.#ticks.at(-1)?.tick ?? 0)
    await this.#transact(timeMs, [[UNISWAP.pool, 'swap', [TRADER, isDown, 2n ** 100n, getSqrtPriceAt(tick), '0x']]])
    this.#ticks.push({ timeMs, tick })
  }

  async mine(timeMs: number): Promise<void> {
    await this.dev.call('evm_mine', { timestamp: timeMs / 1_000 })
  }

  /** @returns a function that removes all later blocks */
  async branch(): Promise<() => Promise<void>> {
    const [id, ticks] = [await this.dev.call('evm_snapshot'), [...this.#ticks]]
    return async () => {
      await this.dev.call('evm_revert', id)
      this.#ticks = ticks
    }
  }

  /** Computes a round's expected price from the swaps that were made, without querying the pool. */
  getPriceAt(startMs: number): Price {
    const seconds = Array.from({ length: 300 }, (_, index) => startMs - 1_000 * (index + 1))
    const ticks = seconds.map((ms) => this.#ticks.findLast(({ timeMs }) => timeMs <= ms)?.tick ?? Number.NaN)
    return computeExactPrice(Math.floor(ticks.reduce((sum, tick) => sum + tick) / 300))
  }

  async #transact(timeMs: number, calls: readonly (readonly [string, string, readonly unknown[]])[]): Promise<void> {
    const hashes: unknown[] = []
    for (const [to, functionName, args] of calls) {
      const data = encodeFunctionData({ abi: ABI, functionName, args })
      hashes.push(await this.dev.call('eth_sendTransaction', { from: TRADER, to, data, gas: '0x6acfc0' }))
    }
    await this.mine(timeMs)
    for (const hash of hashes) {
      const receipt = (await this.dev.call('eth_getTransactionReceipt', hash)) as { readonly status: string }
      assert.equal(receipt.status, '0x1')
    }
  }
}

/** Returns the square root of the price in the middle of a tick, as a Q64.96 fixed-point number. */
function getSqrtPriceAt(tick: number): bigint {
  return BigInt(Math.round(1.0001 ** ((tick + 0.5) / 2) * 2 ** 96))
}

interface BlockJson {
  readonly number: string
  readonly timestamp: string
}

/** The API key in the URL path of every {@link Provider}. */
export const KEY = 'k3y-of-the-provider'

/** An RPC provider for a chain, with an API key in its path. Fields can be changed at any time. */
export class Provider {
  url = ''
  /** The methods that have been called. */
  readonly requests: string[] = []
  chainId = 1
  /** How many blocks it is behind. */
  lag = 0
  /** The number of recent blocks whose state it has. */
  states = Infinity
  /**
   * How it responds to a call for a block whose state it doesn't have. `empty` and `later-state` are bugs of Erigon
   * (erigontech/erigon#5274 and #12977): the latter runs the call with the block's time and the newest state. `newest-block`
   * ignores the requested block altogether.
   */
  withoutState: 'error' | 'empty' | 'later-state' | 'newest-block' = 'error'
  /** Returns the `error` field of the response, or undefined to let the request through. */
  errorFor: (method: string) => unknown = () => undefined
  /** How many ticks it adds to each mean. */
  lie = 0
  /** How many requests its plan allows. */
  quota = Infinity
  /** Runs before each response. */
  before: (method: string) => Promise<void> | undefined = () => undefined
  readonly #dev: DevChain

  private constructor(dev: DevChain) {
    this.#dev = dev
  }

  static async start(t: TestContext, { dev }: UniswapChain): Promise<Provider> {
    const provider = new Provider(dev)
    const server = createServer((request, response) => {
      void json(request).then(async (body) => {
        const { id, method, params } = body as { id: number; method: string; params: unknown[] }
        const injected = provider.errorFor(method)
        if (injected !== undefined) return response.end(JSON.stringify({ jsonrpc: '2.0', id, error: injected }))
        const outcome = await provider.#handleCall(method, params).then(
          (result) => ({ result }),
          (error: RpcError) => ({ error: error.details }),
        )
        return response.end(JSON.stringify({ jsonrpc: '2.0', id, ...outcome }))
      })
    }).listen(0, '127.0.0.1')
    defer(t, () => server.close().closeAllConnections())
    await once(server, 'listening')
    provider.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/v3/${KEY}`
    return provider
  }

  async #handleCall(method: string, params: readonly unknown[]): Promise<unknown> {
    await this.before(method)
    // Providers repeat the URL in their errors.
    if (this.requests.push(method) > this.quota)
      throw new RpcError({ code: -32_000, message: `${this.url} is used up` })
    if (method === 'eth_chainId') return `0x${this.chainId.toString(16)}`
    const head = Number(await this.#dev.callForNumber('eth_blockNumber')) - this.lag
    if (params[0] === 'latest') return this.#dev.call(method, `0x${head.toString(16)}`, false)
    if (method !== 'eth_call') return this.#dev.call(method, ...params)
    const { blockHash } = params[1] as { readonly blockHash: string }
    const block = (await this.#dev.call('eth_getBlockByHash', blockHash, false)) as BlockJson | null
    if (block === null) throw new RpcError({ code: -32_000, message: 'header for hash not found' })
    if (head - Number(block.number) >= this.states) return this.#callWithoutState(params[0], block)
    const result = String(await this.#dev.call(method, ...params))
    // The fifth word is the sum at the start of the first round.
    let index = 0
    return result.replace(/(?<!^|^0).{64}/g, (word) =>
      index++ === 4
        ? BigInt.asUintN(256, BigInt(`0x${word}`) + BigInt(300 * this.lie))
            .toString(16)
            .padStart(64, '0')
        : word,
    )
  }

  async #callWithoutState(call: unknown, { timestamp }: BlockJson): Promise<unknown> {
    if (this.withoutState === 'error') throw new RpcError({ code: -32_000, message: 'missing trie node' })
    if (this.withoutState === 'empty') return '0x'
    const blockOverrides = this.withoutState === 'later-state' ? { time: timestamp } : {}
    return this.#dev.call('eth_call', call, 'latest', {}, blockOverrides)
  }
}
