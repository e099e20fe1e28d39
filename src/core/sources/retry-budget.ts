import type { Clock } from '../../lib/clock.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import type { Listing } from './file-listings.ts'

/** How often a request may be repeated in one round without giving any pair a price. */
const MAX_RETRIES = 9
/**
 * The first retries are sent in parallel, because most failures are brief. Later retries take turns, because some vendors report a rate
 * limit as an ordinary error.
 */
const RETRIES_WITHOUT_TURNS = 2
/** This puts four retries into the minute in which the other signers' proposals can be co-signed. */
const FIRST_DELAY_MS = 3_000
/** The time between the last retry and the end of the round, as a fraction of a delay. */
const FINAL_MARGIN = 0.25

interface RequestState {
  retriesLeft: number
  /** Whether the latest retry has been charged, and not yet refunded. */
  isRefundable: boolean
  dueAtMs: number
}

interface SourceState {
  /** How many failed requests have succeeded since the source's last failure. */
  recoveries: number
  dueAtMs: number
  firstFailureAtMs?: number
  isRateLimited?: boolean
}

/**
 * Decides when a failed request may be retried, so that its few retries last for the whole round. All times are on the monotonic clock.
 *
 * The failed requests of one source take turns, because it may be enforcing a rate limit that the file doesn't state. If they were all
 * sent together, a few would succeed, and each of the others would lose a retry. Once one succeeds, the others follow immediately, and
 * every second success allows one more of them at a time.
 */
export class RetryBudget {
  readonly #clock: Clock
  readonly #startMs: number
  readonly #endMs: number
  readonly #requests = new Map<string, RequestState>()
  readonly #sources = new Map<string, SourceState>()

  /** @param durationMs - the time until the round ends */
  constructor(clock: Clock, durationMs: number) {
    this.#clock = clock
    this.#startMs = clock.now().monoMs
    this.#endMs = this.#startMs + durationMs
  }

  countRetriesLeft(listing: Listing): number {
    return this.#getRequest(listing).retriesLeft
  }

  /**
   * The delay doubles with each retry, or grows faster if the round is too long for that. It is capped so that all remaining retries
   * still fit into the round.
   */
  getDelayMs(listing: Listing): number {
    const { monoMs } = this.#clock.now()
    const { firstFailureAtMs = this.#startMs } = this.#getSource(listing)
    const elapsedMs = FIRST_DELAY_MS + monoMs - firstFailureAtMs
    const remainingMs = Math.max(0, this.#endMs - monoMs)
    const delaysLeft = this.countRetriesLeft(listing) + FINAL_MARGIN
    const growth = Math.max(2, (1 + remainingMs / elapsedMs) ** (1 / delaysLeft))
    return Math.min(elapsedMs * (growth - 1), remainingMs / delaysLeft)
  }

  /** @param runningCount - how many retries to the listing's source are in flight */
  isDue(listing: Listing, runningCount: number): boolean {
    const { monoMs } = this.#clock.now()
    const source = this.#getSource(listing)
    const request = this.#getRequest(listing)
    const needsTurn = source.isRateLimited === true || MAX_RETRIES - request.retriesLeft >= RETRIES_WITHOUT_TURNS
    if (!needsTurn && monoMs >= request.dueAtMs) return true

    if (runningCount > source.recoveries / 2) return false
    return source.recoveries > 0 || monoMs >= Math.max(source.dueAtMs, request.dueAtMs)
  }

  charge(listing: Listing): void {
    const request = this.#getRequest(listing)
    request.retriesLeft -= 1
    request.isRefundable = true
  }

  /**
   * Call this when a response has given a pair its price. Pairs that take turns at one source may each need a request that they share
   * at another, and the last of them would get no price if those requests counted.
   */
  refund(listing: Listing): void {
    const request = this.#getRequest(listing)
    if (request.isRefundable) request.retriesLeft += 1
    request.isRefundable = false
  }

  /** @param failedCount - how many of the source's requests have failed, including this one */
  recordFailure(listing: Listing, failedCount: number): void {
    const { monoMs } = this.#clock.now()
    const source = this.#getSource(listing)
    source.firstFailureAtMs ??= monoMs
    source.recoveries = 0

    const delayMs = this.getDelayMs(listing)
    this.#getRequest(listing).dueAtMs = monoMs + delayMs
    source.dueAtMs = monoMs + delayMs / failedCount
  }

  /** Makes the source's requests take turns from their first retry on. */
  recordRateLimit(listing: Listing): void {
    this.#getSource(listing).isRateLimited = true
  }

  recordRecovery(listing: Listing): void {
    this.#getSource(listing).recoveries += 1
  }

  #getRequest({ requestKey }: Listing): RequestState {
    return getOrInsert(this.#requests, requestKey, () => ({
      retriesLeft: MAX_RETRIES,
      isRefundable: false,
      dueAtMs: this.#startMs,
    }))
  }

  #getSource({ source }: Listing): SourceState {
    return getOrInsert(this.#sources, source, () => ({ recoveries: 0, dueAtMs: this.#startMs }))
  }
}
