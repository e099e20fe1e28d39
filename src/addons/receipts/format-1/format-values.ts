/** How format 1 displays numbers, times and sources. FROZEN: see `markup.ts`. */

export const DAY_MS = 86_400_000

const MONTHS = 'January February March April May June July August September October November December'.split(' ')

const SOURCE_NAMES: ReadonlyMap<string, string> = new Map([
  ['bitstamp', 'Bitstamp'],
  ['coinbase', 'Coinbase'],
  ['gemini', 'Gemini'],
  ['kraken', 'Kraken'],
  ['uniswap-v3', 'Uniswap v3'],
])

/** Turns `3059.1` into `3,059.10`. It never rounds. */
export function formatAmount(decimal: string): string {
  const [whole = '', fraction = ''] = decimal.split('.')
  return `${whole.replaceAll(/\B(?=(?:\d{3})+$)/g, ',')}.${fraction.padEnd(2, '0')}`
}

/** Returns, for example, `2026-12-21 23:25:01`. */
export function formatDateTime(ms: number): string {
  return new Date(ms).toISOString().slice(0, 19).replace('T', ' ')
}

/** Turns `2026-12-21` into `December 2026`. */
export function formatMonth(date: string): string {
  return `${MONTHS[Number(date.slice(5, 7)) - 1]} ${date.slice(0, 4)}`
}

/** Turns `2026-12-21` into `21 December 2026`. */
export function formatLongDate(date: string): string {
  return `${Number(date.slice(8, 10))} ${formatMonth(date)}`
}

/** Returns, for example, `21 December 2026 at 23:25 UTC`. */
export function formatLongTime(ms: number): string {
  const dateTime = formatDateTime(ms)
  return `${formatLongDate(dateTime)} at ${dateTime.slice(11, 16)} UTC`
}

/** Returns, for example, `UTC+05:30`. */
export function formatOffset(offsetMs: number): string {
  return `UTC${offsetMs < 0 ? '-' : '+'}${formatDateTime(Math.abs(offsetMs)).slice(11, 16)}`
}

/** Turns `coinbase.kraken` into `Coinbase and Kraken (median)`. Other sources are displayed as they were signed. */
export function formatSource(source: string): string {
  const names = source.split('.').map((name) => SOURCE_NAMES.get(name))
  if (names.includes(undefined)) return source
  if (names.length === 1) return names.join('')
  return `${names.slice(0, -1).join(', ')} and ${names.at(-1)} (median)`
}

export function shortenId(id: string): string {
  return id.slice(0, 10)
}

export function splitPair(pair: string): { readonly base: string; readonly quote: string } {
  const [base = '', quote = ''] = pair.split('-')
  return { base, quote }
}
