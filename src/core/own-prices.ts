import { getOrInsert } from '../lib/memoize.ts'
import type { OwnObservations } from './consensus/co-signer.ts'
import { UNISWAP } from '../protocol/uniswap-v3.ts'
import { withTimeout } from '../lib/async.ts'
import type { Components } from '../lib/components.ts'
import { type RetryPace, retryDelayMs } from '../lib/back-off.ts'
import type { Observation } from '../protocol/price.ts'
import { type Round, roundAt } from '../protocol/statement.ts'
import { type SourceAnswer, type PairsByRound, type PriceSource, baseOf, fetchPrices } from './price-source.ts'

/** Statements of other nodes cause requests, but no more often than this. */
const SPACING_MS = 2_000
/** Allows several attempts in the minute in which an answer is of use. */
const RETRY = { firstMs: 2_000, capMs: 15_000 }

/** Longer than co-signing looks back: 60 s, up to 60 s later, by clocks that differ by some seconds. */
const KEPT_MS = 3 * 60_000
const KEPT_PER_PAIR = 128
/** Statements can be of the rounds before and after the current one. */
const OPEN_ROUNDS = 2

interface OwnPricesComponents extends Pick<Components, 'clock' | 'random' | 'logger'> {
  readonly priceSource: PriceSource
}

/** The prices that this node observes: those of its own rounds, and those that it compares with prices of others. */
export class OwnPrices implements OwnObservations {
  readonly #components: OwnPricesComponents
  readonly #constants: PairsByRound
  readonly #queues = new Map<string, PriceQueue>()
  #isStopping = false

  constructor(components: OwnPricesComponents, constants: PairsByRound) {
    this.#components = components
    this.#constants = constants
  }

  /**
   * The queue for the source of a round: another source need not be spared for what the one before was asked. Where each round
   * has one price, it has its own queue, since prices of other rounds say nothing about it.
   */
  queueOf(base: string, round: Round): PriceQueue {
    for (const [key, old] of this.#queues) if ((old.round ?? round) < round - OPEN_ROUNDS) this.#queues.delete(key)
    const { source } = this.#constants.at(round)
    const own = source === UNISWAP.source ? round : undefined
    return getOrInsert(this.#queues, `${source} ${base} ${own}`, () => new PriceQueue(this.#components, own))
  }

  async near(
    pair: string,
    { untilMs, ...at }: { readonly observedAtMs: number; readonly withinMs: number; readonly untilMs: number },
  ): Promise<Observation | { readonly reason: string }> {
    if (this.#isStopping) return { reason: 'this node is stopping' }
    const round = roundAt(at.observedAtMs, this.#constants.intervalMs)
    const { pairs } = this.#constants.at(round)
    if (!pairs.includes(pair)) return { reason: `${pair} is not among the pairs of this network` }
    const queue = this.queueOf(baseOf(pair), round)
    const kept = queue.nearest(pair, at)
    if (kept !== undefined) return kept

    const { clock } = this.#components
    const leftMs = untilMs - clock.now().wallMs
    if (leftMs <= 0) return { reason: `there was no time left to ask for ${pair}` }
    // Statements of the other pairs usually follow.
    const ofBase = pairs.filter((each) => baseOf(each) === baseOf(pair))
    return withTimeout({ clock, ms: leftMs }, async (signal) => {
      for await (const _ of queue.answers({ pairs: () => ofBase, retry: RETRY, spacingMs: SPACING_MS, signal })) {
        const observation = queue.nearest(pair, at)
        if (observation !== undefined) return observation
      }
      if (this.#isStopping) return { reason: 'this node is stopping' }
      return { reason: queue.faultOf(pair) ?? `no answer for ${pair} in time` }
    })
  }

  /** Answers all that wait, and ends the requests. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await Promise.all([...this.#queues.values()].map((queue) => queue.stop()))
  }
}

/** What somebody asks for, and how often. */
interface Need {
  /** The pairs to ask for, read before each request; none when there is no need any more. */
  readonly pairs: () => readonly string[]
  /** The wait after a failed attempt. */
  readonly retry: RetryPace
  /** The least time since the last request, whoever needed that, milliseconds. */
  readonly spacingMs: number
  readonly signal: AbortSignal
}

interface Waiter extends Pick<Need, 'pairs' | 'spacingMs'> {
  /** On the monotonic clock. */
  readonly dueMs: number
  /** Without an answer when there will be none. */
  readonly resolve: (answer?: SourceAnswer) => void
}

/**
 * Requests for the prices of one base currency from one source.
 *
 * There is one request at a time, and its answer is for all who wait then. No request is sent before the time until which
 * the source asked to wait. Prices of the last three minutes are kept.
 */
class PriceQueue {
  /** The round of all its prices; undefined if they are those of the moment. */
  readonly round: Round | undefined
  readonly #components: OwnPricesComponents
  readonly #observations = new Map<string, readonly Observation[]>()
  readonly #waiters = new Set<Waiter>()
  /** Those that were aborted may still be ending. */
  readonly #requests = new Set<Promise<void>>()
  #current: AbortController | undefined
  #cancelTimer: (() => void) | undefined
  #faults: SourceAnswer['faults'] = []
  /** Both on the monotonic clock. */
  #askedAtMs = Number.NEGATIVE_INFINITY
  #notBeforeMs = Number.NEGATIVE_INFINITY
  #isStopping = false

  constructor(components: OwnPricesComponents, round: Round | undefined) {
    this.round = round
    this.#components = components
  }

  /** The kept price that was observed nearest to a time, and within `withinMs` of it unless it is that of a round. */
  nearest(pair: string, at: { readonly observedAtMs: number; readonly withinMs: number }): Observation | undefined {
    const distanceMs = ({ observedAtMs }: Observation): number => Math.abs(observedAtMs - at.observedAtMs)
    const [nearest] = (this.#observations.get(pair) ?? [])
      .filter((observation) => this.round !== undefined || distanceMs(observation) <= at.withinMs)
      .toSorted((a, b) => distanceMs(a) - distanceMs(b))
    return nearest
  }

  /** Why the last request gave no price; undefined when it did, or while the next one is under way. */
  faultOf(pair: string): string | undefined {
    return this.#faults.find((fault) => fault.pair === pair)?.reason
  }

  /**
   * Requests prices until there is no need any more, and yields every answer: it may have more pairs than needed, or fewer.
   * `retryInMs` is the time until the next request if prices are still needed then.
   */
  async *answers(need: Need): AsyncGenerator<SourceAnswer & { readonly retryInMs: number }, void> {
    let delayMs = 0
    for (let failures = 0; ; failures++) {
      const answer = await this.#nextAnswer(need, delayMs)
      if (answer === undefined) return
      delayMs = retryDelayMs(this.#components.random, { ...need.retry, failures })
      yield { ...answer, retryInMs: Math.max(delayMs, answer.retryAfterMs ?? 0) }
    }
  }

  /** Ends all waits, and resolves when no request is running any more. */
  async stop(): Promise<void> {
    this.#isStopping = true
    for (const { resolve } of this.#waiters) resolve()
    await Promise.all(this.#requests)
  }

  #nextAnswer({ pairs, spacingMs, signal }: Need, delayMs: number): Promise<SourceAnswer | undefined> {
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
    this.#faults = answer.faults
    for (const observation of answer.observations) this.#keep(observation)
    for (const { resolve } of this.#waiters) resolve(answer)
  }

  #keep(observation: Observation): void {
    const oldestMs = this.#components.clock.now().wallMs - KEPT_MS
    const recent = [...(this.#observations.get(observation.pair) ?? []), observation].filter(
      ({ observedAtMs }) => observedAtMs >= oldestMs,
    )
    this.#observations.set(observation.pair, recent.slice(-KEPT_PER_PAIR))
  }
}
