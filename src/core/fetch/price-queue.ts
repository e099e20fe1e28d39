import { combineSignals } from '../../lib/async.ts'
import { type BackoffOptions, computeRetryDelayMs } from '../../lib/backoff.ts'
import type { Components } from '../../lib/components.ts'
import type { Observation } from '../../protocol/price.ts'
import { type Round, getRoundAt } from '../../protocol/statement.ts'
import type { ObservationPeriod } from '../consensus/price-check.ts'
import { type PriceSource, type SourceResponse, type SourceRetries, fetchPrices } from './price-source.ts'

/**
 * A statement can be 60 s old when it is checked, and is compared with observations from up to 60 s before it. The third
 * minute is a margin for clock skew.
 */
const OBSERVATION_RETENTION_MS = 3 * 60_000
const MAX_OBSERVATIONS_PER_PAIR = 128

export interface PriceQueueComponents extends Pick<Components, 'clock' | 'random' | 'logger'> {
  readonly priceSource: PriceSource
}

interface PriceQueueOptions {
  /** See {@link PriceQueue.round}. */
  readonly round: Round | undefined
  readonly intervalMs: number
}

interface PollOptions {
  /** Returns the pairs that are still needed, and is called before each request. An empty list ends the polling. */
  readonly pairs: () => readonly string[]
  /** The backoff between this caller's attempts, unless the source manages the retries. */
  readonly retry: BackoffOptions
  /** The minimum time between the next request and the previous one, even if the previous one was sent for another caller. */
  readonly spacingMs: number
  readonly signal: AbortSignal
}

interface PollResponse extends SourceResponse {
  /** The time until the next request, if there is one. */
  readonly retryInMs: number
}

/** A caller that is waiting for the next response. */
interface Waiter extends Pick<PollOptions, 'pairs' | 'spacingMs'> {
  /** The earliest time at which this caller wants a request to be sent, on the monotonic clock. */
  readonly dueAtMs: number
  /** Called without a response if the wait is canceled. */
  readonly resolve: (response?: SourceResponse) => void
}

/**
 * Fetches and caches the prices of one base currency from one source. Callers queue up for the next request, which they share.
 *
 * At most one request is in flight, and its response goes to all callers that are waiting when it arrives. If the source asks
 * clients to back off, no request is sent before that time has passed.
 */
export class PriceQueue {
  /** Set if the source has one price per round, in which case this queue only serves that round. */
  readonly round: Round | undefined
  readonly #components: PriceQueueComponents
  readonly #intervalMs: number
  readonly #observations = new Map<string, readonly Observation[]>()
  readonly #failureReasons = new Map<string, string>()
  readonly #waiters = new Set<Waiter>()
  /** Called after each response. */
  readonly #listeners = new Set<() => void>()
  /** The current request, plus any aborted requests that haven't settled yet. */
  readonly #unsettledRequests = new Set<Promise<void>>()
  readonly #stopping = new AbortController()
  #currentRequest: AbortController | undefined
  #cancelTimer: (() => void) | undefined
  /** On the monotonic clock. */
  #lastRequestAtMs = Number.NEGATIVE_INFINITY
  /** The end of the backoff that the source asked for, on the monotonic clock. */
  #blockedUntilMs = Number.NEGATIVE_INFINITY

  constructor(components: PriceQueueComponents, { round, intervalMs }: PriceQueueOptions) {
    this.round = round
    this.#intervalMs = intervalMs
    this.#components = components
  }

  /** Returns the cached observations in a period. If the source has one price per round, the period is ignored. */
  list(pair: string, period: ObservationPeriod): readonly Observation[] {
    const cached = this.#observations.get(pair) ?? []
    if (this.round !== undefined) return cached
    return cached.filter((observation) => getDistanceMs(observation, period) <= period.withinMs)
  }

  /** Returns the observation from {@link list} that is nearest to `observedAtMs`. */
  findNearest(pair: string, period: ObservationPeriod): Observation | undefined {
    return this.list(pair, period).toSorted((a, b) => getDistanceMs(a, period) - getDistanceMs(b, period))[0]
  }

  /** Calls the listener after each response, whoever requested it, until the returned function is called. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Requests the price of a pair as soon as the source allows it, without retrying. */
  requestOnce(pair: string, signal: AbortSignal): void {
    void this.#waitForResponse({ pairs: () => [pair], spacingMs: 0, signal }, 0)
  }

  /** Explains why the last request returned no price for a pair. The reason is cleared when the pair is requested again. */
  getFailureReason(pair: string): string | undefined {
    return this.#failureReasons.get(pair)
  }

  /**
   * Keeps requesting prices while the caller needs any, and yields every response. Requests are shared, so a response may
   * cover more or fewer pairs than the caller needs.
   */
  async *poll(options: PollOptions): AsyncGenerator<PollResponse, void> {
    let delayMs = 0
    for (let failures = 0; ; failures++) {
      const response = await this.#waitForResponse(options, delayMs)
      if (response === undefined) return
      delayMs = computeRetryDelayMs(this.#components.random, { ...options.retry, failures })
      const { retries } = response
      // If the request was only for another caller's pairs, this caller's first attempt is still to come.
      if (retries !== undefined && coversPairs(response, options.pairs())) {
        yield { ...response, retryInMs: retries.estimateDelayMs(options.pairs()) }
        yield* this.#watchRetries(retries, response, options)
      } else {
        yield { ...response, retryInMs: Math.max(delayMs, response.retryAfterMs ?? 0) }
      }
    }
  }

  /** Cancels all waits, and resolves when every request has settled. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    for (const { resolve } of this.#waiters) resolve()
    await Promise.all(this.#unsettledRequests)
  }

  /** The source's retries don't occupy the queue, so they never delay another caller's first attempt. */
  async *#watchRetries(
    retries: SourceRetries,
    { failures }: SourceResponse,
    options: PollOptions,
  ): AsyncGenerator<PollResponse, void> {
    const failedPairs = options.pairs().filter((pair) => failures.some((failure) => failure.pair === pair))
    if (failedPairs.length === 0) return

    const { signal, release } = combineSignals([options.signal, this.#stopping.signal])
    try {
      for await (const response of retries.watch(failedPairs, signal)) {
        this.#record(response)
        for (const listener of this.#listeners) listener()
        yield { ...response, retryInMs: retries.estimateDelayMs(options.pairs()) }
      }
    } finally {
      release()
    }
  }

  #waitForResponse(
    { pairs, spacingMs, signal }: Omit<PollOptions, 'retry'>,
    delayMs: number,
  ): Promise<SourceResponse | undefined> {
    if (this.#stopping.signal.aborted || signal.aborted || pairs().length === 0) return Promise.resolve(undefined)

    return new Promise((resolvePromise) => {
      const resolve: Waiter['resolve'] = (response) => {
        signal.removeEventListener('abort', onAbort)
        this.#waiters.delete(waiter)
        if (this.#waiters.size === 0) this.#resetRequest()
        resolvePromise(response)
      }
      const onAbort = (): void => resolve()
      const waiter: Waiter = { pairs, spacingMs, dueAtMs: this.#components.clock.now().monoMs + delayMs, resolve }

      signal.addEventListener('abort', onAbort)
      this.#waiters.add(waiter)
      this.#scheduleRequest()
    })
  }

  /** Called when the last waiter has left. Cancels the timer and any unfinished request, so that a new request can be scheduled. */
  #resetRequest(): void {
    this.#cancelTimer?.()
    this.#currentRequest?.abort()
    this.#currentRequest = undefined
  }

  /** Schedules the next request for the earliest time at which any waiter wants one and the source allows it. */
  #scheduleRequest(): void {
    if (this.#currentRequest !== undefined || this.#waiters.size === 0) return
    this.#cancelTimer?.()

    let wantedAtMs = Number.POSITIVE_INFINITY
    for (const { dueAtMs, spacingMs } of this.#waiters) {
      wantedAtMs = Math.min(wantedAtMs, Math.max(dueAtMs, this.#lastRequestAtMs + spacingMs))
    }

    const { clock } = this.#components
    const delayMs = Math.max(this.#blockedUntilMs, wantedAtMs) - clock.now().monoMs
    if (delayMs > 0) this.#cancelTimer = clock.after(delayMs, () => this.#startRequest())
    else this.#startRequest()
  }

  #startRequest(): void {
    for (const waiter of this.#waiters) {
      if (waiter.pairs().length === 0) waiter.resolve()
    }
    if (this.#waiters.size === 0) return

    const pairs = new Set([...this.#waiters].flatMap((waiter) => waiter.pairs()))
    this.#currentRequest = new AbortController()
    const request = this.#fetch([...pairs], this.#currentRequest.signal).finally(() => {
      this.#unsettledRequests.delete(request)
    })
    this.#unsettledRequests.add(request)
  }

  async #fetch(pairs: readonly string[], signal: AbortSignal): Promise<void> {
    const { clock } = this.#components
    for (const pair of pairs) this.#failureReasons.delete(pair)
    const requestedAt = clock.now()
    this.#lastRequestAtMs = requestedAt.monoMs
    const fetched = await fetchPrices(this.#components, pairs, signal, this.round)
    if (signal.aborted) return

    const observations = fetched.observations.map((observation) => this.#correctTime(observation, requestedAt.wallMs))
    const response = { ...fetched, observations }
    this.#blockedUntilMs = clock.now().monoMs + (response.retryAfterMs ?? 0)
    this.#record(response)
    // Each waiter removes itself when it is resolved. The last one calls #resetRequest, which clears #currentRequest.
    for (const { resolve } of this.#waiters) resolve(response)
    for (const listener of this.#listeners) listener()
  }

  /**
   * A price belongs to the round in which it was requested. A peer can trigger a request just before a round, and delay the response by
   * pausing this node. Without this correction, that old price would be proposed in the new round, and count as evidence.
   */
  #correctTime(observation: Observation, requestedAtMs: number): Observation {
    const isSameRound =
      getRoundAt(requestedAtMs, this.#intervalMs) === getRoundAt(observation.observedAtMs, this.#intervalMs)
    return isSameRound || this.round !== undefined ? observation : { ...observation, observedAtMs: requestedAtMs }
  }

  #record({ observations, failures }: SourceResponse): void {
    for (const { pair, reason } of failures) this.#failureReasons.set(pair, reason)
    for (const observation of observations) {
      this.#failureReasons.delete(observation.pair)
      this.#cache(observation)
    }
  }

  #cache(observation: Observation): void {
    const cached = this.#observations.get(observation.pair) ?? []
    // Every caller that watches the source's retries receives the same observation.
    if (cached.includes(observation)) return

    const oldestMs = this.#components.clock.now().wallMs - OBSERVATION_RETENTION_MS
    const recent = [...cached, observation].filter(({ observedAtMs }) => observedAtMs >= oldestMs)
    this.#observations.set(observation.pair, recent.slice(-MAX_OBSERVATIONS_PER_PAIR))
  }
}

function getDistanceMs(observation: Observation, period: ObservationPeriod): number {
  return Math.abs(observation.observedAtMs - period.observedAtMs)
}

function coversPairs({ observations, failures }: SourceResponse, pairs: readonly string[]): boolean {
  const covered = new Set([...observations, ...failures].map(({ pair }) => pair))
  return pairs.every((pair) => covered.has(pair))
}
