import { PRICE_DECIMALS } from '../../protocol/price.ts'

/** The smallest units of what is no official currency. */
const CRYPTO_DECIMAL_PLACES: Readonly<Record<string, number>> = { BTC: 8, ETH: 18, USDT: 6, USDC: 6 }

/** How many decimals amounts of a currency have. */
export function getDecimalPlaces(currency: string): number {
  if (!Intl.supportedValuesOf('currency').includes(currency)) return CRYPTO_DECIMAL_PLACES[currency] ?? PRICE_DECIMALS
  const format = new Intl.NumberFormat('en', { style: 'currency', currency })
  return format.resolvedOptions().maximumFractionDigits ?? 2
}

/** An amount times a price, with so many decimals, rounded as people do: halves away from zero. */
export function computeValue(amount: string, price: bigint, places: number): string {
  const unit = 10n ** BigInt(countDecimals(amount) + PRICE_DECIMALS - places)
  const half = amount.startsWith('-') ? -unit : unit
  return formatUnits((2n * parseUnits(amount) * price + half) / (2n * unit), places)
}

/** The sum of decimal texts. @param places - how many decimals it has; by default as few as it needs */
export function sumDecimals(amounts: readonly string[], places?: number): string {
  if (places === undefined)
    return shiftDecimal(
      sumDecimals(
        amounts,
        amounts.reduce((most, amount) => Math.max(most, countDecimals(amount)), 0),
      ),
      0,
    )
  const sum = amounts.reduce((total, amount) => total + parseUnits(amount, places), 0n)
  return formatUnits(sum, places)
}

/** Decimal text times a power of ten, without needless zeros. */
export function shiftDecimal(text: string, exponent: number): string {
  const places = Math.max(countDecimals(text), exponent)
  return formatUnits(parseUnits(text, places), places - exponent).replace(/\.0*$|(\.\d*[1-9])0+$/, '$1')
}

function countDecimals(text: string): number {
  return text.split('.')[1]?.length ?? 0
}

/** Decimal text as a number of units, which are not larger than its last digit. */
function parseUnits(text: string, places = 0): bigint {
  const [whole = '', decimals = ''] = text.split('.')
  return BigInt(whole + decimals.padEnd(places, '0'))
}

/** A number of units as decimal text. */
function formatUnits(units: bigint, places: number): string {
  const digits = String(units < 0n ? -units : units).padStart(places + 1, '0')
  const end = digits.length - places
  return `${units < 0n ? '-' : ''}${digits.slice(0, end)}${places === 0 ? '' : `.${digits.slice(end)}`}`
}

/** Decimal text for people: `341,208.77`. */
export function formatGrouped(decimal: string): string {
  const [whole = '', decimals] = decimal.split('.')
  return `${whole.replace(/\B(?=(\d{3})+$)/g, ',')}${decimals === undefined ? '' : `.${decimals}`}`
}

export function computeMedian(numbers: readonly number[]): number {
  return numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length / 2)] ?? 0
}
