/**
 * A price: an integer count of 10^-18 quote units. Never a JavaScript number, whose 53 bits cannot hold it.
 * At least 1 and below {@link PRICE_LIMIT}.
 */
export type Price = bigint & { readonly __brand: 'Price' }

export const PRICE_DECIMALS = 18
const ONE = 10n ** BigInt(PRICE_DECIMALS)

/** Prices stay below 10^18 whole units, which `numeric(38,18)` holds with room to spare. */
export const PRICE_LIMIT = 10n ** 18n * ONE

export type PriceParseError = 'not-decimal' | 'too-precise' | 'zero' | 'too-large'

// Longer texts cannot be a price in range; refusing them first keeps the cost of a hostile answer bounded.
const MAX_PRICE_LENGTH = 64
const DECIMAL = /^(\d+)(?:\.(\d+))?$/

/**
 * Reads decimal text exactly.
 *
 * @param text - plain digits with at most one point and digits on both sides of it; no sign, exponent or space
 * @returns the price, or why `text` is none: more than 18 places, zero, or 10^18 and above
 */
export function parsePrice(text: string): Price | PriceParseError {
  const [, whole, places = ''] = (text.length > MAX_PRICE_LENGTH ? null : DECIMAL.exec(text)) ?? []
  if (whole === undefined) return 'not-decimal'
  if (places.length > PRICE_DECIMALS) return 'too-precise'
  return integerToPrice(BigInt(whole + places.padEnd(PRICE_DECIMALS, '0')))
}

/**
 * Reads what a price source gives: like {@link parsePrice}, with the places beyond the 18th cut off. They are never
 * rounded, so that all nodes read the same price from the same text.
 */
export function parseTruncatedPrice(text: string): Price | Exclude<PriceParseError, 'too-precise'> {
  const cut = text.length > MAX_PRICE_LENGTH ? text : text.replace(/(\.\d{18})\d+$/, '$1')
  return parsePrice(cut) as Price | Exclude<PriceParseError, 'too-precise'>
}

/** The price that counts `value` units of 10^-18, or why there is none. */
export function integerToPrice(value: bigint): Price | 'zero' | 'too-large' {
  if (value < 1n) return 'zero'
  if (value >= PRICE_LIMIT) return 'too-large'
  return value as Price
}

/** The shortest decimal text of a price: `3021.455`, `1`, `0.000000000000000001`. */
export function formatPrice(price: Price): string {
  return formatDecimal(price, PRICE_DECIMALS)
}

/** `value`, which is not negative, divided by 10^places, exactly. */
export function formatDecimal(value: bigint, places: number): string {
  const digits = value.toString().padStart(places + 1, '0')
  const point = digits.length - places
  let end = digits.length
  while (end > point && digits[end - 1] === '0') end--
  return end === point ? digits.slice(0, point) : `${digits.slice(0, point)}.${digits.slice(point, end)}`
}

/** The mean of prices, rounded to 18 decimals; undefined without one. */
export function computeMeanPrice(prices: readonly bigint[]): Price | undefined {
  const count = BigInt(prices.length)
  const sum = prices.reduce((total, price) => total + price, 0n)
  return count === 0n ? undefined : (((2n * sum + count) / (2n * count)) as Price)
}

export function isPriceParseError(result: Price | PriceParseError): result is PriceParseError {
  return typeof result === 'string'
}

/** A price as this node saw it. */
export interface Observation {
  readonly pair: string
  readonly price: Price
  /** Wall clock when the answer arrived, milliseconds since the Unix epoch. */
  readonly observedAtMs: number
}
