import { memoize } from '../../../lib/memoize.ts'
import type { RoundJson } from '../state/api-types.ts'
import { getNumberFormat } from './format.ts'

const DECIMAL = /^(\d{1,30})(?:\.(\d{1,18}))?$/
const CURRENCY_SYMBOLS: Readonly<Record<string, string>> = { USD: '$', EUR: '€', GBP: '£' }
/** A price with fewer digits before its point has so many in total. */
const SIGNIFICANT_DIGITS = 5
/** Newer prices than these decide how many decimals the others have, too. */
const RECENT_ROUNDS = 100

export function isDecimal(text: string): boolean {
  return DECIMAL.test(text)
}

/** How many decimals the prices of a pair are shown with: enough for the lowest, and no more than any of them has. */
export function chooseDecimals(prices: readonly string[]): number {
  let [longest, needed] = [0, 2]
  for (const price of prices) {
    const [, whole = '', decimals = ''] = DECIMAL.exec(price) ?? []
    const digits = whole.replace(/^0+/, '').length || -(/^0*/.exec(decimals)?.[0].length ?? 0)
    longest = Math.max(longest, decimals.length)
    needed = Math.max(needed, SIGNIFICANT_DIGITS - digits)
  }
  return longest === 0 ? 0 : Math.max(2, Math.min(longest, needed))
}

const chooseRecentDecimals = memoize((rounds: readonly RoundJson[]) =>
  chooseDecimals(rounds.slice(0, RECENT_ROUNDS).map(({ price }) => price)),
)

/** As {@link chooseDecimals}. @returns undefined without rounds: a price then decides itself */
export function chooseDecimalsForRounds(rounds: readonly RoundJson[]): number | undefined {
  return rounds.length === 0 ? undefined : chooseRecentDecimals(rounds)
}

/** A rounded price with thousands separators: `3,021.46`, `0.00001234`. Other text is shown as it is, cut. */
export function formatDisplayPrice(text: string, decimals = chooseDecimals([text])): string {
  // Of text, Intl rounds all digits.
  return isDecimal(text) ? getNumberFormat(decimals).format(text as `${number}`) : text.slice(0, 40)
}

/** `$` of `ETH-USD`; empty for a currency without a known sign. */
export function getCurrencySymbol(pair: string): string {
  return CURRENCY_SYMBOLS[pair.split('-')[1] ?? ''] ?? ''
}

/** `$3,021.46` */
export function formatPriceWithSymbol(
  { pair, price }: { readonly pair: string; readonly price: string },
  decimals?: number,
): string {
  return `${getCurrencySymbol(pair)}${formatDisplayPrice(price, decimals)}`
}
