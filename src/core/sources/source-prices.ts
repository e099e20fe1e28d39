import type { Logger } from '../../lib/logger.ts'
import { memoize } from '../../lib/memoize.ts'
import type { Err } from '../../lib/result.ts'
import { type SettingsByRound, type NetworkSettings, SIMULATED_SOURCE } from '../../protocol/network.ts'
import { type Observation, type Price, formatPrice } from '../../protocol/price.ts'
import { type Round, getRoundAt } from '../../protocol/statement.ts'
import { UNISWAP, findUniswapProblems } from '../../protocol/uniswap-v3.ts'
import { exceedsDeviation, formatDeviation } from '../consensus/deviation.ts'
import {
  type PairResult,
  type PriceSource,
  type SourceResponse,
  SourceError,
  toSourceResponse,
  fetchPrices,
} from '../fetch/price-source.ts'
import { createChainSource } from './chain-source.ts'
import type { PoolReader } from './chain/pool-reader.ts'
import { EXCHANGES, type Exchange, isExchange, splitSignedSource, toSignedSource } from './exchanges.ts'
import { FrozenPrices } from './frozen-prices.ts'
import { type SourceComponents, DEFAULT_REQUEST_TIMEOUT_MS, createHttpSource } from './http-source.ts'
import { getMaxPairs } from './request-pacer.ts'

/** With several exchanges, a slow one may delay the price by at most this fraction of a round. */
const MAX_ROUND_FRACTION_TO_WAIT = 0.25

/** The latest price of one pair from one exchange. */
export interface SourcePrice {
  /** The exchange's name in GP_SOURCE. */
  readonly name: string
  readonly pair: string
  /** Undefined until the first price arrives. */
  readonly price: Price | undefined
  /** When the price was received, as a Unix timestamp. */
  readonly observedAtMs: number | undefined
  /** Why the exchange was excluded from the most recent median, or undefined if it was included. */
  readonly problem: string | undefined
}

/** A price source that is made up of one or more exchanges, and remembers what each of them returned. */
interface CombinedSource extends PriceSource {
  /** Returns an entry for each pair and exchange, in the configured order. */
  getLatestPrices(): readonly SourcePrice[]
  /** Returns a message for each exchange whose prices have stopped moving. */
  getWarnings(): readonly string[]
}

/** A node's price source, which follows the network's settings from round to round. */
interface NetworkSource extends CombinedSource {
  /** Explains why this node's configuration can't provide prices for these network settings. Returns undefined if there is no problem. */
  readonly getSourceProblem: (settings: NetworkSettings) => string | undefined
}

/** The values of GP_SOURCE and GP_PRICEURL. */
interface SourceSettings {
  readonly sources: readonly string[]
  /**
   * A server to use instead of the real exchanges. With a single source, it must respond in Coinbase's format, whatever the source is
   * called. With several, it is a base URL to which each exchange's name and path are appended.
   */
  readonly priceUrl: URL | undefined
}

interface NetworkSourceOptions extends SourceSettings {
  /** Reads prices from the Uniswap pool on Ethereum. It is undefined unless GP_RPC is set. */
  readonly pool?: PoolReader | undefined
  readonly settings: SettingsByRound
}

/**
 * Combines several exchanges into one source, whose price is their median. All exchanges are queried in parallel.
 *
 * An exchange is excluded if it returns no price, or one that is too far from the others. The combined source only returns a price if
 * more than half of the exchanges remain.
 */
export function combineSources(
  { logger, exchanges }: { readonly logger: Logger; readonly exchanges: ReadonlyMap<string, PriceSource> },
  { pairs: configuredPairs, maxDeviation }: Pick<NetworkSettings, 'pairs' | 'maxDeviation'>,
): CombinedSource {
  let latestPrices = createEmptyPrices(configuredPairs, [...exchanges.keys()])
  const frozenPrices = new FrozenPrices(logger)

  function combineResults(pair: string, resultsByExchange: ReadonlyMap<string, PairResult>): PairResult {
    const observations = [...resultsByExchange.values()].filter((result) => 'price' in result)
    const medianOfAll = computeMedian(observations)

    const accepted: Observation[] = []
    const problems: string[] = []
    for (const [name, result] of resultsByExchange) {
      const problem = 'reason' in result ? result.reason : validateDeviation(name, result, medianOfAll)?.error
      recordResult(name, result, problem)
      if (problem !== undefined) problems.push(problem)
      else if ('price' in result) accepted.push(result)
    }

    const price = computeMedian(accepted)
    const majority = Math.floor(resultsByExchange.size / 2) + 1
    if (price !== undefined && accepted.length >= majority) {
      return { pair, price, observedAtMs: Math.max(...accepted.map(({ observedAtMs }) => observedAtMs)) }
    }
    const reason =
      `Only ${accepted.length} of ${resultsByExchange.size} exchanges returned a usable price for ${pair}, but ${majority} ` +
      `are required: ${problems.join('; ')}`
    return { pair, reason }
  }

  function validateDeviation(name: string, { pair, price }: Observation, median: Price | undefined): Err | undefined {
    if (median === undefined || !exceedsDeviation(price, { price: median, maxDeviation })) return undefined
    const distance = `${formatDeviation(price, median)} from the median ${formatPrice(median)}`
    return { error: `${name} returned ${formatPrice(price)} for ${pair}, ${distance}` }
  }

  /** Updates an exchange's latest price. With several exchanges, it also logs when one is excluded or included again. */
  function recordResult(name: string, result: PairResult, problem: string | undefined): void {
    const { pair } = result
    const previous = latestPrices.find((entry) => entry.name === name && entry.pair === pair)
    // If there is no new price, the previous one is kept.
    const update = 'price' in result ? { ...result, problem } : { problem }
    latestPrices = latestPrices.map((entry) => (entry === previous ? { ...entry, ...update } : entry))
    if ('price' in result) frozenPrices.record(name, result)

    if (exchanges.size === 1) return
    const wasExcluded = previous?.problem !== undefined
    if (problem !== undefined && !wasExcluded) {
      logger.warn(`Excluding ${name} from the median for ${pair}: ${problem}`, { source: name, pair })
    } else if (problem === undefined && wasExcluded) {
      logger.info(`Including ${name} in the median for ${pair} again`, { source: name, pair })
    }
  }

  return {
    getLatestPrices: () => latestPrices,
    getWarnings: () => frozenPrices.getWarnings(),

    async fetch(pairs, signal, round) {
      const requests = [...exchanges].map(async ([name, priceSource]) => {
        const response = await fetchPrices({ priceSource, logger }, pairs, signal, round)
        return { name, response }
      })
      const responses = await Promise.all(requests)
      signal.throwIfAborted()

      // We combine the results even for a single exchange, because `combineResults` also records the latest prices.
      const combinedResults: PairResult[] = []
      for (const pair of pairs) {
        const resultsByExchange = new Map(responses.map(({ name, response }) => [name, getPairResult(response, pair)]))
        combinedResults.push(combineResults(pair, resultsByExchange))
      }

      // A single exchange's response is passed on unchanged, so that the caller reports its errors and honors its retry delay.
      const [first] = responses
      if (first !== undefined && responses.length === 1) return first.response
      return toSourceResponse(combinedResults)
    },
  }
}

function createEmptyPrices(pairs: readonly string[], exchangeNames: readonly string[]): readonly SourcePrice[] {
  return pairs.flatMap((pair) =>
    exchangeNames.map((name) => ({ name, pair, price: undefined, observedAtMs: undefined, problem: undefined })),
  )
}

function getPairResult({ observations, failures }: SourceResponse, pair: string): PairResult {
  const result = [...observations, ...failures].find((candidate) => candidate.pair === pair)
  return result ?? { pair, reason: `the response has no price for ${pair}` }
}

/** With an even number of prices, this returns the mean of the middle two, truncated to 18 decimals. */
function computeMedian(observations: readonly Observation[]): Price | undefined {
  const sorted = observations.map(({ price }) => price).toSorted((a, b) => Number(a - b))
  const lowerMiddle = sorted[Math.ceil(sorted.length / 2) - 1]
  const upperMiddle = sorted[Math.floor(sorted.length / 2)]
  if (lowerMiddle === undefined || upperMiddle === undefined) return undefined
  return ((lowerMiddle + upperMiddle) / 2n) as Price
}

/** Creates a source that fetches prices from the configured exchanges over HTTP. It warns if there are too many pairs for one of them. */
export function createExchangeSources(
  components: SourceComponents,
  options: SourceSettings & Pick<NetworkSettings, 'pairs' | 'intervalMs' | 'maxDeviation'>,
): CombinedSource {
  const { pairs, intervalMs } = options
  const definitions = resolveExchanges(options)
  let timeoutMs = DEFAULT_REQUEST_TIMEOUT_MS
  if (definitions.size > 1) timeoutMs = Math.min(timeoutMs, intervalMs * MAX_ROUND_FRACTION_TO_WAIT)

  const exchanges = new Map<string, PriceSource>()
  for (const [source, exchange] of definitions) {
    exchanges.set(source, createHttpSource(components, { source, exchange, intervalMs, timeoutMs }))

    const maxPairs = getMaxPairs({ rateLimit: exchange.rateLimit, timeoutMs, intervalMs })
    if (pairs.length > maxPairs) {
      const consequence =
        definitions.size > 1 ? 'it is left out of the median for the others' : 'the others are late or missing'
      components.logger.warn(
        `the rate limit of ${source} allows only ${maxPairs} of the ${pairs.length} pairs to be fetched in time, with rounds of ` +
          `${intervalMs / 1_000} s, so ${consequence}: use fewer pairs (GP_PAIRS) or other exchanges (GP_SOURCE)`,
        { source, maxPairs },
      )
    }
  }
  return combineSources({ logger: components.logger, exchanges }, options)
}

/**
 * Creates a node's price source. A network's members can change its source from one round to the next, so this delegates to whichever
 * source applies to the requested round.
 */
export function createNetworkSource(components: SourceComponents, options: NetworkSourceOptions): NetworkSource {
  const { clock, logger } = components
  const { sources, priceUrl, pool: uniswapReader, settings: settingsByRound } = options
  const canReadChain = uniswapReader !== undefined

  function getExchangeNames({ source }: NetworkSettings): readonly string[] {
    const usesConfiguredNames = source === SIMULATED_SOURCE || source === toSignedSource(sources)
    return usesConfiguredNames ? sources : splitSignedSource(source)
  }

  function getSourceProblem(settings: NetworkSettings): string | undefined {
    const { source } = settings
    if (source === UNISWAP.source && canReadChain) {
      const [problem] = findUniswapProblems(settings)
      return problem && `the network needs ${problem.expected}`
    }
    if (priceUrl !== undefined || getExchangeNames(settings).every(isExchange)) return undefined
    if (source === UNISWAP.source) {
      return `the source ${source} requires GP_RPC: set it to the URL of an Ethereum RPC endpoint, and restart the node`
    }
    return `this release does not support the source ${source}: upgrade, or set GP_PRICEURL to a server with its prices`
  }

  function createSource(settings: NetworkSettings): CombinedSource {
    const toCombinedSource = (source: PriceSource): CombinedSource =>
      combineSources({ logger, exchanges: new Map([[settings.source, source]]) }, settings)

    const problem = getSourceProblem(settings)
    if (problem !== undefined) {
      return toCombinedSource({ fetch: () => Promise.reject(new SourceError('unknown-source', problem)) })
    }
    if (settings.source === UNISWAP.source && canReadChain) {
      return toCombinedSource(createChainSource(components, { ...settings, pool: uniswapReader }))
    }
    return createExchangeSources(components, { ...settings, sources: getExchangeNames(settings), priceUrl })
  }

  const getSource = memoize(createSource)
  const getCurrentRound = (): Round => getRoundAt(clock.now().wallMs, settingsByRound.intervalMs)

  /** Unlike the chain, an HTTP server always returns the current price. So a request must both begin and end in its round. */
  function assertRoundIsAvailable(round: Round | undefined): void {
    if (canReadChain || round === undefined || round === getCurrentRound()) return
    throw new SourceError('unknown-source', 'without GP_RPC, this node can only get the price of the current round')
  }

  return {
    async fetch(pairs, signal, round) {
      const source = getSource(settingsByRound.at(round ?? getCurrentRound()))
      assertRoundIsAvailable(round)
      const response = await source.fetch(pairs, signal, round)
      assertRoundIsAvailable(round)
      return response
    },
    getLatestPrices: () => getSource(settingsByRound.at(getCurrentRound())).getLatestPrices(),
    getWarnings: () => getSource(settingsByRound.at(getCurrentRound())).getWarnings(),
    getSourceProblem,
  }
}

/**
 * Returns the API definition for each configured source, with its URL adjusted for GP_PRICEURL.
 *
 * @throws {RangeError} if a name isn't a known exchange, unless it is the only source and GP_PRICEURL is set
 */
export function resolveExchanges({ sources, priceUrl }: SourceSettings): ReadonlyMap<string, Exchange> {
  if (sources.length <= 1 && priceUrl !== undefined) {
    const [name = ''] = sources
    return new Map([[name, { ...EXCHANGES.coinbase, url: toCoinbaseUrlTemplate(priceUrl) }]])
  }

  const baseUrl = priceUrl?.href.replace(/\/$/, '')
  const exchanges = new Map<string, Exchange>()
  for (const name of sources) {
    if (!isExchange(name)) throw new RangeError(`${name} is not a known exchange`)
    const exchange = EXCHANGES[name]
    if (baseUrl === undefined) {
      exchanges.set(name, exchange)
    } else {
      const url = exchange.url.replace(/^https:\/\/[^/]+/, `${baseUrl}/${name}`)
      exchanges.set(name, { ...exchange, url })
    }
  }
  return exchanges
}

/** Adds Coinbase's `currency` parameter to the URL, and also Coinbase's path if the URL has none. */
function toCoinbaseUrlTemplate(priceUrl: URL): string {
  const url = new URL(priceUrl)
  if (url.pathname === '/') url.pathname = new URL(EXCHANGES.coinbase.url).pathname
  url.searchParams.delete('currency')
  // The placeholder is appended as a string, because `URL` would percent-encode its braces.
  const separator = url.search === '' ? '?' : '&'
  return `${url.href}${separator}currency={BASE}`
}
