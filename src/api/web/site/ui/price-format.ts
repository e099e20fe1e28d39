/** Formats prices for display. The API sends prices as exact decimal strings, and the page rounds them. */

import { memoize } from '../../../../lib/memoize.ts'
import type { RoundJson } from '../api-types.ts'

const DECIMAL_PATTERN = /^(?<integer>\d{1,30})(?:\.(?<fraction>\d{1,18}))?$/
const CURRENCY_SYMBOLS: Readonly<Record<string, string>> = { USD: '$', EUR: '€', GBP: '£' }
/** Small prices get extra decimals until they show this many significant digits. */
const SIGNIFICANT_DIGITS = 5
const MIN_DECIMALS = 2
/** This many of the newest rounds determine the number of decimals for all prices of a pair. */
const RECENT_ROUNDS = 100
/** A malformed price is truncated to this length for display. */
const MAX_INVALID_PRICE_LENGTH = 40

export function isDecimal(text: string): boolean {
  return DECIMAL_PATTERN.test(text)
}

/**
 * Chooses one number of decimals for displaying several prices together. The result shows `SIGNIFICANT_DIGITS` of the smallest
 * price, unless the prices have fewer decimals than that. It is at least 2, except that it is 0 if all prices are integers.
 */
export function chooseDecimals(prices: readonly string[]): number {
  let availableDecimals = 0
  let neededDecimals = MIN_DECIMALS
  for (const price of prices) {
    const { integer = '', fraction = '' } = DECIMAL_PATTERN.exec(price)?.groups ?? {}
    availableDecimals = Math.max(availableDecimals, fraction.length)
    neededDecimals = Math.max(neededDecimals, countNeededDecimals(integer, fraction))
  }
  if (availableDecimals === 0) return 0
  return Math.max(MIN_DECIMALS, Math.min(availableDecimals, neededDecimals))
}

/** Counts the decimals that are needed to show `SIGNIFICANT_DIGITS` of a price. */
function countNeededDecimals(integer: string, fraction: string): number {
  const integerDigits = integer.replace(/^0+/, '').length
  if (integerDigits > 0) return SIGNIFICANT_DIGITS - integerDigits
  const leadingZeros = fraction.length - fraction.replace(/^0+/, '').length
  return leadingZeros + SIGNIFICANT_DIGITS
}

const chooseRecentDecimals = memoize((rounds: readonly RoundJson[]) => {
  const recentPrices = rounds.slice(0, RECENT_ROUNDS).map(({ price }) => price)
  return chooseDecimals(recentPrices)
})

/**
 * Chooses the number of decimals for a pair from its newest rounds.
 *
 * @returns undefined if there are no rounds, which lets {@link formatDisplayPrice} decide for each price separately
 */
export function chooseDecimalsForRounds(rounds: readonly RoundJson[]): number | undefined {
  return rounds.length === 0 ? undefined : chooseRecentDecimals(rounds)
}

/**
 * Rounds a price and adds thousands separators, for example `3,021.46` or `0.00001234`. A string that is not a valid
 * price is only truncated.
 */
export function formatDisplayPrice(price: string, decimals = chooseDecimals([price])): string {
  if (!isDecimal(price)) return price.slice(0, MAX_INVALID_PRICE_LENGTH)
  // Given a string, `Intl` rounds the exact value. Converting it to a number first would lose digits.
  return getNumberFormat(decimals).format(price as `${number}`)
}

/** Returns the symbol of a pair's quote currency, for example `$` for `ETH-USD`, or an empty string if it is unknown. */
export function getCurrencySymbol(pair: string): string {
  const [, quoteCurrency = ''] = pair.split('-')
  return CURRENCY_SYMBOLS[quoteCurrency] ?? ''
}

export interface PairPrice {
  readonly pair: string
  readonly price: string
}

/** Formats a price with its currency symbol, for example as `$3,021.46`. */
export function formatPriceWithSymbol({ pair, price }: PairPrice, decimals?: number): string {
  return `${getCurrencySymbol(pair)}${formatDisplayPrice(price, decimals)}`
}

/** Formats a fraction as a percentage. Values below 0.1% get a third decimal. */
export function formatPercent(fraction: number): string {
  const decimals = fraction > 0 && fraction < 0.001 ? 3 : 2
  return `${(fraction * 100).toFixed(decimals)}%`
}

/** Formats the labels on the chart's price axis. They get as many decimals as `step` has, so that none is rounded. */
export function formatPriceTicks(ticks: readonly number[], step: number): string[] {
  // For example, a step of 0.025 is `2.50e-2`. It needs 3 decimals: 1 for the mantissa 2.5, and 2 for the exponent.
  // Rounding the mantissa removes floating-point noise.
  const [mantissa = '', exponent = '0'] = step.toExponential(2).split('e')
  const [, mantissaFraction = ''] = mantissa.replace(/0+$/, '').split('.')
  const decimals = Math.max(0, mantissaFraction.length - Number(exponent))
  const format = getNumberFormat(decimals)
  return ticks.map((tick) => format.format(tick))
}

/** Formats are cached by their number of decimals, because creating one takes much longer than using it. */
const numberFormats: Intl.NumberFormat[] = []

function getNumberFormat(decimals: number): Intl.NumberFormat {
  const options = { minimumFractionDigits: decimals, maximumFractionDigits: decimals }
  numberFormats[decimals] ??= new Intl.NumberFormat('en-US', options)
  return numberFormats[decimals]
}
