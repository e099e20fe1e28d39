import { formatUtcTime } from '../lib/text.ts'
import { type Price, integerToPrice } from '../protocol/price.ts'
import { UNISWAP, computePriceAtTick } from '../protocol/uniswap-v3.ts'
import { type ChainClient, ChainError } from './chain-client.ts'
import {
  SLOT0_CALL,
  decodeObservationIndex,
  decodeObservationTimeMs,
  decodeTickCumulatives,
  encodeObservations,
  encodeObserve,
} from './pool-abi.ts'

/** Ethereum has at most one block in this time. */
export const ETHEREUM_SLOT_MS = 12_000
/** How far back a block has prices: the pool keeps an observation of each of the last 723 blocks with a swap. */
const MAX_LOOKBACK_MS = 8_100_000
/** No pool's tick can be greater than this, or less than its negative. */
const MAX_TICK = 887_272

const NO_ARCHIVE = 'it is not an archive node, which prices older than about two hours require'
const NOT_SYNCED = 'it is missing the state of its newest block, so it may still be syncing'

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

/** `overwritten`: the pool no longer has an observation that is old enough. `no-pool`: the pool did not exist yet. */
type Observed = readonly (Price | undefined)[] | 'overwritten' | 'no-pool'

/** The server is of another chain. A fork of Ethereum has the same pool, with other prices. */
export class OtherChainError extends ChainError {}

/** Computes prices of the source `uniswap-v3` from what an Ethereum server answers. All methods throw {@link ChainError}. */
export class PoolReader {
  readonly #client: Pick<ChainClient, 'host' | 'call' | 'callForNumber'>
  #isEthereum = false
  #hasCheckedPastState = false

  constructor(client: Pick<ChainClient, 'host' | 'call' | 'callForNumber'>) {
    this.#client = client
  }

  /** The first call also checks the chain. @throws {OtherChainError} */
  async getNewestBlock(): Promise<Block> {
    const chainId = this.#isEthereum ? UNISWAP.chainId : await this.#client.callForNumber('eth_chainId')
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
  async *computePrices(starts: readonly number[], newest: Block): AsyncGenerator<readonly ComputedPrice[], undefined> {
    let block = newest
    let reachMs = MAX_LOOKBACK_MS
    for (let next = 0; next < starts.length;) {
      const newestMs = starts[next] as number
      block = await this.#blockAfter(newestMs, { from: block, withinMs: reachMs })
      // A time without blocks has no observations either.
      const oldestMs = (block.timeMs > newestMs + reachMs ? newestMs : block.timeMs) - reachMs
      let end = next + 1
      while ((starts[end] ?? -Infinity) >= oldestMs) end++
      const observed = await this.#readPrices(starts.slice(next, end), block, block.number === newest.number)
      if (observed === 'overwritten' && reachMs > 0) {
        // The pool kept fewer observations in its first months.
        reachMs = reachMs > 4 * ETHEREUM_SLOT_MS ? reachMs / 2 : 0
        continue
      }
      if (observed === 'no-pool') end = starts.length
      const prices = typeof observed === 'string' ? [] : observed
      const { number } = block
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
      const blockMs =
        before === undefined ? ETHEREUM_SLOT_MS : (after.timeMs - before.timeMs) / (after.number - before.number)
      const guess = Math.max(first, after.number - Math.ceil((after.timeMs - aimMs) / blockMs))
      const block = await this.#block(`0x${guess.toString(16)}`)
      if (block.timeMs >= timeMs) after = block
      else [before, first] = [block, guess + 1]
    }
    return after
  }

  async #block(tag: string): Promise<Block> {
    const result = await this.#client.call('eth_getBlockByNumber', tag, false).catch((error: unknown) => {
      throw explainMissingState(error, tag === 'latest')
    })
    const { number, hash, timestamp } = (result ?? {}) as Readonly<Record<string, unknown>>
    const block = { number: Number(number), hash: String(hash), timeMs: Number(timestamp) * 1_000 }
    const isAsked = tag === 'latest' ? Number.isSafeInteger(block.number) : block.number === Number(tag)
    if (isAsked && Number.isSafeInteger(block.timeMs)) return block
    const which = tag === 'latest' ? 'newest block' : `block ${Number(tag)}: ${NO_ARCHIVE}`
    throw new ChainError(`${this.#client.host} has no ${which}`)
  }

  async #readPrices(starts: readonly number[], block: Block, isNewest: boolean): Promise<Observed> {
    try {
      const observed = await this.#observe(starts, block)
      if (!isNewest && !this.#hasCheckedPastState && typeof observed !== 'string') {
        await this.#checkNewestObservation(block)
        this.#hasCheckedPastState = true
      }
      return observed
    } catch (error) {
      throw explainMissingState(error, isNewest)
    }
  }

  async #observe(starts: readonly number[], block: Block): Promise<Observed> {
    const times = starts.flatMap((startMs) => [startMs - UNISWAP.windowMs, startMs])
    let result: unknown
    try {
      result = await this.#callPool(encodeObserve(times.map((timeMs) => (block.timeMs - timeMs) / 1_000)), block)
    } catch (error) {
      if (isOldRevert(error)) return 'overwritten'
      throw error
    }
    if (result === '0x') {
      // Calling an address without code returns nothing, but so does Erigon when it has pruned the state.
      if (times.every((timeMs) => timeMs < UNISWAP.createdMs + UNISWAP.windowMs)) return 'no-pool'
      throw this.#createStateError('returns nothing', block)
    }
    const cumulatives = decodeTickCumulatives(result, times.length) ?? this.#failMalformed(block)
    if (!cumulatives.every((cumulative) => isPossibleCumulative(cumulative, block))) {
      throw this.#createStateError('returns a later state', block)
    }
    return starts.map((_, index) =>
      computePrice(cumulatives[2 * index] as bigint, cumulatives[2 * index + 1] as bigint),
    )
  }

  /**
   * Detects a server that ignores the requested block and runs every call on its newest one. Its results look plausible, unlike
   * those that {@link isPossibleCumulative} rejects. The check costs two requests, so it is made only for the first past block.
   */
  async #checkNewestObservation(block: Block): Promise<void> {
    const slot0 = await this.#callPool(SLOT0_CALL, block)
    const index = decodeObservationIndex(slot0) ?? this.#failMalformed(block)
    const observation = await this.#callPool(encodeObservations(index), block)
    const observedMs = decodeObservationTimeMs(observation) ?? this.#failMalformed(block)
    if (observedMs > block.timeMs) throw this.#createStateError('returns a later state', block)
  }

  /** Specifies the block by its hash. Behind a load balancer or after a reorganization, its number may refer to another block. */
  #callPool(data: string, block: Block): Promise<unknown> {
    return this.#client.call('eth_call', { to: UNISWAP.pool, data }, { blockHash: block.hash })
  }

  #createStateError(behavior: string, { number, timeMs }: Block): ChainError {
    const message = `${this.#client.host} ${behavior} for the pool at block ${number} (${formatUtcTime(timeMs)})`
    return new ChainError(message, { kind: 'missing-state' })
  }

  #failMalformed({ number, timeMs }: Block): never {
    throw new ChainError(
      `${this.#client.host} returns a malformed result for the pool at block ${number} (${formatUtcTime(timeMs)})`,
    )
  }
}

/** Whether the pool reverted with the reason `OLD`. Some servers return the reason only as bytes. */
function isOldRevert(error: unknown): boolean {
  return error instanceof ChainError && (/\bOLD\b/.test(error.message) || error.data?.includes('4f4c44') === true)
}

/**
 * Some Erigon versions run a call with the requested block's header but with a later state. The pool's newest observation is then
 * in the future, and its 32-bit clock wraps around: it adds 136 years at the current tick, which is far more than its age allows.
 */
function isPossibleCumulative(tickCumulative: bigint, block: Block): boolean {
  const ageSeconds = (block.timeMs - UNISWAP.createdMs) / 1_000
  return Math.abs(Number(tickCumulative)) <= MAX_TICK * ageSeconds
}

/** Computes a price from the cumulative ticks at the start and the end of its window. */
function computePrice(startCumulative: bigint, endCumulative: bigint): Price | undefined {
  const tick = Math.floor(Number(endCumulative - startCumulative) / (UNISWAP.windowMs / 1_000))
  if (Math.abs(tick) > MAX_TICK) return undefined
  const price = integerToPrice(computePriceAtTick(tick))
  return typeof price === 'bigint' ? price : undefined
}

/** Adds the likely cause to an error about missing state. Other errors are returned unchanged. */
function explainMissingState(error: unknown, isNewestBlock: boolean): unknown {
  if (!(error instanceof ChainError) || error.kind !== 'missing-state') return error
  return new ChainError(`${error.message}: ${isNewestBlock ? NOT_SYNCED : NO_ARCHIVE}`, { kind: error.kind })
}
