import { DEVIATION_SCALE } from '../../protocol/network.ts'
import type { Price } from '../../protocol/price.ts'

interface DeviationLimit {
  /** The reference price. */
  readonly price: Price
  /** A fraction of the reference price, multiplied by {@link DEVIATION_SCALE}. */
  readonly maxDeviation: bigint
}

/** Whether a price is further from the reference price than allowed. A price exactly at the limit is allowed. */
export function exceedsDeviation(price: Price, limit: DeviationLimit): boolean {
  return getDistance(price, limit.price) * DEVIATION_SCALE > limit.price * limit.maxDeviation
}

/** Formats the distance between two prices as a percentage of the observed price, for example `1.8%`. */
export function formatDeviation(proposed: Price, observed: Price): string {
  return formatPercent((getDistance(proposed, observed) * DEVIATION_SCALE) / observed)
}

/**
 * Formats a percentage with up to three decimals.
 *
 * @param scaledFraction - a fraction multiplied by {@link DEVIATION_SCALE}
 */
export function formatPercent(scaledFraction: bigint): string {
  const thousandthsOfPercent = (scaledFraction * 100_000n) / DEVIATION_SCALE
  return `${Number(thousandthsOfPercent) / 1000}%`
}

export function getDistance(a: Price, b: Price): bigint {
  return a > b ? a - b : b - a
}
