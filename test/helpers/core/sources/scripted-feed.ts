import type { Clock } from '../../../../src/lib/clock.ts'
import {
  type SourceResponse,
  SourceError,
  type SourceErrorCode,
  type PriceSource,
} from '../../../../src/core/fetch/price-source.ts'
import { type Observation, isPriceParseError, parsePrice } from '../../../../src/protocol/price.ts'

export interface FeedCall {
  readonly pairs: readonly string[]
  readonly signal: AbortSignal
  /** The monotonic time of the call. */
  readonly atMs: number
}

/** The behaviour of the feed in one call. */
export type Step = (call: FeedCall, clock: Clock) => Promise<SourceResponse>

/** A feed with scripted behaviour, which records its calls. */
export class ScriptedFeed implements PriceSource {
  readonly calls: FeedCall[] = []
  readonly #clock: Clock
  readonly #script: Step[] = []
  /** The behaviour in calls without a scripted step. */
  always: Step = returnPrices()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  next(...steps: readonly Step[]): void {
    this.#script.push(...steps)
  }

  fetch(pairs: readonly string[], signal: AbortSignal): Promise<SourceResponse> {
    const call = { pairs, signal, atMs: this.#clock.now().monoMs }
    this.calls.push(call)
    const step = this.#script.shift() ?? this.always
    return step(call, this.#clock)
  }
}

export function createObservation(pair: string, price: string, observedAtMs: number): Observation {
  const parsed = parsePrice(price)
  if (isPriceParseError(parsed)) throw new Error(`${price}: ${parsed}`)
  return { pair, price: parsed, observedAtMs }
}

/** Returns a price for every pair, except that the pairs in `without` fail. */
export function returnPrices(options: { readonly price?: string; readonly without?: readonly string[] } = {}): Step {
  return async ({ pairs }, clock) => {
    const { wallMs } = clock.now()
    const without = options.without ?? []
    return {
      observations: pairs
        .filter((pair) => !without.includes(pair))
        .map((pair) => createObservation(pair, options.price ?? '3021.455', wallMs)),
      failures: without.map((pair) => ({ pair, reason: `the source has no ${pair}` })),
    }
  }
}

export function failWith(code: SourceErrorCode = 'unreachable', retryAfterMs?: number): Step {
  return () => Promise.reject(new SourceError(code, `the source is ${code}`, { retryAfterMs }))
}

/** Waits until it is released and then behaves like `step`. It ignores an abort. */
export function holdUntilReleased(step: Step): { readonly step: Step; readonly release: () => void } {
  const { promise, resolve } = Promise.withResolvers<void>()
  return { step: (call, clock) => promise.then(() => step(call, clock)), release: resolve }
}

/** Never responds, and rejects when aborted. */
export function hangUntilAborted(): Step {
  return ({ signal }) =>
    new Promise((_resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason as Error), { once: true })
    })
}
