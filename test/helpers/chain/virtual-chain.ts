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
  /** The time between blocks. */
  readonly blockMs?: number
  /** Whether it mines a block immediately for each transaction, and at no other time. */
  readonly isOnDemand?: boolean
  /** Returns the base fee of a block at this time, in gwei. */
  readonly baseFee?: (atMs: number) => number
  /** A rollup's L1 data fee per transaction, in wei. */
  readonly rollupFee?: bigint
}

/** A mined transaction, whether or not it succeeded. */
export interface Payment {
  readonly hash: Hex
  readonly from: Address
  readonly to: Address
  /** When the price was observed, in milliseconds since the Unix epoch. */
  readonly observedAt: number
  readonly nonce: bigint
  readonly blockMs: number
  /** The price that the feed stored after the block. */
  readonly stored: FeedPrice | undefined
}

interface Pooled {
  readonly hash: string
  readonly tip: bigint
  readonly limit: bigint
}

/** An Anvil chain whose blocks follow a virtual clock, with its own transaction pool. */
export class VirtualChain {
  readonly dev: DevChain
  readonly setting: Required<ChainSetting>
  readonly payments: Payment[] = []
  /** Whether it mines blocks. */
  isRunning = true
  /** How far the chain's time is ahead of the local wall clock. */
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
    // Each deployment mines a block, which advances the chain's time by one second.
    const dev = await startDevChain(t, { time: clock.now().wallMs / 1_000 - 100, chainId: all.chainId })
    return new VirtualChain(dev, clock, all)
  }

  /** Mines the blocks that are due by the virtual clock, and returns the number of the newest block. */
  getNewestBlock(): Promise<number> {
    this.#making = this.#making.then(() => this.#makeBlocks())
    return this.#making
  }

  async #makeBlocks(): Promise<number> {
    // The earlier blocks contain the contract deployments.
    this.#number ||= Number(await this.dev.callForNumber('eth_blockNumber'))
    const { blockMs, isOnDemand } = this.setting
    const dueMs = Math.floor((this.#nowMs - this.#blockMs) / blockMs) * blockMs
    if (!this.isRunning) this.#hasHalted = true
    else if (!isOnDemand && dueMs > 0) {
      const [firstMs, lastMs] = [this.#blockMs + blockMs, this.#blockMs + dueMs]
      // The other blocks would be empty. After a halt, no blocks are mined for the time that was missed.
      if (this.#pool.size > 0 && firstMs < lastMs - blockMs && !this.#hasHalted) await this.#mine(firstMs)
      this.#hasHalted = false
      if (firstMs < lastMs) await this.#mine(lastMs - blockMs)
      await this.#mine(lastMs)
    }
    return this.#number
  }

  /** The age of the newest block. */
  get ageMs(): number {
    return this.#nowMs - this.#blockMs
  }

  /**
   * Accepts a transaction as geth does.
   *
   * @throws {RpcError}
   */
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

  /** Returns the nonce after an account's pending transactions. Like geth, and unlike anvil, it includes underpriced ones. */
  async getPendingNonce(address: Address): Promise<bigint> {
    let nonce = await this.dev.callForNumber('eth_getTransactionCount', address, 'pending')
    while (this.#pool.has(`${address} ${nonce}`)) nonce++
    return nonce
  }

  /** Drops all transactions that haven't been mined. */
  async emptyPool(): Promise<void> {
    await this.dev.call('anvil_dropAllTransactions')
    this.#pool.clear()
  }

  /** Removes the newest blocks and their transactions, like a reorg. */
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
