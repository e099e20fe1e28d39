import { Transaction } from 'micro-eth-signer'
import type { TestContext } from 'node:test'
import type { Address } from '../../../src/protocol/address.ts'
import type { Hex } from '../../../src/protocol/hex.ts'
import { FeedContract, type FeedPrice } from '../../../src/addons/push/feed-contract.ts'
import { type DevChain, RpcError, startDevChain } from './dev-chain.ts'
import type { ManualClock } from '../manual-clock.ts'

const GWEI = 1e9

export interface ChainSetting {
  readonly chainId?: number
  /** Between blocks, milliseconds. */
  readonly blockMs?: number
  /** Whether it makes a block only for a transaction, at once. */
  readonly isOnDemand?: boolean
  /** Of a block at this time, gwei. */
  readonly baseFee?: (atMs: number) => number
  /** What a rollup takes for its main chain, wei for a transaction. */
  readonly rollupFee?: bigint
}

/** A transaction in a block, whatever its effect. */
export interface Payment {
  readonly hash: Hex
  readonly from: Address
  readonly to: Address
  /** Of the price: milliseconds since the Unix epoch. */
  readonly observedAt: number
  readonly nonce: bigint
  readonly blockMs: number
  /** What the feed had after the block. */
  readonly stored: FeedPrice | undefined
}

interface Pooled {
  readonly hash: string
  readonly tip: bigint
  readonly limit: bigint
}

/** An anvil whose blocks follow a virtual clock, and the pool of its transactions. */
export class VirtualChain {
  readonly dev: DevChain
  readonly setting: Required<ChainSetting>
  readonly payments: Payment[] = []
  /** Whether it makes blocks. */
  isRunning = true
  /** How much the wall clock of this machine is slow, milliseconds. */
  aheadMs = 0
  readonly #clock: ManualClock
  #blockMs: number
  #number = 0
  #hasHalted = false
  #making: Promise<number> = Promise.resolve(0)
  /** By sender and nonce. */
  readonly #pool = new Map<string, Pooled>()

  private constructor(dev: DevChain, clock: ManualClock, setting: Required<ChainSetting>) {
    this.dev = dev
    this.#clock = clock
    this.setting = setting
    this.#blockMs = clock.now().wallMs - 2 * setting.blockMs
  }

  static async start(t: TestContext, clock: ManualClock, setting: ChainSetting = {}): Promise<VirtualChain> {
    const all = { chainId: 31_337, blockMs: 12_000, isOnDemand: false, baseFee: () => 1, rollupFee: 0n, ...setting }
    // Deployments make blocks, a second each.
    const dev = await startDevChain(t, { time: clock.now().wallMs / 1_000 - 100, chainId: all.chainId })
    return new VirtualChain(dev, clock, all)
  }

  /** The number of the newest block, after the clock has advanced. */
  getNewestBlock(): Promise<number> {
    this.#making = this.#making.then(() => this.#makeBlocks())
    return this.#making
  }

  async #makeBlocks(): Promise<number> {
    // Contracts were deployed in earlier ones.
    this.#number ||= Number(await this.dev.callForNumber('eth_blockNumber'))
    const { blockMs, isOnDemand } = this.setting
    const dueMs = Math.floor((this.#nowMs - this.#blockMs) / blockMs) * blockMs
    if (!this.isRunning) this.#hasHalted = true
    else if (!isOnDemand && dueMs > 0) {
      const [firstMs, lastMs] = [this.#blockMs + blockMs, this.#blockMs + dueMs]
      // The others would be empty. After a halt, there are no blocks of earlier times.
      if (this.#pool.size > 0 && firstMs < lastMs - blockMs && !this.#hasHalted) await this.#mine(firstMs)
      this.#hasHalted = false
      if (firstMs < lastMs) await this.#mine(lastMs - blockMs)
      await this.#mine(lastMs)
    }
    return this.#number
  }

  /** How old the newest block is, milliseconds. */
  get ageMs(): number {
    return this.#nowMs - this.#blockMs
  }

  /** Accepts a transaction as geth does. @throws {RpcError} */
  async send(raw: Hex): Promise<unknown> {
    await this.getNewestBlock()
    const {
      raw: fields,
      sender,
      hash,
    } = Transaction.fromHex(raw) as unknown as {
      readonly raw: { readonly nonce: bigint; readonly maxFeePerGas: bigint; readonly maxPriorityFeePerGas: bigint }
      readonly sender: string
      readonly hash: string
    }
    const slot = `${sender} ${fields.nonce}`.toLowerCase()
    const [limit, tip] = [fields.maxFeePerGas, fields.maxPriorityFeePerGas]
    const earlier = this.#pool.get(slot)
    if (earlier?.hash === hash) throw createRpcError('already known')
    if (earlier !== undefined && (limit * 10n < earlier.limit * 11n || tip * 10n < earlier.tip * 11n)) {
      throw createRpcError('replacement transaction underpriced')
    }
    const result = await this.dev.call('eth_sendRawTransaction', raw)
    this.#pool.set(slot, { hash, tip, limit })
    if (this.setting.isOnDemand && this.isRunning) await this.#mine(this.#nowMs)
    return result
  }

  /** Loses all transactions that are in no block. */
  async emptyPool(): Promise<void> {
    await this.dev.call('anvil_dropAllTransactions')
    this.#pool.clear()
  }

  /** Removes the newest blocks, with their transactions, as a reorganisation does. */
  async removeBlocks(count: number): Promise<void> {
    await this.getNewestBlock()
    await this.dev.call('anvil_rollback', count)
    this.#number -= count
    const block = (await this.dev.call('eth_getBlockByNumber', 'latest', false)) as { readonly timestamp: Hex }
    const kept = this.payments.filter(({ blockMs }) => blockMs < (Number(block.timestamp) + 1) * 1_000)
    this.payments.splice(0, Infinity, ...kept)
  }

  async setBalance(address: Address, balance: bigint): Promise<void> {
    await this.dev.call('anvil_setBalance', address, `0x${balance.toString(16)}`)
  }

  get #nowMs(): number {
    return this.#clock.now().wallMs + this.aheadMs
  }

  async #mine(atMs: number): Promise<void> {
    const { baseFee, rollupFee } = this.setting
    this.#blockMs = atMs
    await this.dev.call('anvil_setNextBlockBaseFeePerGas', `0x${BigInt(Math.round(baseFee(atMs) * GWEI)).toString(16)}`)
    await this.dev.call('evm_mine', Math.floor(atMs / 1_000))
    this.#number++
    if (this.#pool.size === 0) return
    const tag: Hex = `0x${this.#number.toString(16)}`
    const block = (await this.dev.call('eth_getBlockByNumber', tag, true)) as {
      readonly transactions: readonly Mined[]
    }
    for (const { hash, from, to, nonce, input } of block.transactions) {
      this.#pool.delete(`${from} ${BigInt(nonce)}`)
      if (rollupFee > 0n)
        await this.setBalance(from, (await this.dev.callForNumber('eth_getBalance', from, tag)) - rollupFee)
      const observedAt = Number(BigInt(`0x${input.slice(74, 138)}`))
      const stored = await new FeedContract(this.dev, to).readLatestPrice(tag)
      this.payments.push({ hash, from, to, observedAt, nonce: BigInt(nonce), blockMs: atMs, stored })
    }
  }
}

interface Mined {
  readonly hash: Hex
  readonly from: Address
  readonly to: Address
  readonly nonce: Hex
  readonly input: string
}

export function createRpcError(message: string, code = -32_000): RpcError {
  return new RpcError({ code, message })
}
