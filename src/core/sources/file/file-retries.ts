// Retries for the sources in GP_SOURCEFILE, whose requests may cost money. A retry first repeats only the requests that have failed.
// The sources that still work are asked again only if enough of those succeed, so an outage of one vendor doesn't use up another's quota.
//
// Pairs that take turns at one source may all need one request at another. If its retries can't serve each of them, it is rationed: it is
// sent once a minute, and each pair uses the response that is nearest to its turn.

import { EventEmitter, on } from 'node:events'
import { ScheduledTask } from '../../../lib/scheduled-task.ts'
import { type Round, getRoundAt } from '../../../protocol/statement.ts'
import { MAX_CO_SIGN_AGE_MS } from '../../consensus/timing.ts'
import { type PairResult, type SourceResponse, type SourceRetries, toSourceResponse } from '../../fetch/price-source.ts'
import type { Listing } from './file-listings.ts'
import type { FilePrices, MarketResults } from './file-prices.ts'
import { FileRequests, type Markets } from './file-requests.ts'
import { DEFAULT_REQUEST_TIMEOUT_MS, type SourceComponents } from '../http/http-source.ts'
import { RetryBudget } from './retry-budget.ts'

/** How often the waiting pairs are scanned for retries that are due. */
const SCAN_INTERVAL_MS = 250
/** A response counts as fresh up to this age, which allows a retry to wait for another source that times out. */
const MAX_FRESH_AGE_MS = DEFAULT_REQUEST_TIMEOUT_MS + 1_000
/** How many retries a pair may get ahead of the others while a proposal waits for it. Without a limit, a broken pair would take every turn. */
const PROPOSAL_HEAD_START = 3

interface RetryComponents extends Pick<SourceComponents, 'clock' | 'random' | 'logger' | 'sourceClock'> {
  readonly markets: Markets
  readonly prices: FilePrices
}

interface Attempt {
  /** The results that this attempt combined. A later attempt only uses the same prices again if their request is rationed. */
  readonly results: MarketResults
  /** If enough sources responded but disagreed, this is when to ask them all again, on the monotonic clock. */
  readonly retryAtMs: number | undefined
}

/** Fetches pairs in one round, and retries those without a price for as long as any caller waits for them. */
export class FileRetries implements SourceRetries {
  readonly #components: RetryComponents
  readonly #intervalMs: number
  readonly #round: Round
  readonly #budget: RetryBudget
  readonly #requests: FileRequests
  readonly #scan: ScheduledTask
  readonly #events = new EventEmitter<{ result: [PairResult]; roundEnd: [] }>().setMaxListeners(0)
  /** For each waiting caller, the pairs that it still needs. */
  readonly #callers = new Set<Set<string>>()
  readonly #lastAttempts = new Map<string, Attempt>()
  readonly #runningPairs = new Set<string>()
  /** Aborts the retries when the last caller leaves. */
  #cancellation = new AbortController()
  /** All pairs whose sources disagree are retried at the same time, so that they share their requests. */
  #retryAtMs = Number.NEGATIVE_INFINITY

  constructor(components: RetryComponents, intervalMs: number) {
    const { clock, markets, random = Math.random } = components
    const { wallMs } = clock.now()
    this.#components = components
    this.#intervalMs = intervalMs
    this.#round = getRoundAt(wallMs, intervalMs)
    this.#budget = new RetryBudget(clock, random, intervalMs - (wallMs % intervalMs))
    this.#requests = new FileRequests(clock, markets, this.#budget)
    this.#scan = new ScheduledTask({ clock }, () => this.#startDueRetries())
  }

  get hasRoundEnded(): boolean {
    return getRoundAt(this.#components.clock.now().wallMs, this.#intervalMs) !== this.#round
  }

  /** Makes a caller's first attempt, which always asks all sources. */
  async fetch(pairs: readonly string[], signal: AbortSignal): Promise<SourceResponse> {
    const attempts = pairs.map(async (pair) => {
      const inputs = this.#components.prices.getInputs(pair)
      const requests = inputs.map(async (listing) => [listing, await this.#requests.send(listing, signal)] as const)
      return this.#finishAttempt(pair, new Map(await Promise.all(requests)))
    })
    const response = toSourceResponse(await Promise.all(attempts))
    return { ...response, retries: this }
  }

  estimateDelayMs(pairs: readonly string[]): number {
    const inputs = pairs.flatMap((pair) => this.#components.prices.getInputs(pair))
    const { wallMs, monoMs } = this.#components.clock.now()
    if (inputs.length === 0) return this.#intervalMs - (wallMs % this.#intervalMs)
    const failed = inputs.filter((listing) => this.#requests.hasFailed(listing))
    if (failed.length === 0) return Math.max(0, this.#retryAtMs - monoMs)
    const { markets } = this.#components
    const delaysMs = failed.map((listing) => Math.max(this.#budget.getDelayMs(listing), markets.getWaitMs(listing, 1)))
    return Math.min(...delaysMs)
  }

  async *watch(pairs: readonly string[], signal: AbortSignal): AsyncGenerator<SourceResponse, void> {
    const missingPairs = new Set(pairs)
    this.#callers.add(missingPairs)
    this.#scan.runWithin(SCAN_INTERVAL_MS)
    try {
      const events = on(this.#events, 'result', { signal, close: ['roundEnd'] }) as AsyncIterable<[PairResult]>
      for await (const [result] of events) {
        if (!missingPairs.has(result.pair)) continue
        if ('price' in result) missingPairs.delete(result.pair)
        yield toSourceResponse([result])
        if (missingPairs.size === 0) return
      }
    } catch (error) {
      if (!signal.aborted) throw error
    } finally {
      this.#callers.delete(missingPairs)
      if (this.#callers.size === 0) this.#cancelRetries()
    }
  }

  #cancelRetries(): void {
    this.#scan.cancel()
    this.#cancellation.abort()
    this.#cancellation = new AbortController()
  }

  #startDueRetries(): void {
    if (this.hasRoundEnded) {
      this.#events.emit('roundEnd')
      return
    }
    for (const pair of this.#rankWantedPairs()) {
      if (!this.#runningPairs.has(pair) && this.#isDue(pair)) void this.#runRetry(pair)
    }
    this.#scan.runWithin(SCAN_INTERVAL_MS)
  }

  /** Lists each pair once for every caller that waits for it. */
  #listWantedPairs(): readonly string[] {
    return [...this.#callers].flatMap((pairs) => Array.from(pairs))
  }

  /**
   * Pairs with fewer unsuccessful retries come first. Those with several callers get a head start, because other signers' proposals wait for them.
   * Ties go by name, so that nodes under the same rate limit fetch the same pairs at the same time, and can co-sign them.
   */
  #rankWantedPairs(): readonly string[] {
    const waiting = [...Map.groupBy(this.#listWantedPairs(), (pair) => pair)].map(([pair, callers]) => {
      const inputs = this.#components.prices.getInputs(pair)
      const retryCount = Math.max(...inputs.map((input) => this.#budget.countUnsuccessfulRetries(input)))
      const headStart = callers.length > 1 ? PROPOSAL_HEAD_START : 0
      return { pair, callerCount: callers.length, priority: headStart - retryCount }
    })
    return waiting
      .toSorted((a, b) => b.priority - a.priority || b.callerCount - a.callerCount || (a.pair < b.pair ? -1 : 1))
      .map(({ pair }) => pair)
  }

  #isDue(pair: string): boolean {
    const needed = this.#components.prices.getInputs(pair).filter((listing) => !this.#isFresh(pair, listing))
    const isAvailable = (listing: Listing): boolean =>
      !needed.includes(listing) ||
      this.#requests.canRetry(listing, needed) ||
      (this.#budget.countRetriesLeft(listing) <= 0 && this.#requests.canReuse(listing))
    if (!this.#components.prices.hasMajority(pair, isAvailable)) return false
    return this.#mayAgree(pair) || needed.some((listing) => this.#isFailedAndDue(listing))
  }

  #isFailedAndDue(listing: Listing): boolean {
    return this.#requests.hasFailed(listing) && this.#requests.canRetry(listing)
  }

  /** Sources that have disagreed are worth asking again after a while, or as soon as another source has recovered. */
  #mayAgree(pair: string): boolean {
    const attempt = this.#lastAttempts.get(pair)
    if (attempt?.retryAtMs === undefined || attempt.retryAtMs <= this.#components.clock.now().monoMs) return true
    return [...attempt.results].some(([listing, result]) => 'reason' in result && !this.#requests.hasFailed(listing))
  }

  /** Whether a price has just arrived for this retry, or for another pair that shares the request. */
  #isFresh(pair: string, listing: Listing): boolean {
    const isAlreadyUsed = this.#requests.results.get(listing) === this.#lastAttempts.get(pair)?.results.get(listing)
    return !isAlreadyUsed && this.#requests.getPriceAgeMs(listing) <= MAX_FRESH_AGE_MS
  }

  async #runRetry(pair: string): Promise<void> {
    const { signal } = this.#cancellation
    this.#runningPairs.add(pair)
    try {
      await this.#retry(pair, signal)
      if (!signal.aborted) this.#scan.runWithin(0)
    } catch (error) {
      if (!signal.aborted) this.#components.logger.bug('a retry failed unexpectedly; please report this', { error })
    } finally {
      this.#runningPairs.delete(pair)
    }
  }

  async #retry(pair: string, signal: AbortSignal): Promise<void> {
    const { prices } = this.#components
    const requests = this.#requests
    const inputs = prices.getInputs(pair)

    const failed = inputs.filter((listing) => this.#isFailedAndDue(listing))
    await Promise.all(failed.map((listing) => requests.retry(listing, signal)))
    if (!prices.hasMajority(pair, (listing) => !requests.hasFailed(listing))) {
      // Without a majority, the older prices among these results only serve to explain the failure.
      this.#finishAttempt(pair, requests.getResults(inputs))
      return
    }
    if (!this.#mayAgree(pair)) return

    const results = await this.#refreshInputs(pair, signal)
    // After a pause of the process, try again rather than spend the pair's only proposal on a price that nobody would co-sign.
    if (this.#getOldestAgeMs(results) > MAX_CO_SIGN_AGE_MS) return
    if ('price' in this.#finishAttempt(pair, results)) {
      for (const listing of inputs.filter((input) => !requests.hasFailed(input))) this.#budget.recordPrice(listing)
      this.#components.sourceClock?.recordFetch()
    }
  }

  /** Asks the working sources again, and returns the results of all inputs. */
  async #refreshInputs(pair: string, signal: AbortSignal): Promise<MarketResults> {
    const requests = this.#requests
    const inputs = this.#components.prices.getInputs(pair)
    const outdated = inputs.filter((listing) => !requests.hasFailed(listing) && !this.#isFresh(pair, listing))
    const { rationed = [], unrationed = [] } = Object.groupBy(outdated, (listing) =>
      this.#budget.isRationed(listing, this.#countLaterPairs(listing)) ? 'rationed' : 'unrationed',
    )

    await Promise.all(unrationed.map((listing) => requests.retry(listing, signal)))
    // By the end of the wait, these prices can be so old that a failed check replaces them.
    const resultsBeforeWait = requests.getResults(inputs)
    await requests.refreshRationed(rationed, signal)
    return new Map([...resultsBeforeWait, ...requests.getResults(rationed)])
  }

  /** Counts the pairs that will need this request when one of their sources recovers. */
  #countLaterPairs({ requestKey }: Listing): number {
    return [...new Set(this.#listWantedPairs())]
      .map((pair) => this.#components.prices.getInputs(pair))
      .filter((inputs) => inputs.some((input) => input.requestKey === requestKey))
      .filter((inputs) => inputs.some((input) => this.#requests.hasFailed(input))).length
  }

  #finishAttempt(pair: string, results: MarketResults): PairResult {
    const { clock, prices } = this.#components
    const result = this.#backdate(prices.combine(pair, results), results)
    const responding = [...results].filter(([, market]) => 'price' in market).map(([listing]) => listing)
    const isDisagreement = 'reason' in result && prices.hasMajority(pair, (listing) => responding.includes(listing))
    const { monoMs } = clock.now()
    if (isDisagreement && this.#retryAtMs <= monoMs) {
      this.#retryAtMs = monoMs + Math.max(...responding.map((listing) => this.#budget.getDelayMs(listing)))
    }
    this.#lastAttempts.set(pair, { results, retryAtMs: isDisagreement ? this.#retryAtMs : undefined })

    // A price belongs to the round in which it was requested.
    if (!this.hasRoundEnded) this.#events.emit('result', result)
    return result
  }

  /** A price that includes an older response gets that response's time, so that it doesn't claim to be more recent than it is. */
  #backdate(result: PairResult, inputs: MarketResults): PairResult {
    if ('reason' in result) return result
    const ageMs = this.#getOldestAgeMs(inputs)
    if (ageMs <= MAX_FRESH_AGE_MS) return result
    return { ...result, observedAtMs: Math.round(this.#components.clock.now().wallMs - ageMs) }
  }

  #getOldestAgeMs(results: MarketResults): number {
    const observations = [...results.values()].filter((result) => 'price' in result)
    return Math.max(...observations.map((observation) => this.#requests.getAgeMs(observation)))
  }
}
