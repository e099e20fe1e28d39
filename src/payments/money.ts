/** The smallest units of what is no official currency. */
const PLACES: Readonly<Record<string, number>> = { BTC: 8, ETH: 18, USDT: 6, USDC: 6 }
const MOST_PLACES = 18

/** How many decimals amounts of a currency have. */
export function placesOf(currency: string): number {
  if (!Intl.supportedValuesOf('currency').includes(currency)) return PLACES[currency] ?? MOST_PLACES
  const format = new Intl.NumberFormat('en', { style: 'currency', currency })
  return format.resolvedOptions().maximumFractionDigits ?? 2
}

/** An amount times a price, in the smallest units of the currency, rounded as people do: halves away from zero. */
export function valueOf(amount: string, price: bigint, places: number): bigint {
  const [whole = '', decimals = ''] = amount.replace('-', '').split('.')
  const product = BigInt(whole + decimals) * price
  const unit = 10n ** BigInt(decimals.length + 18 - places)
  const rounded = (2n * product + unit) / (2n * unit)
  return amount.startsWith('-') ? -rounded : rounded
}

/** The sum of decimal texts. */
export function sumOf(amounts: readonly string[]): string {
  const places = Math.max(0, ...amounts.map((amount) => amount.split('.')[1]?.length ?? 0))
  const sum = amounts.reduce((total, amount) => {
    const [whole = '', decimals = ''] = amount.split('.')
    return total + BigInt(whole + decimals.padEnd(places, '0'))
  }, 0n)
  return decimalText(sum, places)
    .replace(/(\..*?)0+$/, '$1')
    .replace(/\.$/, '')
}

/** A number of units as decimal text. */
export function decimalText(units: bigint, places: number): string {
  const digits = String(units < 0n ? -units : units).padStart(places + 1, '0')
  const end = digits.length - places
  return `${units < 0n ? '-' : ''}${digits.slice(0, end)}${places === 0 ? '' : `.${digits.slice(end)}`}`
}

/** Decimal text for people: `341,208.77`. */
export function groupedText(decimal: string): string {
  const [whole = '', decimals] = decimal.split('.')
  return `${whole.replace(/\B(?=(\d{3})+$)/g, ',')}${decimals === undefined ? '' : `.${decimals}`}`
}

export function medianOf(numbers: readonly number[]): number {
  return numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length / 2)] ?? 0
}
