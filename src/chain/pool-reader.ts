import { utcText } from '../lib/text.ts'
import { type Price, priceFromInteger } from '../protocol/price.ts'
import { type ChainClient, ChainError } from './chain-client.ts'
import { UNISWAP, priceAtTick } from '../protocol/uniswap-v3.ts'

/** Ethereum has at most one block in this time. */
export const SLOT_MS = 12_000
/** How far back a block has prices: the pool keeps an observation of each of the last 723 blocks with a swap. */
const REACH_MS = 8_100_000
/** The selector of `observe(uint32[])`. */
const OBSERVE = '0x883bdbfd'
/** How servers say that they lack the state of a block. */
const NO_STATE = / with ".*(?:trie|state|prun|archiv|histor|range)/i
const NO_ARCHIVE = 'it is no archive node, and has prices of about two hours only'

export interface Block {
  readonly number: number
  readonly hash: string
  readonly timeMs: number
}

export interface ComputedPrice {
  /** The start of its round, milliseconds since the Unix epoch. */
  readonly startMs: number
  /** Undefined if the pool has none, as before it existed. */
  readonly price: Price | undefined
  /** The number of the block that was read. */
  readonly block: number
}

/** The server is of another chain. A fork of Ethereum has the same pool, with other prices. */
export class OtherChainError extends ChainError {}

/** Computes prices of the source `uniswap-v3` from what an Ethereum server answers. All methods throw {@link ChainError}. */
export class PoolReader {
  readonly #client: Pick<ChainClient, 'host' | 'call' | 'number'>
  #isEthereum = false

  constructor(client: Pick<ChainClient, 'host' | 'call' | 'number'>) {
    this.#client = client
  }

  /** The first call also checks the chain. @throws {OtherChainError} */
  async newestBlock(): Promise<Block> {
    const chainId = this.#isEthereum ? UNISWAP.chainId : await this.#client.number('eth_chainId')
    this.#isEthereum = chainId === UNISWAP.chainId
    if (this.#isEthereum) return this.#block('latest')
    const { host } = this.#client
    throw new OtherChainError(`${host} is of the chain ${chainId}, and not of Ethereum's mainnet, which is chain 1`)
  }

  /**
   * Yields the prices of rounds, as many at a time as one block has. Those of the last two hours need no archive.
   *
   * @param starts - of the rounds, in descending order: whole seconds in milliseconds, none after `newest`
   */
  async *prices(starts: readonly number[], newest: Block): AsyncGenerator<readonly ComputedPrice[], undefined> {
    let block = newest
    let reachMs = REACH_MS
    for (let next = 0; next < starts.length;) {
      const newestMs = starts[next] as number
      block = await this.#blockAfter(newestMs, { from: block, withinMs: reachMs })
      // A time without blocks has no observations either.
      const oldestMs = (block.timeMs > newestMs + reachMs ? newestMs : block.timeMs) - reachMs
      let end = next + 1
      while ((starts[end] ?? -Infinity) >= oldestMs) end++
      const observed = await this.#observe(starts.slice(next, end), block)
      if (observed === 'forgotten' && reachMs > 0) {
        // The pool kept fewer observations in its first months.
        reachMs = reachMs > 4 * SLOT_MS ? reachMs / 2 : 0
        continue
      }
      if (observed === 'no-pool') end = starts.length
      const [prices, { number }] = [typeof observed === 'string' ? [] : observed, block]
      yield starts.slice(next, end).map((startMs, index) => ({ startMs, price: prices[index], block: number }))
      next = end
    }
  }

  /** A block that is not before a time, and within `withinMs` of it, or the first one. @param options - `from`: a later one */
  async #blockAfter(
    timeMs: number,
    { from, withinMs }: { readonly from: Block; readonly withinMs: number },
  ): Promise<Block> {
    const aimMs = timeMs + withinMs / 16
    let after = from
    let before: Block | undefined
    for (let first = 0; after.timeMs > timeMs + withinMs && after.number > first;) {
      // Slots without a block make the first guess too early.
      const blockMs = before === undefined ? SLOT_MS : (after.timeMs - before.timeMs) / (after.number - before.number)
      const guess = Math.max(first, after.number - Math.ceil((after.timeMs - aimMs) / blockMs))
      const block = await this.#block(`0x${guess.toString(16)}`)
      if (block.timeMs >= timeMs) after = block
      else [before, first] = [block, guess + 1]
    }
    return after
  }

  async #block(tag: string): Promise<Block> {
    const answer = await this.#ask('eth_getBlockByNumber', tag, false)
    const { number, hash, timestamp } = (answer ?? {}) as Readonly<Record<string, unknown>>
    const block = { number: Number(number), hash: String(hash), timeMs: Number(timestamp) * 1_000 }
    const isAsked = tag === 'latest' ? Number.isSafeInteger(block.number) : block.number === Number(tag)
    if (isAsked && Number.isSafeInteger(block.timeMs)) return block
    const which = tag === 'latest' ? 'newest block' : `block ${Number(tag)}: ${NO_ARCHIVE}`
    throw new ChainError(`${this.#client.host} has no ${which}`)
  }

  /** @returns `forgotten` if the pool has no observation that is old enough for the last one; `no-pool` before it existed */
  async #observe(
    starts: readonly number[],
    block: Block,
  ): Promise<readonly (Price | undefined)[] | 'forgotten' | 'no-pool'> {
    const times = starts.flatMap((startMs) => [startMs - UNISWAP.windowMs, startMs])
    const words = [32, times.length, ...times.map((timeMs) => (block.timeMs - timeMs) / 1_000)]
    const data = OBSERVE + words.map((word) => word.toString(16).padStart(64, '0')).join('')
    let result: unknown
    try {
      // By its hash: behind a load balancer, or after a reorganisation, its number can be that of a block of another time.
      result = await this.#ask('eth_call', { to: UNISWAP.pool, data }, { blockHash: block.hash })
    } catch (error) {
      // The pool reverts with "OLD".
      const { message, data: returned = '' } = error as ChainError
      if (/\bOLD\b/.test(message) || returned.includes('4f4c44')) return 'forgotten'
      throw error
    }
    if (result === '0x') return 'no-pool'
    // Two offsets, and two lists with their lengths: the first has the sums of the tick over all seconds.
    const answered = /^0x[0-9a-f]+$/i.test(String(result)) ? (String(result).slice(2).match(/.{64}/g) ?? []) : []
    if (answered.length !== 4 + 2 * times.length) {
      throw new ChainError(
        `${this.#client.host} does not answer for the time ${utcText(block.timeMs)} as the pool does`,
      )
    }
    const sumAt = (index: number): bigint => BigInt.asIntN(56, BigInt(`0x${answered[3 + index]}`))
    return starts.map((_, index) => {
      const tick = Math.floor(Number(sumAt(2 * index + 1) - sumAt(2 * index)) / (UNISWAP.windowMs / 1_000))
      // No pool has greater ticks, whose powers would take for ever.
      const price = priceFromInteger(Math.abs(tick) < 2 ** 20 ? priceAtTick(tick) : 0n)
      return typeof price === 'bigint' ? price : undefined
    })
  }

  async #ask(method: string, ...params: readonly unknown[]): Promise<unknown> {
    try {
      return await this.#client.call(method, ...params)
    } catch (error) {
      const { message } = error as ChainError
      throw NO_STATE.test(message) ? new ChainError(`${message}: ${NO_ARCHIVE}`) : error
    }
  }
}
