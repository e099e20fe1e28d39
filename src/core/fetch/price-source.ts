import { CodedError } from '../../lib/errors.ts'
import type { Logger } from '../../lib/logger.ts'
import type { NetworkSettings } from '../../protocol/network.ts'
import type { Observation, Price } from '../../protocol/price.ts'
import type { Round } from '../../protocol/statement.ts'

/** A provider of prices, such as an exchange. */
export interface PriceSource {
  /**
   * Makes a single attempt to fetch prices. The caller decides when to retry.
   *
   * @param round - the round whose price is wanted, if the source has one price per round. Other sources ignore it
   * @returns an observation for every pair with a valid price, and a failure for every other pair
   * @throws {SourceError} if there is no usable response, or the signal's reason when it aborts
   */
  fetch(pairs: readonly string[], signal: AbortSignal, round?: Round): Promise<SourceResponse>
}

/** Why a response has no price for a pair. */
export interface PairFailure {
  readonly pair: string
  readonly reason: string
}

/** An observation, with details that only serve to monitor the source. */
export interface SourceObservation extends Observation {
  /** When the price is from according to the source, as a Unix timestamp. */
  readonly priceTimeMs?: number | undefined
  /** The price that the source returned, if it was then multiplied by another pair. */
  readonly unconvertedPrice?: Price
}

export type PairResult = SourceObservation | PairFailure

export interface SourceResponse {
  readonly observations: readonly SourceObservation[]
  readonly failures: readonly PairFailure[]
  /** How long the server asks clients to wait before their next request. */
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

/** The price source returned no usable response. The message is written for operators. */
export class SourceError extends CodedError<SourceErrorCode> {
  override readonly name = 'SourceError'
  /** How long the server asks clients to wait before their next request, if it specified a time. */
  readonly retryAfterMs: number | undefined

  constructor(code: SourceErrorCode, message: string, options?: ErrorOptions & Pick<SourceResponse, 'retryAfterMs'>) {
    super(code, message, options)
    this.retryAfterMs = options?.retryAfterMs
  }
}

/** The network settings that determine which prices are fetched in each round, and from where. */
export interface PairsByRound {
  readonly intervalMs: number
  at(round: Round): Pick<NetworkSettings, 'pairs' | 'source'>
}

/** Returns the currency that a pair prices, for example `ETH` for `ETH-USD`. */
export function getBaseCurrency(pair: string): string {
  return pair.slice(0, pair.indexOf('-'))
}

export function toSourceResponse(results: readonly PairResult[]): SourceResponse {
  return {
    observations: results.filter((result) => 'price' in result),
    failures: results.filter((result) => 'reason' in result),
  }
}

export function getPairResult({ observations, failures }: SourceResponse, pair: string): PairResult {
  const result = [...observations, ...failures].find((candidate) => candidate.pair === pair)
  return result ?? { pair, reason: `the response has no price for ${pair}` }
}

/** Fetches prices without ever throwing. An error is reported as a failure of every requested pair. */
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
      return { ...failAllPairs(pairs, error.message), retryAfterMs: error.retryAfterMs }
    }
    if (!signal.aborted) logger.bug('the price source failed unexpectedly; please report this', { error })
    return failAllPairs(pairs, 'the price source failed unexpectedly')
  }
}

function failAllPairs(pairs: readonly string[], reason: string): SourceResponse {
  return { observations: [], failures: pairs.map((pair) => ({ pair, reason })) }
}
