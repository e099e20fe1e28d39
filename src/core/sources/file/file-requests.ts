import type { Clock } from '../../../lib/clock.ts'
import type { PairResult, SourceObservation } from '../../fetch/price-source.ts'
import { type Listing, countRequests } from './file-listings.ts'
import type { MarketResults } from './file-prices.ts'
import { RATIONED_INTERVAL_MS, type RetryBudget } from './retry-budget.ts'

/** A pair never has to look further back, or wait longer, for a response to a rationed request. */
const MAX_RATIONED_DISTANCE_MS = RATIONED_INTERVAL_MS / 2
/** How often a pair polls while it waits for a rationed request. Checking a proposal may bring a response sooner. */
const POLL_INTERVAL_MS = 250

/** Access to the sources in GP_SOURCEFILE. */
export interface Markets {
  readonly listings: readonly Listing[]
  /** Never rejects. Identical requests are shared while they are running. */
  fetch(listing: Listing, signal: AbortSignal): Promise<PairResult>
  /** Returns the time until the source's rate limit allows `count` requests, including this one. */
  getWaitMs(listing: Listing, count: number): number
}

/**
 * Sends the file's requests in one round, remembers their results, and charges their retries to the budget.
 *
 * {@link RetryBudget} limits how often a failed request is retried. Requests to the working sources are repeated only
 * when enough of the failed ones have recovered, or if the prices disagree.
 *
 * Under a tight rate limit or persistent errors, pairs are fetched in turn. A shared URL that would then exceed its
 * budget is requested once a minute, so a price can be computed from responses that arrived about 30 seconds apart.
 */
export class FileRequests {
  readonly #clock: Clock
  readonly #markets: Markets
  readonly #budget: RetryBudget
  readonly #results = new Map<Listing, PairResult>()
  /** When each result arrived, on the monotonic clock. */
  readonly #receivedAtMs = new WeakMap<PairResult, number>()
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

  /** Returns a copy of the latest results of these listings. */
  getResults(listings: readonly Listing[]): MarketResults {
    return new Map([...this.#results].filter(([listing]) => listings.includes(listing)))
  }

  hasFailed(listing: Listing): boolean {
    const result = this.#results.get(listing)
    return result !== undefined && 'reason' in result
  }

  /** Returns Infinity if there is no price. */
  getPriceAgeMs(listing: Listing): number {
    const result = this.#results.get(listing)
    return result !== undefined && 'price' in result ? this.getAgeMs(result) : Infinity
  }

  /** Uses both clocks, because the wall clock can be set back, and the monotonic clock stops while the machine is suspended. */
  getAgeMs(result: SourceObservation): number {
    const receivedAtMs = this.#receivedAtMs.get(result) ?? Number.NEGATIVE_INFINITY
    const { wallMs, monoMs } = this.#clock.now()
    return Math.max(Math.abs(wallMs - result.observedAtMs), monoMs - receivedAtMs)
  }

  /** Sends a request for a caller's first attempt, which the budget never prevents. */
  async send(listing: Listing, signal: AbortSignal): Promise<PairResult> {
    const hadFailed = this.hasFailed(listing)
    const result = await this.#fetch(listing, signal)
    // A retry may have used its turn for the recent price, and still be waiting for another source.
    if ('reason' in result && this.canReuse(listing)) return result

    this.#results.set(listing, result)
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
      this.#markets.getWaitMs(listing, countRequests(group, listing.source)) === 0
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

  /** Whether the latest response is recent enough if the request is rationed. */
  canReuse(listing: Listing): boolean {
    return this.getPriceAgeMs(listing) <= MAX_RATIONED_DISTANCE_MS
  }

  /** For each of these rationed requests, keeps the latest response or waits for the next one, whichever is nearer in time. */
  async refreshRationed(listings: readonly Listing[], signal: AbortSignal): Promise<void> {
    const isTooEarly = (listing: Listing): boolean =>
      !this.canReuse(listing) &&
      this.getPriceAgeMs(listing) < RATIONED_INTERVAL_MS &&
      this.#budget.countRetriesLeft(listing) > 0
    const deadlineMs = this.#clock.now().monoMs + MAX_RATIONED_DISTANCE_MS
    while (listings.some(isTooEarly) && this.#clock.now().monoMs < deadlineMs) {
      await this.#clock.sleep(POLL_INTERVAL_MS, signal)
    }

    const outdated = listings.filter((listing) => !this.hasFailed(listing) && !this.canReuse(listing))
    await Promise.all(outdated.map((listing) => this.retry(listing, signal)))
  }

  async #sendRetry(listing: Listing, signal: AbortSignal): Promise<void> {
    const hadFailed = this.hasFailed(listing)
    if (hadFailed) this.#budget.takeTurn(listing)
    const sharing = this.#markets.listings.filter(
      (other) => other !== listing && other.requestKey === listing.requestKey,
    )
    // The first listing sends the request. Another one may belong to a source that has no turn under its rate limit.
    const fetches = [listing, ...sharing].map(async (other) => {
      const result = await this.#fetch(other, signal)
      this.#results.set(other, result)
      return result
    })
    const results = await Promise.all(fetches).catch((error: unknown) => {
      // The vendor also counts a request that we abort.
      this.#budget.recordRetry(listing)
      throw error
    })
    if (results.some(isPostponed)) return
    this.#budget.recordRetry(listing)
    this.#recordOutcome(listing, hadFailed)
  }

  async #fetch(listing: Listing, signal: AbortSignal): Promise<PairResult> {
    const result = await this.#markets.fetch(listing, signal)
    signal.throwIfAborted()
    this.#receivedAtMs.set(result, this.#clock.now().monoMs)
    return result
  }

  #recordOutcome(listing: Listing, hadFailed: boolean): void {
    if (this.hasFailed(listing)) {
      const failed = this.#markets.listings.filter((other) => other.source === listing.source && this.hasFailed(other))
      this.#budget.recordFailure(listing, countRequests(failed, listing.source))
      const pauseMs = this.#markets.getWaitMs(listing, 1)
      if (pauseMs > 0) this.#budget.recordRateLimit(listing, pauseMs)
    } else if (hadFailed) {
      this.#budget.recordRecovery(listing)
    }
  }
}

function isPostponed(result: PairResult): boolean {
  return 'reason' in result && result.isPostponed === true
}
