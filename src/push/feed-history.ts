import { ChainError, isQuantity } from '../chain/chain-client.ts'
import type { Clock } from '../lib/clock.ts'
import { DAY_MS, HOUR_MS } from '../lib/time.ts'
import { type Block, type Chain, formatBlockTag } from './chain.ts'
import type { FeedContract } from './feed-contract.ts'
import type { FeedEvents } from './feed-events.ts'

/** How far back the events are read at startup, so that a restart doesn't clear an alert. */
export const LOOKBACK_MS = DAY_MS
/** The first guess at the number of blocks in that time. It is enough for Ethereum, and is doubled for faster chains. */
const FIRST_LOOKBACK_BLOCKS = 8_192
/** A range starts this many blocks early, because a reorg may have replaced blocks that were already read. */
const OVERLAP_BLOCKS = 8
/** Each range is read again after this time: a server that lags behind a load balancer omits events without an error. */
const REREAD_MS = 60_000
/** The most requests in one call of `read`, so that a long backlog doesn't slow down pushes. */
const MAX_REQUESTS_PER_READ = 4
/** Providers limit the number of blocks per request, some to as few as 10, so the range shrinks after each error. */
const MIN_RANGE_BLOCKS = 10
/** After this time without an error, large ranges are tried again, since the cause may have been an outage. */
const LIMIT_EXPIRY_MS = HOUR_MS
/** A range that is still unread after this time is reported. */
const OVERDUE_MS = 300_000

/** Blocks whose events have not been read yet. Both ends are inclusive. */
interface BlockRange {
  /** Undefined for the start of the lookback, until that block has been found. */
  first: number | undefined
  last: number
  /** When to read it, on the monotonic clock. */
  readonly dueMs: number
}

/**
 * Reads the events of a feed, which include prices that were submitted and overwritten between two polls.
 *
 * Every submission changes the stored round, so events are requested only for blocks in which the stored price changed.
 */
export class FeedHistory {
  readonly #clock: Clock
  readonly #chain: Chain
  readonly #contract: FeedContract
  /** Newest first. */
  #unread: BlockRange[] = []
  #lastPolledBlock: number | undefined
  #limit: { readonly blocks: number; readonly untilMs: number } | undefined
  #firstError: string | undefined

  constructor({ clock, chain }: { readonly clock: Clock; readonly chain: Chain }, contract: FeedContract) {
    this.#clock = clock
    this.#chain = chain
    this.#contract = contract
  }

  /** Explains why events are overdue, if they are. */
  get warning(): string | undefined {
    const { monoMs } = this.#clock.now()
    if (!this.#unread.some(({ dueMs }) => monoMs >= dueMs + OVERDUE_MS)) return undefined
    return (
      "some of the feed's events have not been read yet, so a forged price that was overwritten could go unnoticed. " +
      'Use an --rpc endpoint that supports eth_getLogs for thousands of blocks' +
      (this.#firstError === undefined ? '' : `. The first error was: ${this.#firstError}`)
    )
  }

  /** Records that the feed's stored price was read in this block, and whether it had changed since the previous poll. */
  recordPoll({ number }: Block, hasChanged: boolean): void {
    const previous = this.#lastPolledBlock
    const { monoMs } = this.#clock.now()
    this.#lastPolledBlock = number
    if (previous === undefined) {
      this.#unread.push({ first: undefined, last: number, dueMs: monoMs })
    } else if (hasChanged) {
      const range = { first: Math.max(0, Math.min(previous, number) - OVERLAP_BLOCKS), last: number }
      this.#unread.unshift({ ...range, dueMs: monoMs }, { ...range, dueMs: monoMs + REREAD_MS })
    }
  }

  /** Reads some of the ranges that are due. What can't be read now stays in the queue. */
  async read(): Promise<readonly FeedEvents[]> {
    const results: FeedEvents[] = []
    for (let requests = 0; requests < MAX_REQUESTS_PER_READ; requests++) {
      const range = this.#unread.find(({ dueMs }) => dueMs <= this.#clock.now().monoMs)
      if (range === undefined) break
      try {
        results.push(await this.#readNewestChunk(range))
      } catch (error) {
        if (!(error instanceof ChainError)) throw error
        this.#firstError ??= error.message
        break
      }
    }
    if (this.#unread.length === 0) this.#firstError = undefined
    return results
  }

  async #readNewestChunk(range: BlockRange): Promise<FeedEvents> {
    range.first ??= await this.#findLookbackStart(range.last)
    const { monoMs } = this.#clock.now()
    const blocks = this.#limit !== undefined && monoMs < this.#limit.untilMs ? this.#limit.blocks : Infinity
    const first = Math.max(range.first, range.last - blocks + 1)
    try {
      const events = await this.#contract.readEvents(first, range.last)
      range.last = first - 1
      if (first === range.first) this.#unread = this.#unread.filter((other) => other !== range)
      return events
    } catch (error) {
      // Some providers use the same error code for a range that is too large as for their rate limit.
      if (error instanceof ChainError && (!error.isTemporary || error.kind === 'rate-limited')) {
        const fewerBlocks = Math.max(MIN_RANGE_BLOCKS, Math.ceil((range.last - first + 1) / 4))
        this.#limit = { blocks: fewerBlocks, untilMs: monoMs + LIMIT_EXPIRY_MS }
      }
      throw error
    }
  }

  /** Finds a block that is at least {@link LOOKBACK_MS} old, or the first block of the chain. */
  async #findLookbackStart(newest: number): Promise<number> {
    for (let distance = FIRST_LOOKBACK_BLOCKS; distance < newest; distance *= 2) {
      const block = await this.#chain.call('eth_getBlockByNumber', formatBlockTag(newest - distance), false)
      const { timestamp } = (block ?? {}) as { readonly timestamp?: unknown }
      if (!isQuantity(timestamp)) throw new ChainError(`the RPC endpoint doesn't have block ${newest - distance}`)
      if (Number(timestamp) * 1_000 <= this.#clock.now().wallMs - LOOKBACK_MS) return newest - distance
    }
    return 0
  }
}
