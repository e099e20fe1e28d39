import type { Clock, Random } from '../../../lib/clock.ts'
import { getOrInsert } from '../../../lib/memoize.ts'
import type { Listing } from './file-listings.ts'

/** With the first attempt, a request is sent at most 12 times in a round of up to ten minutes. */
const MAX_RETRIES = 11
/** How many of those retries may end without a price for any pair. */
const MAX_UNSUCCESSFUL_RETRIES = 9
/** The time between two retries of a rationed request. A longer round gets more than `MAX_RETRIES`, so that it can keep this pace. */
export const RATIONED_INTERVAL_MS = 60_000
/**
 * The first retries are sent in parallel, because most failures are brief. Later retries take turns, because some vendors report a rate
 * limit as an ordinary error.
 */
const RETRIES_WITHOUT_TURNS = 2
/** This puts four retries into the minute in which the other signers' proposals can be co-signed. */
const FIRST_DELAY_MS = 3_000
/** The time between the last retry and the end of the round, as a fraction of a delay. */
const FINAL_MARGIN = 0.25
/** The longest random delay that is added to a rate limit's pause. */
const MAX_JITTER_MS = 10_000

interface RequestState {
  retries: number
  /** The retries that have given a pair its price, by their number. */
  readonly successfulRetries: Set<number>
  dueAtMs: number
}

interface SourceState {
  /** How many failed requests have succeeded since the source's last failure. */
  recoveries: number
  /** The time between two turns. */
  turnMs: number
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
  readonly #random: Random
  readonly #startMs: number
  readonly #endMs: number
  readonly #maxRetries: number
  readonly #requests = new Map<string, RequestState>()
  readonly #sources = new Map<string, SourceState>()

  /** @param durationMs - the time until the round ends */
  constructor(clock: Clock, random: Random, durationMs: number) {
    this.#clock = clock
    this.#random = random
    this.#startMs = clock.now().monoMs
    this.#endMs = this.#startMs + durationMs
    this.#maxRetries = Math.max(MAX_RETRIES, Math.ceil(countRationedRetries(durationMs)))
  }

  countUnsuccessfulRetries(listing: Listing): number {
    const { retries, successfulRetries } = this.#getRequest(listing)
    return retries - successfulRetries.size
  }

  /** Returns how many more retries are allowed if none of them succeeds. */
  countRetriesLeft(listing: Listing): number {
    return Math.min(
      this.#maxRetries - this.#getRequest(listing).retries,
      MAX_UNSUCCESSFUL_RETRIES - this.countUnsuccessfulRetries(listing),
    )
  }

  /**
   * Whether another retry now could leave none for a pair that needs the same request later in the round.
   *
   * @param laterPairCount - how many such pairs there are
   */
  isRationed(listing: Listing, laterPairCount: number): boolean {
    if (this.countRetriesLeft(listing) <= 0) return true
    const remainingMs = this.#endMs - this.#clock.now().monoMs
    const neededRetries = Math.min(1 + laterPairCount, countRationedRetries(remainingMs))
    return this.#getRequest(listing).retries + neededRetries > this.#maxRetries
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
    const needsTurn = source.isRateLimited === true || this.countUnsuccessfulRetries(listing) >= RETRIES_WITHOUT_TURNS
    if (!needsTurn && monoMs >= request.dueAtMs) return true

    if (source.recoveries > 0 && runningCount <= source.recoveries / 2) return true
    return monoMs >= Math.max(source.dueAtMs, request.dueAtMs)
  }

  /** The next turn doesn't wait for the response, so that requests that hang can't use up the round. */
  takeTurn(listing: Listing): void {
    const source = this.#getSource(listing)
    source.dueAtMs = this.#clock.now().monoMs + source.turnMs
  }

  recordRetry(listing: Listing): void {
    this.#getRequest(listing).retries += 1
  }

  /** Call this when the latest response has given a pair its price. */
  recordPrice(listing: Listing): void {
    const { retries, successfulRetries } = this.#getRequest(listing)
    if (retries > 0) successfulRetries.add(retries)
  }

  /** @param failedCount - how many of the source's requests have failed, including this one */
  recordFailure(listing: Listing, failedCount: number): void {
    const { monoMs } = this.#clock.now()
    const source = this.#getSource(listing)
    source.firstFailureAtMs ??= monoMs
    source.recoveries = 0

    const delayMs = this.getDelayMs(listing)
    this.#getRequest(listing).dueAtMs = monoMs + delayMs
    source.turnMs = delayMs / failedCount
    source.dueAtMs = monoMs + source.turnMs
  }

  /**
   * Makes the source's requests take turns from their first retry on, and adds a random delay to its pause. If all nodes resumed together,
   * they could spend their few requests on different pairs. This way one proposes first, and the others fetch the pairs that it proposed.
   */
  recordRateLimit(listing: Listing, pauseMs: number): void {
    const source = this.#getSource(listing)
    const pauseEndMs = this.#clock.now().monoMs + pauseMs
    const maxJitterMs = Math.min(MAX_JITTER_MS, pauseMs, Math.max(0, this.#endMs - pauseEndMs) / 2)
    source.isRateLimited = true
    source.dueAtMs = Math.max(source.dueAtMs, pauseEndMs + this.#random() * maxJitterMs)
  }

  recordRecovery(listing: Listing): void {
    this.#getSource(listing).recoveries += 1
  }

  #getRequest({ requestKey }: Listing): RequestState {
    return getOrInsert(this.#requests, requestKey, () => ({
      retries: 0,
      successfulRetries: new Set<number>(),
      dueAtMs: this.#startMs,
    }))
  }

  #getSource({ source }: Listing): SourceState {
    return getOrInsert(this.#sources, source, () => ({ recoveries: 0, turnMs: 0, dueAtMs: this.#startMs }))
  }
}

/** Returns how many retries cover a period, if the first is sent at its start. Each response covers half an interval in both directions. */
function countRationedRetries(durationMs: number): number {
  return 0.5 + durationMs / RATIONED_INTERVAL_MS
}
