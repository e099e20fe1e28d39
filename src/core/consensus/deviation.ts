import { DEVIATION_SCALE } from '../../protocol/network.ts'
import type { Price } from '../../protocol/price.ts'

/**
 * Whether `price` is further from `from.price` than `maxDeviation` allows. A price exactly at the limit doesn't deviate.
 *
 * @param from - `maxDeviation` is in parts of {@link DEVIATION_SCALE}
 */
export function exceedsDeviation(
  price: Price,
  from: { readonly price: Price; readonly maxDeviation: bigint },
): boolean {
  return getDistance(price, from.price) * DEVIATION_SCALE > from.price * from.maxDeviation
}

/** The distance between two prices as a percentage of the observed one, for example `1.8 %`. */
export function formatDeviation(proposed: Price, observed: Price): string {
  return formatPercent((getDistance(proposed, observed) * DEVIATION_SCALE) / observed)
}

/** @param parts - of {@link DEVIATION_SCALE} */
export function formatPercent(parts: bigint): string {
  return `${Number((parts * 100_000n) / DEVIATION_SCALE) / 1000} %`
}

function getDistance(a: Price, b: Price): bigint {
  return a > b ? a - b : b - a
}
