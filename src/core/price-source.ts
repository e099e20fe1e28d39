import { CodedError } from '../lib/errors.ts'
import type { Logger } from '../lib/logger.ts'
import type { NetworkConstants } from '../protocol/network.ts'
import type { Observation } from '../protocol/price.ts'
import type { Round } from '../protocol/statement.ts'

/** Where prices come from. One call is one attempt; the caller decides when to try again. */
export interface PriceSource {
  /**
   * @param round - whose price is wanted, of a source that has one for each round. Others have that of now
   * @returns an observation for every pair with a valid price, and a fault for every other
   * @throws {SourceError} when there is no usable answer, and the reason of the signal when that aborts
   */
  fetch(pairs: readonly string[], signal: AbortSignal, round?: Round): Promise<SourceResponse>
}

/** The price of a pair, or why there is none. */
export type PairResult = Observation | SourceResponse['failures'][number]

export interface SourceResponse {
  readonly observations: readonly Observation[]
  readonly failures: readonly { readonly pair: string; readonly reason: string }[]
  /** How long the server asks clients to wait, milliseconds. */
  readonly retryAfterMs?: number | undefined
}

export type SourceErrorCode =
  | 'timeout'
  | 'unreachable'
  | 'rate-limited'
  | 'http-status'
  | 'not-json'
  | 'error-answer'
  | 'unexpected-shape'
  | 'unknown-source'

/** The source gave no usable answer. The message is for an operator. */
export class SourceError extends CodedError<SourceErrorCode> {
  override readonly name = 'SourceError'
  /** How long the server asks clients to wait, milliseconds; undefined when it does not say. */
  readonly retryAfterMs: number | undefined

  constructor(code: SourceErrorCode, message: string, options?: ErrorOptions & Pick<SourceResponse, 'retryAfterMs'>) {
    super(code, message, options)
    this.retryAfterMs = options?.retryAfterMs
  }
}

/** Which prices a network takes in a round, and where from. */
export interface PairsByRound {
  readonly intervalMs: number
  at(round: Round): Pick<NetworkConstants, 'pairs' | 'source'>
}

/** `ETH` of `ETH-USD`. */
export function getBaseCurrency(pair: string): string {
  return pair.slice(0, pair.indexOf('-'))
}

export function toSourceResponse(pairs: readonly PairResult[]): SourceResponse {
  return { observations: pairs.filter((each) => 'price' in each), failures: pairs.filter((each) => 'reason' in each) }
}

/** Asks the source for `pairs`. Never throws: an error is a fault of every pair. */
export async function fetchPrices(
  { priceSource, logger }: { readonly priceSource: PriceSource; readonly logger: Logger },
  pairs: readonly string[],
  signal: AbortSignal,
  round?: Round,
): Promise<SourceResponse> {
  try {
    return await priceSource.fetch(pairs, signal, round)
  } catch (error) {
    if (error instanceof SourceError) {
      return {
        ...toSourceResponse(pairs.map((pair) => ({ pair, reason: error.message }))),
        retryAfterMs: error.retryAfterMs,
      }
    }
    if (!signal.aborted) logger.error('The price feed failed unexpectedly: please report this', { error })
    return toSourceResponse(pairs.map((pair) => ({ pair, reason: 'The price feed failed unexpectedly' })))
  }
}
