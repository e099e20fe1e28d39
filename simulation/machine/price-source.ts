import type { Random } from '../../src/lib/clock.ts'
import { SourceError, type PriceSource } from '../../src/core/price-source.ts'
import { isPriceParseError, parsePrice } from '../../src/protocol/price.ts'
import { SIMULATION_START_MS, type ProcessClock } from '../runtime/process-clock.ts'
import { createRandomStreams } from '../runtime/random-streams.ts'
import type { Scheduler } from '../runtime/scheduler.ts'

/** The price changes at this interval, milliseconds. */
const STEP_MS = 10_000
const START_CENTS = 300_000
/** Maximum relative change per step in a calm market, and maximum relative difference between sources. */
const CALM_MOVE = 0.000_4
const DISAGREEMENT = 0.000_5
/** The maximum change per step that gives a standard deviation of 2% per minute. */
const FASTEST_MOVE = 0.014
/** In a moving market, the source of each node renews its cached price at this interval. */
const CACHE_MS = 30_000

/** Latency of a response, milliseconds: the minimum, and the normal random part. */
const MIN_LATENCY_MS = 20
export const DEFAULT_LATENCY_MS = 60

/** Current faults of the price source of a node. */
export interface SourceState {
  isDown: boolean
  /** Factor of its prices: 1 if they are correct. */
  factor: number
  /** Maximum of the random part of the latency, milliseconds. */
  latencyMs: number
}

export function createSourceState(): SourceState {
  return { isDown: false, factor: 1, latencyMs: DEFAULT_LATENCY_MS }
}

/** The correct price of every pair. */
export class MarketPrices {
  readonly #scheduler: Scheduler
  readonly #seed: number
  readonly #isMoving: boolean
  readonly #paths = new Map<string, { readonly random: Random; readonly cents: number[] }>()

  constructor(scheduler: Scheduler, { seed, isMoving }: { readonly seed: number; readonly isMoving: boolean }) {
    this.#scheduler = scheduler
    this.#seed = seed
    this.#isMoving = isMoving
  }

  /**
   * The price in cents.
   *
   * @param cachePhase - from 0 to 1: when the cache through which a moving market is seen is renewed. Undefined: no cache
   */
  getCents(pair: string, cachePhase?: number): number {
    let path = this.#paths.get(pair)
    if (path === undefined) {
      path = { random: createRandomStreams(this.#seed)(`price of ${pair}`), cents: [START_CENTS] }
      this.#paths.set(pair, path)
    }
    const { cents, random } = path
    const nowMs = this.#scheduler.nowUs / 1_000
    const ageMs = this.#isMoving && cachePhase !== undefined ? (nowMs + cachePhase * CACHE_MS) % CACHE_MS : 0
    const step = Math.floor((nowMs - ageMs) / STEP_MS)
    while (cents.length <= step) {
      const last = cents.at(-1) ?? START_CENTS
      const largestMove = this.#isMoving ? FASTEST_MOVE * Math.sqrt(random()) : CALM_MOVE
      cents.push(last * (1 + largestMove * (2 * random() - 1)))
    }
    return cents[step] ?? START_CENTS
  }
}

/** The price source of a process. */
export function createSimulatedSource(
  { clock, random, world }: { readonly clock: ProcessClock; readonly random: Random; readonly world: MarketPrices },
  state: SourceState,
  cachePhase: number,
): PriceSource {
  return {
    async fetch(pairs, signal) {
      await clock.sleep(MIN_LATENCY_MS + random() * state.latencyMs, signal)
      if (state.isDown) throw new SourceError('unreachable', 'the simulated source is down')
      const observedAtMs = clock.now().wallMs
      const observations = pairs.map((pair) => {
        const seen = world.getCents(pair, cachePhase) * state.factor * (1 + DISAGREEMENT * (2 * random() - 1))
        const price = parsePrice((Math.round(seen) / 100).toFixed(2))
        if (isPriceParseError(price))
          throw new RangeError(`no price of ${pair} at ${observedAtMs - SIMULATION_START_MS} ms`)
        return { pair, price, observedAtMs }
      })
      return { observations, failures: [] }
    },
  }
}
