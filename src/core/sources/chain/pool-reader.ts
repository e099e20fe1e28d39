import * as v from 'valibot'
import { formatUtcTime } from '../../../lib/text.ts'
import { type Price, integerToPrice, isPriceParseError } from '../../../protocol/price.ts'
import { UNISWAP, computePriceAtTick } from '../../../protocol/uniswap-v3.ts'
import { type ChainClient, ChainError } from './chain-client.ts'
import {
  SLOT0_CALL,
  decodeObservationIndex,
  decodeObservationTimeMs,
  decodeTickCumulatives,
  encodeObservations,
  encodeObserve,
} from './pool-abi.ts'

/** Ethereum divides time into slots of this length, and produces at most one block in each. */
export const ETHEREUM_SLOT_MS = 12_000
/**
 * How far before a block's time we can read prices from that block. The Uniswap pool keeps an observation (a price sample) for each of the
 * last 723 blocks with a swap, which covers at least 8,664 s. Our limit is lower, to leave room for the price's averaging window.
 */
const MAX_LOOKBACK_MS = 8_100_000
/** Uniswap's limit for the absolute value of a tick. Ticks and observations are explained in pool-abi.ts. */
const MAX_TICK = 887_272
/** The revert reason `OLD` in hexadecimal. See {@link isOldRevert}. */
const OLD_REASON_HEX = '4f4c44'

const NOT_AN_ARCHIVE_NODE = 'it is not an archive node, which is required for prices older than about two hours'
const NOT_SYNCED = 'it is missing the state of its newest block, so it may still be syncing'

const BlockFieldSchema = v.nullish(v.union([v.string(), v.number()]))

/** An endpoint returns null for an unknown block. This schema converts null, or a block with a nested field, to an empty block. */
const BlockSchema = v.fallback(
  v.object({ number: BlockFieldSchema, hash: BlockFieldSchema, timestamp: BlockFieldSchema }),
  {},
)

export interface Block {
  readonly number: number
  readonly hash: string
  readonly timeMs: number
}

export interface ComputedPrice {
  /** The start of the round, as a Unix timestamp. */
  readonly startMs: number
  /** Undefined if the pool has no price for that time, for example because it didn't exist yet. */
  readonly price: Price | undefined
  /** The number of the block that the price was read from. */
  readonly block: number
}

/** The prices for the requested rounds, or the reason why they can't be read from a block. */
type ObserveResult =
  | readonly (Price | undefined)[]
  /** The pool no longer had an observation that is old enough. */
  | 'overwritten'
  /** The pool didn't exist yet. */
  | 'no-pool'

type RpcClient = Pick<ChainClient, 'host' | 'call' | 'callForNumber'>

/**
 * Computes the prices of the source `uniswap-v3` by reading the pool through an Ethereum RPC endpoint. The price of a round is the
 * pool's time-weighted average price over a fixed window that ends when the round starts.
 *
 * All methods throw {@link ChainError}.
 */
export class PoolReader {
  readonly #client: RpcClient
  #hasCheckedChain = false
  #hasCheckedPastState = false

  constructor(client: RpcClient) {
    this.#client = client
  }

  /**
   * Returns the newest block. The first call also checks that the endpoint serves Ethereum mainnet, because a fork of Ethereum has the
   * same pool with different prices. For any other chain, it throws an error with the code `wrong-chain`.
   */
  async getNewestBlock(): Promise<Block> {
    if (!this.#hasCheckedChain) {
      const chainId = await this.#client.callForNumber('eth_chainId')
      if (chainId !== UNISWAP.chainId) {
        const message = `${this.#client.host} serves chain ${chainId} instead of Ethereum mainnet (chain 1)`
        throw new ChainError(message, { code: 'wrong-chain' })
      }
      this.#hasCheckedChain = true
    }
    return this.#fetchBlock('latest')
  }

  /**
   * Yields the prices of rounds in batches. Each batch contains as many rounds as can be read from one block. Rounds that are more than
   * about two hours old require an archive node.
   *
   * @param roundStarts - Unix timestamps in milliseconds, newest first. Each must be a whole second, and not after `newestBlock`.
   */
  async *computePrices(
    roundStarts: readonly number[],
    newestBlock: Block,
  ): AsyncGenerator<readonly ComputedPrice[], undefined> {
    let block = newestBlock
    let lookbackMs = MAX_LOOKBACK_MS
    let batchStart = 0
    while (batchStart < roundStarts.length) {
      const newestStartMs = roundStarts[batchStart] as number
      block = await this.#findBlockAfter(newestStartMs, { laterBlock: block, toleranceMs: lookbackMs })

      // A block beyond the tolerance is the first one after the round's start. Without blocks, no observations were overwritten in that gap.
      const isAfterGap = block.timeMs > newestStartMs + lookbackMs
      const oldestStartMs = (isAfterGap ? newestStartMs : block.timeMs) - lookbackMs
      let batchEnd = batchStart + 1
      while ((roundStarts[batchEnd] ?? -Infinity) >= oldestStartMs) batchEnd++

      const isNewestBlock = block.number === newestBlock.number
      const result = await this.#readPrices(roundStarts.slice(batchStart, batchEnd), block, isNewestBlock)
      if (result === 'overwritten' && lookbackMs > 0) {
        // The pool kept fewer observations during its first months, so we retry with half the lookback, and finally with none.
        lookbackMs = lookbackMs > 4 * ETHEREUM_SLOT_MS ? lookbackMs / 2 : 0
        continue
      }
      // If the pool didn't exist yet in these rounds, then none of the older rounds has a price either.
      if (result === 'no-pool') batchEnd = roundStarts.length

      const prices = typeof result === 'string' ? [] : result
      const blockNumber = block.number
      const batch = roundStarts.slice(batchStart, batchEnd)
      yield batch.map((startMs, index) => ({ startMs, price: prices[index], block: blockNumber }))
      batchStart = batchEnd
    }
  }

  /**
   * Finds a block at or after `timeMs`, and at most `toleranceMs` later. If no block is that close, it returns the first block after
   * `timeMs`. This is an interpolation search that goes backwards from `laterBlock`.
   */
  async #findBlockAfter(
    timeMs: number,
    { laterBlock, toleranceMs }: { readonly laterBlock: Block; readonly toleranceMs: number },
  ): Promise<Block> {
    // Aiming a little after `timeMs` (by a sixteenth of the tolerance) makes it less likely that a guess is too early.
    const targetMs = timeMs + toleranceMs / 16
    let upper = laterBlock
    // The block that we want lies between `lower`, which is too early, and `upper`, which is late enough.
    let lower: Block | undefined
    let minBlockNumber = 0
    while (upper.timeMs > timeMs + toleranceMs && upper.number > minBlockNumber) {
      // The first guess assumes one block per slot, so missed slots make it too early. Later guesses use the measured block time.
      let blockTimeMs = ETHEREUM_SLOT_MS
      if (lower !== undefined) blockTimeMs = (upper.timeMs - lower.timeMs) / (upper.number - lower.number)
      const guess = Math.max(minBlockNumber, upper.number - Math.ceil((upper.timeMs - targetMs) / blockTimeMs))

      const block = await this.#fetchBlock(`0x${guess.toString(16)}`)
      if (block.timeMs >= timeMs) {
        upper = block
      } else {
        lower = block
        minBlockNumber = guess + 1
      }
    }
    return upper
  }

  /** @param tag - `latest`, or a block number in hexadecimal */
  async #fetchBlock(tag: string): Promise<Block> {
    const isLatest = tag === 'latest'
    const result = await this.#client.call('eth_getBlockByNumber', tag, false).catch((error: unknown) => {
      throw explainMissingState(error, isLatest)
    })

    const { number, hash, timestamp } = v.parse(BlockSchema, result)
    const block = { number: Number(number), hash: String(hash), timeMs: Number(timestamp) * 1_000 }
    const isRequestedBlock = isLatest ? Number.isSafeInteger(block.number) : block.number === Number(tag)
    if (isRequestedBlock && Number.isSafeInteger(block.timeMs)) return block

    const { host } = this.#client
    if (isLatest) throw new ChainError(`${host} did not return its newest block`)
    throw new ChainError(`${host} does not have block ${Number(tag)}: ${NOT_AN_ARCHIVE_NODE}`)
  }

  async #readPrices(roundStarts: readonly number[], block: Block, isNewestBlock: boolean): Promise<ObserveResult> {
    try {
      const result = await this.#observe(roundStarts, block)
      const hasPrices = typeof result !== 'string'
      if (hasPrices && !isNewestBlock && !this.#hasCheckedPastState) {
        await this.#checkNewestObservation(block)
        this.#hasCheckedPastState = true
      }
      return result
    } catch (error) {
      throw explainMissingState(error, isNewestBlock)
    }
  }

  /** Calls the pool's `observe` function for the start and the end of each round's window. */
  async #observe(roundStarts: readonly number[], block: Block): Promise<ObserveResult> {
    const windowEdges = roundStarts.flatMap((startMs) => [startMs - UNISWAP.windowMs, startMs])
    const secondsAgos = windowEdges.map((timeMs) => (block.timeMs - timeMs) / 1_000)
    let result: unknown
    try {
      result = await this.#callPool(encodeObserve(secondsAgos), block)
    } catch (error) {
      if (isOldRevert(error)) return 'overwritten'
      throw error
    }

    if (result === '0x') {
      // An empty result normally means that the contract doesn't exist. But Erigon, an Ethereum client, also returns it for pruned state.
      if (windowEdges.every((timeMs) => timeMs < UNISWAP.createdMs + UNISWAP.windowMs)) return 'no-pool'
      throw this.#createResultError('nothing', block, 'missing-state')
    }
    const cumulatives = decodeTickCumulatives(result, windowEdges.length)
    if (cumulatives === undefined) throw this.#createResultError('a malformed result', block)
    if (!cumulatives.every((cumulative) => isPossibleCumulative(cumulative, block))) {
      throw this.#createResultError('a later state', block, 'missing-state')
    }

    return roundStarts.map((_, index) => {
      const startCumulative = cumulatives[2 * index] as bigint
      const endCumulative = cumulatives[2 * index + 1] as bigint
      return computePrice(startCumulative, endCumulative)
    })
  }

  /**
   * Detects a server that ignores the requested block and runs every call on its newest block. Such a server's results look plausible,
   * so {@link isPossibleCumulative} accepts them. This check costs two requests, so it is made only for the first past block.
   */
  async #checkNewestObservation(block: Block): Promise<void> {
    const index = decodeObservationIndex(await this.#callPool(SLOT0_CALL, block))
    if (index === undefined) throw this.#createResultError('a malformed result', block)

    const observedMs = decodeObservationTimeMs(await this.#callPool(encodeObservations(index), block))
    if (observedMs === undefined) throw this.#createResultError('a malformed result', block)
    if (observedMs > block.timeMs) throw this.#createResultError('a later state', block, 'missing-state')
  }

  /** Calls the pool at a block. We specify the block by hash, because behind a load balancer or after a reorg its number is ambiguous. */
  #callPool(data: string, block: Block): Promise<unknown> {
    return this.#client.call('eth_call', { to: UNISWAP.pool, data }, { blockHash: block.hash })
  }

  /** @param resultDescription - what the endpoint returned instead of a usable result */
  #createResultError(resultDescription: string, block: Block, code: 'missing-state' | 'other' = 'other'): ChainError {
    const time = formatUtcTime(block.timeMs)
    const message = `${this.#client.host} returned ${resultDescription} for the pool at block ${block.number} (${time})`
    return new ChainError(message, { code })
  }
}

/** Whether the pool reverted with the reason `OLD`, which means that the requested time is before its oldest observation. */
function isOldRevert(error: unknown): boolean {
  if (!(error instanceof ChainError)) return false
  // Some servers return the reason only as bytes.
  return /\bOLD\b/.test(error.message) || error.data?.includes(OLD_REASON_HEX) === true
}

/**
 * Whether the pool could have accumulated this value by the time of the block.
 *
 * Some Erigon versions run a call with the requested block's header but with a later state. The pool's newest observation is then
 * in the future, so the pool's 32-bit clock wraps around and adds 136 years' worth of ticks. The result is impossibly large.
 */
function isPossibleCumulative(tickCumulative: bigint, block: Block): boolean {
  const poolAgeSeconds = (block.timeMs - UNISWAP.createdMs) / 1_000
  return Math.abs(Number(tickCumulative)) <= MAX_TICK * poolAgeSeconds
}

/** Computes a price from the cumulative ticks at the start and the end of its window. */
function computePrice(startCumulative: bigint, endCumulative: bigint): Price | undefined {
  const meanTick = Math.floor(Number(endCumulative - startCumulative) / (UNISWAP.windowMs / 1_000))
  if (Math.abs(meanTick) > MAX_TICK) return undefined
  const price = integerToPrice(computePriceAtTick(meanTick))
  return isPriceParseError(price) ? undefined : price
}

/** Adds the likely cause to an error about missing state. Other errors are returned unchanged. */
function explainMissingState(error: unknown, isNewestBlock: boolean): unknown {
  if (!(error instanceof ChainError) || error.code !== 'missing-state') return error
  const likelyCause = isNewestBlock ? NOT_SYNCED : NOT_AN_ARCHIVE_NODE
  return new ChainError(`${error.message}: ${likelyCause}`, {
    code: error.code,
    publicMessage: `${error.publicMessage}: ${likelyCause}`,
  })
}
