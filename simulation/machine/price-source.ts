import { type PriceSource, SourceError } from '../../src/core/fetch/price-source.ts'
import type { Random } from '../../src/lib/clock.ts'
import { getOrInsert } from '../../src/lib/memoize.ts'
import { isPriceParseError, parsePrice } from '../../src/protocol/price.ts'
import type { ProcessClock } from '../runtime/process-clock.ts'
import { createRandomStreams, drawOne, drawPlusMinusOne } from '../runtime/random-streams.ts'
import type { Scheduler } from '../runtime/scheduler.ts'

/** The market price takes one random step at this interval. */
const STEP_MS = 10_000
const START_CENTS = 300_000
/** The largest relative change per step in a calm market. */
const MAX_CALM_MOVE = 0.000_4
/** The largest relative change per step in a fast market. It results in a standard deviation of 2% per minute. */
const MAX_FAST_MOVE = 0.014
/** The relative size of a sharp move. It exceeds the deviation of 1% that signers allow. */
const SHARP_MOVE = 0.015
/** In a market with sharp moves, this fraction of the steps includes one. */
const SHARP_MOVE_PROBABILITY = 0.1
/** The largest relative difference between the market price and what a working source reports. */
const MAX_SOURCE_NOISE = 0.000_5
/** Unless the market is calm, each node's source serves a cached price, which it refreshes at this interval. */
const CACHE_TTL_MS = 30_000

const MIN_LATENCY_MS = 20
const DEFAULT_MAX_JITTER_MS = 60

/** The current faults of one machine's price source. */
export interface SourceState {
  isDown: boolean
  /** A pair for which the source has no price. */
  missingPair?: string | undefined
  /** All prices are multiplied by this. It is 1 for a correct source. */
  priceFactor: number
  minLatencyMs: number
  /** The maximum random latency that is added to the minimum. */
  maxJitterMs: number
}

/** Returns the state of a source without any faults. */
export function createSourceState(): SourceState {
  return { isDown: false, priceFactor: 1, minLatencyMs: MIN_LATENCY_MS, maxJitterMs: DEFAULT_MAX_JITTER_MS }
}

interface MarketOptions {
  readonly seed: number
  readonly isFast: boolean
  readonly hasSharpMoves: boolean
}

/** The true price of every pair, which follows a random walk. */
export class Market {
  readonly #scheduler: Scheduler
  readonly #options: MarketOptions
  /** The steps of each pair's walk that have been computed so far. */
  readonly #walks = new Map<string, { readonly random: Random; readonly centsByStep: number[] }>()

  constructor(scheduler: Scheduler, options: MarketOptions) {
    this.#scheduler = scheduler
    this.#options = options
  }

  /**
   * Returns the current price in cents.
   *
   * @param cachePhase - simulates a source with a cache. It is a number from 0 to 1 that shifts the times at which the
   *   cache is refreshed, so that nodes see different prices. It is ignored in a calm market
   */
  getCents(pair: string, cachePhase?: number): number {
    const nowMs = this.#scheduler.nowUs / 1_000
    const { isFast, hasSharpMoves } = this.#options
    const isCached = (isFast || hasSharpMoves) && cachePhase !== undefined
    const cacheAgeMs = isCached ? (nowMs + cachePhase * CACHE_TTL_MS) % CACHE_TTL_MS : 0
    return this.#getCentsAtStep(pair, Math.floor((nowMs - cacheAgeMs) / STEP_MS))
  }

  #getCentsAtStep(pair: string, step: number): number {
    const { random, centsByStep } = getOrInsert(this.#walks, pair, () => ({
      random: createRandomStreams(this.#options.seed)(`price of ${pair}`),
      centsByStep: [START_CENTS],
    }))
    while (centsByStep.length <= step) {
      const previousCents = centsByStep.at(-1) ?? START_CENTS
      centsByStep.push(previousCents * (1 + this.#drawMove(random)))
    }
    // A cached price can be from before the first step.
    return centsByStep[step] ?? START_CENTS
  }

  /** Draws the relative change of one step. */
  #drawMove(random: Random): number {
    const { isFast, hasSharpMoves } = this.#options
    if (hasSharpMoves && random() < SHARP_MOVE_PROBABILITY) return drawOne(random, [-SHARP_MOVE, SHARP_MOVE])
    const maxMove = isFast ? MAX_FAST_MOVE * Math.sqrt(random()) : MAX_CALM_MOVE
    return maxMove * drawPlusMinusOne(random)
  }
}

interface SourceComponents {
  readonly clock: ProcessClock
  readonly random: Random
  readonly market: Market
  readonly state: SourceState
  /** See {@link Market.getCents}. */
  readonly cachePhase: number
}

/**
 * Creates a process's price source, which reports the market price with some latency and noise, and any injected
 * faults.
 */
export function createSimulatedSource({ clock, random, market, state, cachePhase }: SourceComponents): PriceSource {
  return {
    async fetch(pairs, signal) {
      await clock.sleep(state.minLatencyMs + random() * state.maxJitterMs, signal)
      if (state.isDown) throw new SourceError('unreachable', 'the simulated source is down')

      const observedAtMs = clock.now().wallMs
      const pricedPairs = pairs.filter((pair) => pair !== state.missingPair)
      const observations = pricedPairs.map((pair) => {
        const noiseFactor = 1 + MAX_SOURCE_NOISE * drawPlusMinusOne(random)
        const cents = market.getCents(pair, cachePhase) * state.priceFactor * noiseFactor
        const price = parsePrice((Math.round(cents) / 100).toFixed(2))
        if (isPriceParseError(price)) throw new RangeError(`invalid simulated price for ${pair}: ${cents} cents`)
        return { pair, price, observedAtMs }
      })
      const failures = pairs
        .filter((pair) => pair === state.missingPair)
        .map((pair) => ({ pair, reason: 'the simulated source has no price' }))
      return { observations, failures }
    },
  }
}
