import { type BackoffOptions, computeRetryDelayMs } from '../lib/backoff.ts'
import type { Components } from '../lib/components.ts'
import type { Observation } from '../protocol/price.ts'
import type { Round } from '../protocol/statement.ts'
import type { ObservationPeriod, RecheckRequest } from './consensus/price-check.ts'
import { type PriceSource, type SourceResponse, fetchPrices } from './price-source.ts'

/** Longer than co-signing looks back: 60 s, up to 60 s later, by clocks that differ by some seconds. */
const OBSERVATION_RETENTION_MS = 3 * 60_000
const MAX_OBSERVATIONS_PER_PAIR = 128

export interface PriceQueueComponents extends Pick<Components, 'clock' | 'random' | 'logger'> {
  readonly priceSource: PriceSource
}

/** What somebody asks for, and how often. */
interface PollOptions {
  /** The pairs to ask for, read before each request; none when there is no need any more. */
  readonly pairs: () => readonly string[]
  /** The wait after a failed attempt. */
  readonly retry: BackoffOptions
  /** The least time since the last request, whoever needed that, milliseconds. */
  readonly spacingMs: number
  readonly signal: AbortSignal
}

interface Waiter extends Pick<PollOptions, 'pairs' | 'spacingMs'> {
  /** On the monotonic clock. */
  readonly dueMs: number
  /** Without an answer when there will be none. */
  readonly resolve: (answer?: SourceResponse) => void
}

/**
 * Requests for the prices of one base currency from one source.
 *
 * There is one request at a time, and its answer is for all who wait then. No request is sent before the time until which
 * the source asked to wait. Prices of the last three minutes are kept.
 */
export class PriceQueue {
  /** The round of all its prices; undefined if they are those of the moment. */
  readonly round: Round | undefined
  readonly #components: PriceQueueComponents
  readonly #observations = new Map<string, readonly Observation[]>()
  readonly #waiters = new Set<Waiter>()
  /** Called after each response, and when the queue stops. */
  readonly #listeners = new Set<() => void>()
  /** Those that were aborted may still be ending. */
  readonly #requests = new Set<Promise<void>>()
  #current: AbortController | undefined
  #cancelTimer: (() => void) | undefined
  #faults: SourceResponse['failures'] = []
  /** Both on the monotonic clock. */
  #askedAtMs = Number.NEGATIVE_INFINITY
  #notBeforeMs = Number.NEGATIVE_INFINITY
  #isStopping = false

  constructor(components: PriceQueueComponents, round: Round | undefined) {
    this.round = round
    this.#components = components
  }

  /** The stored observation that is nearest to a time and fits. The period doesn't limit a source with one price per round. */
  findNearest(pair: string, at: ObservationPeriod & Partial<Pick<RecheckRequest, 'fits'>>): Observation | undefined {
    const distanceMs = ({ observedAtMs }: Observation): number => Math.abs(observedAtMs - at.observedAtMs)
    const [nearest] = (this.#observations.get(pair) ?? [])
      .filter((observation) => this.round !== undefined || distanceMs(observation) <= at.withinMs)
      .filter((observation) => at.fits?.(observation) ?? true)
      .toSorted((a, b) => distanceMs(a) - distanceMs(b))
    return nearest
  }

  /** Waits until any request brings an observation that fits. The result is undefined after an abort or a stop. */
  waitForMatch(pair: string, look: RecheckRequest): Promise<Observation | undefined> {
    return new Promise((resolve) => {
      const check = (): void => {
        const observation = this.findNearest(pair, look)
        if (observation === undefined && !look.signal.aborted && !this.#isStopping) return
        this.#listeners.delete(check)
        look.signal.removeEventListener('abort', check)
        resolve(observation)
      }
      this.#listeners.add(check)
      look.signal.addEventListener('abort', check)
      check()
    })
  }

  /** Requests the price of a pair as soon as the source allows it, without retrying. */
  requestOnce(pair: string, signal: AbortSignal): void {
    void this.#nextAnswer({ pairs: () => [pair], spacingMs: 0, signal }, 0)
  }

  /** Why the last request gave no price; undefined when it did, or while the next one is under way. */
  getFailureReason(pair: string): string | undefined {
    return this.#faults.find((fault) => fault.pair === pair)?.reason
  }

  /**
   * Requests prices until there is no need any more, and yields every answer: it may have more pairs than needed, or fewer.
   * `retryInMs` is the time until the next request if prices are still needed then.
   */
  async *poll(need: PollOptions): AsyncGenerator<SourceResponse & { readonly retryInMs: number }, void> {
    let delayMs = 0
    for (let failures = 0; ; failures++) {
      const answer = await this.#nextAnswer(need, delayMs)
      if (answer === undefined) return
      delayMs = computeRetryDelayMs(this.#components.random, { ...need.retry, failures })
      yield { ...answer, retryInMs: Math.max(delayMs, answer.retryAfterMs ?? 0) }
    }
  }

  /** Ends all waits, and resolves when no request is running any more. */
  async stop(): Promise<void> {
    this.#isStopping = true
    for (const { resolve } of this.#waiters) resolve()
    for (const listener of this.#listeners) listener()
    await Promise.all(this.#requests)
  }

  #nextAnswer(
    { pairs, spacingMs, signal }: Omit<PollOptions, 'retry'>,
    delayMs: number,
  ): Promise<SourceResponse | undefined> {
    if (this.#isStopping || signal.aborted || pairs().length === 0) return Promise.resolve(undefined)
    return new Promise((resolvePromise) => {
      const resolve: Waiter['resolve'] = (answer) => {
        signal.removeEventListener('abort', leave)
        this.#waiters.delete(waiter)
        if (this.#waiters.size === 0) this.#abort()
        resolvePromise(answer)
      }
      const leave = (): void => resolve()
      const waiter: Waiter = { pairs, spacingMs, dueMs: this.#components.clock.now().monoMs + delayMs, resolve }
      signal.addEventListener('abort', leave)
      this.#waiters.add(waiter)
      this.#schedule()
    })
  }

  #abort(): void {
    this.#cancelTimer?.()
    this.#current?.abort()
    this.#current = undefined
  }

  /** Sends the next request as soon as it is due for somebody. */
  #schedule(): void {
    if (this.#current !== undefined || this.#waiters.size === 0) return
    this.#cancelTimer?.()
    const { clock } = this.#components
    const due = Array.from(this.#waiters, ({ dueMs, spacingMs }) => Math.max(dueMs, this.#askedAtMs + spacingMs))
    const delayMs = Math.max(this.#notBeforeMs, Math.min(...due)) - clock.now().monoMs
    if (delayMs > 0) this.#cancelTimer = clock.after(delayMs, () => this.#send())
    else this.#send()
  }

  #send(): void {
    for (const { pairs, resolve } of this.#waiters) if (pairs().length === 0) resolve()
    if (this.#waiters.size === 0) return
    const pairs = new Set([...this.#waiters].flatMap((waiter) => waiter.pairs()))
    this.#current = new AbortController()
    const request = this.#request([...pairs], this.#current.signal).finally(() => this.#requests.delete(request))
    this.#requests.add(request)
  }

  async #request(pairs: readonly string[], signal: AbortSignal): Promise<void> {
    const { clock } = this.#components
    this.#faults = []
    this.#askedAtMs = clock.now().monoMs
    const answer = await fetchPrices(this.#components, pairs, signal, this.round)
    if (signal.aborted) return
    this.#notBeforeMs = clock.now().monoMs + (answer.retryAfterMs ?? 0)
    this.#faults = answer.failures
    for (const observation of answer.observations) this.#keep(observation)
    for (const { resolve } of this.#waiters) resolve(answer)
    for (const listener of this.#listeners) listener()
  }

  #keep(observation: Observation): void {
    const oldestMs = this.#components.clock.now().wallMs - OBSERVATION_RETENTION_MS
    const recent = [...(this.#observations.get(observation.pair) ?? []), observation].filter(
      ({ observedAtMs }) => observedAtMs >= oldestMs,
    )
    this.#observations.set(observation.pair, recent.slice(-MAX_OBSERVATIONS_PER_PAIR))
  }
}
