/** Simulated prices change once per step, so nodes that request them within the same second get the same price. */
const STEP_MS = 1_000

/**
 * A currency's value is its mean value times (1 + noise). The noise is a sum of several layers (octaves) of smooth random curves, a
 * technique known as value noise. Octave k interpolates between random values from −1 to 1 that are BASE_PERIOD_STEPS × 4^k steps
 * apart, and is scaled by BASE_AMPLITUDE × 2^k.
 *
 * The result looks like a random walk, but the value at any time can be computed directly. It changes by less than 0.02% per step, and
 * stays within BASE_AMPLITUDE × (1 + 2 + … + 64) = 5.1% of the mean.
 *
 * The computation only uses basic arithmetic and integer hashes, so that every machine gets exactly the same digits.
 */
const OCTAVES = 7
const BASE_PERIOD_STEPS = 30
const BASE_AMPLITUDE = 0.000_4

/** How much fiat currencies move, relative to cryptocurrencies. */
const FIAT_VOLATILITY = 0.1

/** The mean values of the currencies, in US dollars. */
const FIAT_MEAN_VALUES: Readonly<Record<string, number>> = {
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
const CRYPTO_MEAN_VALUES: Readonly<Record<string, number>> = {
  ADA: 0.45,
  BTC: 60_000,
  DOGE: 0.12,
  ETH: 3_000,
  LTC: 80,
  SOL: 150,
  XRP: 0.55,
}

/** The currencies that every simulated exchange lists. */
export const SIMULATED_CURRENCIES = [...Object.keys(FIAT_MEAN_VALUES), ...Object.keys(CRYPTO_MEAN_VALUES)].toSorted()

/**
 * Computes the simulated price of `base` in every quote currency, as decimal strings.
 *
 * The result only depends on the seed, the base and the second of `timeMs` (a Unix timestamp). Several servers therefore agree
 * with each other, and a restart continues the same series. Cross rates are consistent, so ETH-EUR × EUR-USD equals ETH-USD apart
 * from rounding.
 */
export function computeSimulatedRates(
  base: string,
  { seed, timeMs }: { readonly seed: string; readonly timeMs: number },
): Readonly<Record<string, string>> {
  const step = Math.floor(timeMs / STEP_MS)
  const baseValue = computeDollarValue(base, seed, step)
  const rates = new Map<string, string>()
  for (const quote of SIMULATED_CURRENCIES) {
    rates.set(quote, formatRate(baseValue / computeDollarValue(quote, seed, step)))
  }
  rates.set(base, '1.0')
  return Object.fromEntries(rates)
}

function computeDollarValue(currency: string, seed: string, step: number): number {
  if (currency === 'USD') return 1
  const noise = computeNoise(hashString(`${seed}/${currency}`), step)
  const fiatMean = FIAT_MEAN_VALUES[currency]
  if (fiatMean !== undefined) return fiatMean * (1 + FIAT_VOLATILITY * noise)

  // An unknown currency gets a mean value between 1 and 1,000 dollars.
  const mean = CRYPTO_MEAN_VALUES[currency] ?? 1 + (hashString(currency) % 1_000)
  return mean * (1 + noise)
}

function computeNoise(key: number, step: number): number {
  let sum = 0
  let period = BASE_PERIOD_STEPS
  let amplitude = BASE_AMPLITUDE
  for (let octave = 0; octave < OCTAVES; octave++) {
    const octaveKey = mixBits(key + octave)
    const index = Math.floor(step / period)
    const fraction = step / period - index
    const from = getRandomValue(octaveKey, index)
    const to = getRandomValue(octaveKey, index + 1)
    // This is smoothstep interpolation.
    sum += amplitude * (from + (to - from) * fraction * fraction * (3 - 2 * fraction))
    period *= 4
    amplitude *= 2
  }
  return sum
}

/** Returns a deterministic pseudorandom number from −1 to 1. */
function getRandomValue(key: number, index: number): number {
  return mixBits(key ^ index) / 2 ** 31 - 1
}

/** The finalizer of MurmurHash3, which makes every input bit affect every output bit. */
function mixBits(value: number): number {
  let hash = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}

/** Hashes a string with FNV-1a, followed by {@link mixBits}. */
function hashString(text: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return mixBits(hash)
}

/** Formats a rate with at least two decimals and six significant digits, so that rounding doesn't hide small price changes. */
function formatRate(rate: number): string {
  let decimals = 2
  for (let scaled = rate * 100; scaled < 100_000; scaled *= 10) decimals++
  return rate.toFixed(decimals)
}
