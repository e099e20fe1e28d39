import type { Clock } from '../../lib/clock.ts'
import type { PairResult } from '../fetch/price-source.ts'
import { type Listing, countRequests } from './file-listings.ts'
import type { MarketResults } from './file-prices.ts'
import type { RetryBudget } from './retry-budget.ts'

/** Access to the sources in GP_SOURCEFILE. */
export interface Markets {
  readonly listings: readonly Listing[]
  /** Never rejects. Identical requests are shared while they are running. */
  fetch(listing: Listing, signal: AbortSignal): Promise<PairResult>
  /** Whether the source's rate limit allows `count` requests now, including this one. */
  hasTurns(listing: Listing, count: number): boolean
}

/** Sends the file's requests in one round, remembers their results, and charges their retries to the budget. */
export class FileRequests {
  readonly #clock: Clock
  readonly #markets: Markets
  readonly #budget: RetryBudget
  readonly #results = new Map<Listing, PairResult>()
  /** When each of those results arrived, on the monotonic clock. */
  readonly #receivedAtMs = new Map<Listing, number>()
  /** By request key. */
  readonly #runningRetries = new Map<string, { readonly source: string; readonly done: Promise<void> }>()

  constructor(clock: Clock, markets: Markets, budget: RetryBudget) {
    this.#clock = clock
    this.#markets = markets
    this.#budget = budget
  }

  /** The latest result of each listing, however old it is. */
  get results(): MarketResults {
    return this.#results
  }

  hasFailed(listing: Listing): boolean {
    const result = this.#results.get(listing)
    return result !== undefined && 'reason' in result
  }

  /**
   * Returns Infinity if there is no price. It uses both clocks, because the wall clock can be set back, and the monotonic clock stops
   * while the machine is suspended.
   */
  getPriceAgeMs(listing: Listing): number {
    const result = this.#results.get(listing)
    const receivedAtMs = this.#receivedAtMs.get(listing)
    if (result === undefined || receivedAtMs === undefined || 'reason' in result) return Infinity
    const { wallMs, monoMs } = this.#clock.now()
    return Math.max(Math.abs(wallMs - result.observedAtMs), monoMs - receivedAtMs)
  }

  /** Sends a request for a caller's first attempt, which the budget never prevents. */
  async send(listing: Listing, signal: AbortSignal): Promise<PairResult> {
    const hadFailed = this.hasFailed(listing)
    const result = await this.#fetch(listing, signal)
    // Other signers can trigger these requests, and must not be able to keep delaying the source's retries with one that always fails.
    const hasFailedAgain = hadFailed && 'reason' in result
    if (!isPostponed(result) && !hasFailedAgain) this.#recordOutcome(listing, hadFailed)
    return result
  }

  /** @param group - listings that are needed together. If a market and its conversion have one source, each needs a turn there */
  canRetry(listing: Listing, group: readonly Listing[] = [listing]): boolean {
    if (this.#runningRetries.has(listing.requestKey)) return true
    const runningCount = [...this.#runningRetries.values()].filter(({ source }) => source === listing.source).length
    if (this.hasFailed(listing) && !this.#budget.isDue(listing, runningCount)) return false
    return (
      this.#budget.countRetriesLeft(listing) > 0 &&
      this.#markets.hasTurns(listing, countRequests(group, listing.source))
    )
  }

  /** Repeats a request, and updates the results of all listings that share it. */
  retry(listing: Listing, signal: AbortSignal): Promise<void> {
    const { source, requestKey } = listing
    const running = this.#runningRetries.get(requestKey)
    if (running !== undefined) return running.done

    if (this.#budget.countRetriesLeft(listing) <= 0) {
      const reason = `${source} is not asked again in this round, to save its quota`
      // This replaces the listing's old price, which must not get into a new median.
      this.#results.set(listing, { pair: listing.market, reason })
      return Promise.resolve()
    }

    const done = this.#sendRetry(listing, signal).finally(() => this.#runningRetries.delete(requestKey))
    this.#runningRetries.set(requestKey, { source, done })
    return done
  }

  async #sendRetry(listing: Listing, signal: AbortSignal): Promise<void> {
    const hadFailed = this.hasFailed(listing)
    const sharing = this.#markets.listings.filter(
      (other) => other !== listing && other.requestKey === listing.requestKey,
    )
    // The first listing sends the request. Another one may belong to a source that has no turn under its rate limit.
    const results = await Promise.all([listing, ...sharing].map((other) => this.#fetch(other, signal)))
    if (results.some(isPostponed)) return
    this.#budget.charge(listing)
    this.#recordOutcome(listing, hadFailed)
  }

  async #fetch(listing: Listing, signal: AbortSignal): Promise<PairResult> {
    const result = await this.#markets.fetch(listing, signal)
    signal.throwIfAborted()
    this.#results.set(listing, result)
    this.#receivedAtMs.set(listing, this.#clock.now().monoMs)
    return result
  }

  #recordOutcome(listing: Listing, hadFailed: boolean): void {
    if (this.hasFailed(listing)) {
      const failed = this.#markets.listings.filter((other) => other.source === listing.source && this.hasFailed(other))
      this.#budget.recordFailure(listing, countRequests(failed, listing.source))
      if (!this.#markets.hasTurns(listing, 1)) this.#budget.recordRateLimit(listing)
    } else if (hadFailed) {
      this.#budget.recordRecovery(listing)
    }
  }
}

function isPostponed(result: PairResult): boolean {
  return 'reason' in result && result.isPostponed === true
}
