import { raceSignal } from '../../lib/async.ts'
import type { Clock, Instant } from '../../lib/clock.ts'
import type { NetworkSettings } from '../../protocol/network.ts'
import { isPriceParseError, multiplyPrices } from '../../protocol/price.ts'
import { getRoundAt } from '../../protocol/statement.ts'
import {
  type PairResult,
  type PriceSource,
  fetchPrices,
  getPairResult,
  toSourceResponse,
} from '../fetch/price-source.ts'
import { type CombinedSource, combineSources, getRequestTimeoutMs } from './combined-source.ts'
import { type Exchange, getMarket } from './exchanges.ts'
import { type SourceComponents, createHttpSource, createPacer } from './http-source.ts'
import { warnAboutAmbiguousCode, warnAboutRateLimit } from './source-warnings.ts'

/** Each base currency is fetched separately. Requests that begin within this time share one price of their conversion pair. */
const CONVERSION_REUSE_MS = 1_000

/** One of the sources of a pair. */
export interface PairSource {
  readonly source: string
  /** Replaces the source's symbols for this pair only. */
  readonly symbols?: ReadonlyMap<string, string>
  /** A pair such as USDT-USD. The source is then asked for the price in USDT, which is multiplied by that pair's price. */
  readonly multiplyBy?: string
}

/** The contents of GP_SOURCEFILE. */
export interface SourceFile {
  readonly exchanges: ReadonlyMap<string, Exchange>
  readonly pairs: ReadonlyMap<string, readonly PairSource[]>
}

/** How one exchange provides the price of one pair. */
interface Listing {
  readonly pair: string
  /** The pair that is requested from the exchange. */
  readonly market: string
  readonly multiplyBy: string | undefined
  readonly priceSource: PriceSource
}

type FetchConversion = (pair: string, signal: AbortSignal) => Promise<PairResult>

/** Creates a source whose price for each pair is the median of the sources that the file lists for it. */
export function createFileSources(
  components: SourceComponents,
  file: SourceFile,
  settings: Pick<NetworkSettings, 'pairs' | 'intervalMs' | 'maxDeviation'>,
): CombinedSource {
  const { clock, logger } = components
  const { intervalMs, maxDeviation } = settings
  const getSources = (pair: string): readonly PairSource[] => file.pairs.get(pair) ?? []
  const conversionPairs = settings.pairs.flatMap(getSources).flatMap(({ multiplyBy }) => multiplyBy ?? [])
  const pairs = [...new Set([...settings.pairs, ...conversionPairs])]
  const timeoutMs = getRequestTimeoutMs(file.exchanges.size, intervalMs)
  const fetchConversion = shareConversions(clock, intervalMs, () => combined)

  const exchanges = new Map<string, PriceSource>()
  for (const [source, exchange] of file.exchanges) {
    const options = { source, exchange, intervalMs, timeoutMs }
    const pacer = createPacer(clock, options)
    const defaultSource = createHttpSource(components, options, pacer)

    const listings: Listing[] = []
    for (const pair of pairs) {
      const entry = getSources(pair).find((candidate) => candidate.source === source)
      if (entry === undefined) continue
      const symbols = new Map([...(exchange.symbols ?? []), ...(entry.symbols ?? [])])
      const renamed = { ...options, exchange: { ...exchange, symbols } }
      const priceSource = entry.symbols === undefined ? defaultSource : createHttpSource(components, renamed, pacer)
      listings.push({ pair, market: getMarket(pair, entry.multiplyBy), multiplyBy: entry.multiplyBy, priceSource })
      warnAboutAmbiguousCode(logger, renamed, pair)
    }
    warnAboutRateLimit(logger, options, { pairCount: listings.length, isInMedian: file.exchanges.size > 1 })
    exchanges.set(source, combineListings(components, listings, fetchConversion))
  }

  const getExchangeNames = (pair: string): readonly string[] => getSources(pair).map(({ source }) => source)
  const combined = combineSources({ ...components, exchanges, getExchangeNames }, { pairs, maxDeviation })
  return combined
}

/** Presents an exchange as if it listed the requested pairs directly. Markets and conversion pairs are all fetched at the same time. */
function combineListings(
  { logger }: SourceComponents,
  listings: readonly Listing[],
  fetchConversion: FetchConversion,
): PriceSource {
  return {
    async fetch(pairs, signal) {
      const requested = listings.filter(({ pair }) => pairs.includes(pair))
      const results = [...Map.groupBy(requested, ({ priceSource }) => priceSource)].flatMap(([priceSource, group]) => {
        const request = fetchPrices(
          { priceSource, logger },
          group.map(({ market }) => market),
          signal,
        )
        return group.map(async ({ pair, market, multiplyBy }) => {
          const conversion = multiplyBy === undefined ? undefined : await fetchConversion(multiplyBy, signal)
          const result = getPairResult(await request, market)
          return conversion === undefined ? result : convert(pair, result, conversion)
        })
      })
      return toSourceResponse(await Promise.all(results))
    },
  }
}

function convert(pair: string, market: PairResult, conversion: PairResult): PairResult {
  if ('reason' in market) return { pair, reason: market.reason }
  if ('reason' in conversion) {
    return {
      pair,
      reason: `${market.pair} cannot be converted without a price for ${conversion.pair}: ${conversion.reason}`,
    }
  }

  const price = multiplyPrices(market.price, conversion.price)
  if (isPriceParseError(price))
    return { pair, reason: `${market.pair} times ${conversion.pair} is not a valid price (${price})` }
  const observedAtMs = Math.max(market.observedAtMs, conversion.observedAtMs)
  return { ...market, pair, price, observedAtMs, unconvertedPrice: market.price }
}

/** Without this, every token that is converted through USDT-USD would request that pair again, and exceed the rate limits. */
function shareConversions(clock: Clock, intervalMs: number, getSource: () => PriceSource): FetchConversion {
  const requests = new Map<string, { readonly startedAt: Instant; readonly result: Promise<PairResult> }>()

  function isRecent({ monoMs, wallMs }: Instant): boolean {
    const now = clock.now()
    const isSameRound = getRoundAt(wallMs, intervalMs) === getRoundAt(now.wallMs, intervalMs)
    return isSameRound && now.monoMs - monoMs < CONVERSION_REUSE_MS
  }

  /** One caller must not abort the request for the others. It ends with its timeout. */
  async function request(pair: string): Promise<PairResult> {
    return getPairResult(await getSource().fetch([pair], new AbortController().signal), pair)
  }

  return (pair, signal) => {
    let latest = requests.get(pair)
    if (latest === undefined || !isRecent(latest.startedAt)) {
      latest = { startedAt: clock.now(), result: request(pair) }
      requests.set(pair, latest)
    }
    return raceSignal(latest.result, signal)
  }
}
