// What GP_SOURCEFILE means for a network's pairs: which requests a node sends, and which number it reads for each pair.

import { type Exchange, type PriceReading, getMarket } from '../exchanges.ts'
import { fillPath, getRequestKey } from '../http/response-paths.ts'

/** One of the sources of a pair. Its symbols and its reading replace those of the source, for this pair only. */
export interface PairSource extends PriceReading {
  readonly source: string
  readonly symbols?: ReadonlyMap<string, string>
  /** A pair such as USDT-USD. The source is then asked for the price in USDT, which is multiplied by that pair's price. */
  readonly multiplyBy?: string
}

/** The contents of GP_SOURCEFILE. */
export interface SourceFile {
  readonly exchanges: ReadonlyMap<string, Exchange>
  readonly pairs: ReadonlyMap<string, readonly PairSource[]>
}

/** How one source provides the price of one pair. */
export interface Listing {
  readonly source: string
  readonly pair: string
  /** The pair that is requested from the source. */
  readonly market: string
  readonly multiplyBy: string | undefined
  /** The source's definition, with any changes for this pair. */
  readonly exchange: Exchange
  /** Listings with the same key share their request. Never log it, because it can contain API keys. */
  readonly requestKey: string
}

/** Returns the listings of the signed pairs, followed by those of the pairs that convert them. */
export function getListings(file: SourceFile, signedPairs: readonly string[]): readonly Listing[] {
  const getSources = (pair: string): readonly PairSource[] => file.pairs.get(pair) ?? []
  const conversionPairs = signedPairs.flatMap(getSources).flatMap(({ multiplyBy }) => multiplyBy ?? [])

  const listings: Listing[] = []
  for (const pair of new Set([...signedPairs, ...conversionPairs])) {
    for (const { source, multiplyBy, ...changes } of getSources(pair)) {
      const definition = file.exchanges.get(source)
      if (definition === undefined) throw new Error(`the source ${source} has no definition`)
      const symbols = new Map([...(definition.symbols ?? []), ...(changes.symbols ?? [])])
      const exchange = Object.keys(changes).length === 0 ? definition : { ...definition, ...changes, symbols }
      const market = getMarket(pair, multiplyBy)
      listings.push({ source, pair, market, multiplyBy, exchange, requestKey: getRequestKey(market, exchange) })
    }
  }
  return listings
}

/** Counts the requests for one fetch of all pairs. A request that several sources share counts for the first of them. */
export function countRequests(listings: readonly Listing[], source: string): number {
  const listingsByRequest = Map.groupBy(listings, ({ requestKey }) => requestKey)
  return [...listingsByRequest.values()].filter(([first]) => first?.source === source).length
}

/** Returns each group of listings that give different pairs the same price, whatever the response is. */
export function findSameNumbers(listings: readonly Listing[]): readonly (readonly Listing[])[] {
  const listingsByNumber = Map.groupBy(listings, ({ requestKey, market, exchange, multiplyBy }) => {
    const { pricePath, exponent = 0, invert = false } = exchange
    return JSON.stringify([requestKey, fillPath(pricePath, market, exchange), exponent, invert, multiplyBy])
  })
  return [...listingsByNumber.values()].filter((group) => new Set(group.map(({ pair }) => pair)).size > 1)
}
