import { getOrInsert } from '../../../lib/memoize.ts'
import type { NetworkSettings } from '../../../protocol/network.ts'
import { fetchPrices, getPairResult } from '../../fetch/price-source.ts'
import { type CombinedSource, getRequestTimeoutMs } from '../combined-source.ts'
import type { Exchange } from '../exchanges.ts'
import { type Listing, type SourceFile, countRequests, getListings } from './file-listings.ts'
import { FilePrices } from './file-prices.ts'
import type { Markets } from './file-requests.ts'
import { FileRetries } from './file-retries.ts'
import {
  type HttpSource,
  type ReceivedResponse,
  type SourceComponents,
  createHttpSource,
  createPacer,
} from '../http/http-source.ts'
import type { RequestPacer } from '../http/request-pacer.ts'
import { SharedRequests } from '../http/shared-requests.ts'
import {
  warnAboutAmbiguousCode,
  warnAboutRateLimit,
  warnAboutSameNumbers,
  warnAboutTwoSources,
} from '../source-warnings.ts'

/** Creates a source whose price for each pair is the median of the sources that the file lists for it. */
export function createFileSources(
  components: SourceComponents,
  file: SourceFile,
  settings: Pick<NetworkSettings, 'pairs' | 'intervalMs' | 'maxDeviation'>,
): CombinedSource {
  const { logger } = components
  const { intervalMs } = settings
  const listings = getListings(file, settings.pairs)
  const timing = { intervalMs, timeoutMs: getRequestTimeoutMs(file.exchanges.size, intervalMs) }

  for (const { source, exchange, pair } of listings)
    warnAboutAmbiguousCode(logger, { ...timing, source, exchange }, pair)
  for (const [source, exchange] of file.exchanges) {
    const usage = { requestCount: countRequests(listings, source), isInMedian: file.exchanges.size > 1 }
    warnAboutRateLimit(logger, { ...timing, source, exchange }, usage)
  }
  warnAboutSameNumbers(logger, listings)
  warnAboutTwoSources(logger, findPairsWithTwoSources(listings), 'GP_SOURCEFILE')

  const markets = createMarkets(components, listings, timing)
  const prices = new FilePrices(components, listings, settings)
  let retries: FileRetries | undefined
  return {
    ...prices.medians,
    fetch(pairs, signal) {
      if (retries === undefined || retries.hasRoundEnded) {
        retries = new FileRetries({ ...components, markets, prices }, intervalMs)
      }
      return retries.fetch(pairs, signal)
    },
  }
}

function findPairsWithTwoSources(listings: readonly Listing[]): readonly string[] {
  const listingsByPair = Map.groupBy(listings, ({ pair }) => pair)
  return [...listingsByPair].filter(([, group]) => group.length === 2).map(([pair]) => pair)
}

function createMarkets(
  components: SourceComponents,
  listings: readonly Listing[],
  timing: { readonly intervalMs: number; readonly timeoutMs: number },
): Markets {
  const { clock, logger } = components
  const sharedRequests = new SharedRequests<ReceivedResponse>()
  const pacers = new Map<string, RequestPacer>()
  const httpSources = new Map<Exchange, HttpSource>()

  function getHttpSource({ source, exchange }: Listing): HttpSource {
    // A file applies only to a name that the network has chosen itself, and that names no real market.
    const options = { ...timing, source, exchange, refusesSimulator: false }
    const pacer = getOrInsert(pacers, source, () => createPacer(clock, options))
    return getOrInsert(httpSources, exchange, () => createHttpSource(components, options, pacer, sharedRequests))
  }

  return {
    listings,
    getWaitMs: (listing, count) => getHttpSource(listing).getWaitMs(listing.market, count),
    async fetch(listing, signal) {
      const response = await fetchPrices({ priceSource: getHttpSource(listing), logger }, [listing.market], signal)
      return getPairResult(response, listing.market)
    },
  }
}
