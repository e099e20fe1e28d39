/** How often simulated prices change, milliseconds: nodes that ask within one second get the same price. */
const STEP_MS = 1_000

/**
 * The value of a currency is its mean value times 1 plus value noise: octave k interpolates between random values from −1
 * to 1 that are PERIOD × 4^k steps apart, scaled by AMPLITUDE × 2^k. That looks like a random walk, but any moment can be
 * computed by itself, and a value stays within AMPLITUDE × (1 + 2 + … + 64) = 5.1 % of its mean. A price changes by less
 * than 0.02 % a step.
 *
 * Only additions, products and integer hashes are used, so that every machine gets the same digits.
 */
const OCTAVES = 7
const PERIOD_STEPS = 30
const AMPLITUDE = 0.000_4

/** Fiat currencies change by this part of what cryptocurrencies do. */
const FIAT_PART = 0.1

/** Mean values in US dollars. */
const FIAT: Readonly<Record<string, number>> = {
  AUD: 0.65,
  CAD: 0.73,
  CHF: 1.12,
  CNY: 0.14,
  EUR: 1.08,
  GBP: 1.27,
  INR: 0.012,
  JPY: 0.006_7,
  KRW: 0.000_74,
  USD: 1,
  USDC: 1,
  USDT: 1,
}
const CRYPTO: Readonly<Record<string, number>> = {
  ADA: 0.45,
  BTC: 60_000,
  DOGE: 0.12,
  ETH: 3_000,
  LTC: 80,
  SOL: 150,
  XRP: 0.55,
}
/** Those that every simulated exchange has. */
export const SIMULATED_CURRENCIES = [...Object.keys(FIAT), ...Object.keys(CRYPTO)].toSorted()

/**
 * The rates of one unit of `base` as decimal text, by quote currency.
 *
 * A pure function: the same seed, base and second give the same texts. Prices agree with each other, as ETH-EUR × EUR-USD
 * = ETH-USD up to rounding. An unknown base has a mean value between 1 and 1,000 dollars.
 *
 * @param at - `timeMs`: wall clock, milliseconds since the Unix epoch
 */
export function computeSimulatedRates(
  base: string,
  at: { readonly seed: string; readonly timeMs: number },
): Readonly<Record<string, string>> {
  const step = Math.floor(at.timeMs / STEP_MS)
  const valueOf = (currency: string): number => dollarsFor(currency, { seed: at.seed, step })
  const baseValue = valueOf(base)
  const rates = SIMULATED_CURRENCIES.map((quote) => [quote, decimalText(baseValue / valueOf(quote))] as const)
  return Object.fromEntries([...rates, [base, '1.0']])
}

function dollarsFor(currency: string, { seed, step }: { readonly seed: string; readonly step: number }): number {
  if (currency === 'USD') return 1
  const change = noise(hashText(`${seed}/${currency}`), step)
  const fiat = FIAT[currency]
  if (fiat !== undefined) return fiat * (1 + FIAT_PART * change)
  return (CRYPTO[currency] ?? 1 + (hashText(currency) % 1_000)) * (1 + change)
}

function noise(key: number, step: number): number {
  let sum = 0
  let period = PERIOD_STEPS
  let amplitude = AMPLITUDE
  for (let octave = 0; octave < OCTAVES; octave++) {
    const octaveKey = mix(key + octave)
    const index = Math.floor(step / period)
    const u = step / period - index
    const from = randomValue(octaveKey, index)
    const to = randomValue(octaveKey, index + 1)
    sum += amplitude * (from + (to - from) * u * u * (3 - 2 * u))
    period *= 4
    amplitude *= 2
  }
  return sum
}

/** From −1 to 1. */
function randomValue(key: number, index: number): number {
  return mix(key ^ index) / 2 ** 31 - 1
}

/** The finalizer of MurmurHash3: every bit in moves every bit out. */
function mix(value: number): number {
  let hash = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}

/** FNV-1a, finished by {@link mix}. */
function hashText(text: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return mix(hash)
}

/** At least two decimal places and six digits, so that rounding is small against the steps. */
function decimalText(value: number): string {
  let places = 2
  for (let scaled = value * 100; scaled < 100_000; scaled *= 10) places++
  return value.toFixed(places)
}
