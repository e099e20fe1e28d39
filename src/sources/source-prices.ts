import type { PoolReader } from '../chain/pool-reader.ts'
import { UNISWAP, findUniswapProblems } from '../protocol/uniswap-v3.ts'
import { exceedsDeviation, formatDeviation } from '../core/consensus/deviation.ts'
import type { Logger } from '../lib/logger.ts'
import { memoize } from '../lib/memoize.ts'
import { EXCHANGES, type Exchange, isExchange, splitSignedSource, toSignedSource } from './exchanges.ts'
import { type ConstantsByRound, type NetworkConstants, SIMULATED_SOURCE } from '../protocol/network.ts'
import { type Observation, type Price, formatPrice } from '../protocol/price.ts'
import { type Round, getRoundAt } from '../protocol/statement.ts'
import { createChainSource } from './chain-source.ts'
import { type SourceComponents, DEFAULT_REQUEST_TIMEOUT_MS, createHttpSource } from './http-source.ts'
import {
  type PairResult,
  type PriceSource,
  type SourceResponse,
  SourceError,
  toSourceResponse,
  fetchPrices,
} from '../core/price-source.ts'

/** The latest price of one pair from one exchange. */
export interface SourcePrice {
  /** Of the exchange, as in GP_SOURCE. */
  readonly name: string
  readonly pair: string
  /** Undefined until there is one. */
  readonly price: Price | undefined
  /** When it was received, milliseconds since the Unix epoch. */
  readonly observedAtMs: number | undefined
  /** Why the exchange was left out last time; undefined when it was not. */
  readonly problem: string | undefined
}

interface SourcePrices extends PriceSource {
  /** By pair and exchange, in the order of the configuration. */
  getLatestPrices(): readonly SourcePrice[]
}

/**
 * The prices of the configured exchanges: with several, the median of those that answer in time. All are asked at once and
 * have the same time for their answer.
 *
 * An exchange without a price, or with one that is far from the others, is left out. There is a price only while more than
 * half of the exchanges remain.
 */
export function combineSources(
  { logger, exchanges }: { readonly logger: Logger; readonly exchanges: ReadonlyMap<string, PriceSource> },
  { pairs: configured, maxDeviation }: Pick<NetworkConstants, 'pairs' | 'maxDeviation'>,
): SourcePrices {
  let latest: readonly SourcePrice[] = configured.flatMap((pair) =>
    [...exchanges.keys()].map((name) => ({
      name,
      pair,
      price: undefined,
      observedAtMs: undefined,
      problem: undefined,
    })),
  )

  function combine(pair: string, answers: ReadonlyMap<string, PairResult>): PairResult {
    const middle = median([...answers.values()].filter((answer) => 'price' in answer))
    const used: Observation[] = []
    const problems: string[] = []
    for (const [name, answer] of answers) {
      const problem = 'reason' in answer ? answer.reason : distanceFault(name, answer, middle)
      note(name, answer, problem)
      if (problem !== undefined) problems.push(problem)
      else if ('price' in answer) used.push(answer)
    }
    const price = median(used)
    const needed = Math.floor(answers.size / 2) + 1
    if (price !== undefined && used.length >= needed) {
      return { pair, price, observedAtMs: Math.max(...used.map(({ observedAtMs }) => observedAtMs)) }
    }
    const count = `${used.length} of ${answers.size} exchanges gave a usable price of ${pair}, and ${needed} are needed`
    return { pair, reason: `Only ${count}: ${problems.join('; ')}` }
  }

  function distanceFault(name: string, { pair, price }: Observation, middle: Price | undefined): string | undefined {
    if (middle === undefined || !exceedsDeviation(price, { price: middle, maxDeviation })) return undefined
    const away = `${formatDeviation(price, middle)} from the median ${formatPrice(middle)}`
    return `${name} gave ${formatPrice(price)} for ${pair}, ${away}`
  }

  /** Keeps an answer. Logs when one of several exchanges is left out, and when it is used again. */
  function note(name: string, answer: PairResult, problem: string | undefined): void {
    const { pair } = answer
    const before = latest.find((each) => each.name === name && each.pair === pair)
    // Without a new price, the last one stays.
    const news = 'price' in answer ? { ...answer, problem } : { problem }
    latest = latest.map((each) => (each === before ? { ...each, ...news } : each))
    if (exchanges.size === 1 || (before?.problem === undefined) === (problem === undefined)) return
    if (problem === undefined) logger.info(`${name} counts again for ${pair}`, { source: name, pair })
    else logger.warn(`Left out for ${pair}: ${problem}`, { source: name, pair })
  }

  return {
    getLatestPrices: () => latest,
    async fetch(pairs, signal, round) {
      const requests = [...exchanges].map(async ([name, priceSource]) => {
        return [name, await fetchPrices({ priceSource, logger }, pairs, signal, round)] as const
      })
      const answers = await Promise.all(requests)
      signal.throwIfAborted()
      // Also for a single exchange: its answers are noted there.
      const combined = pairs.map((pair) =>
        combine(pair, new Map(answers.map(([name, answer]) => [name, answerFor(pair, answer)]))),
      )
      // The caller reports the faults of the only exchange, and waits if it asks for that.
      const [only, ...others] = answers
      return only !== undefined && others.length === 0 ? only[1] : toSourceResponse(combined)
    },
  }
}

function answerFor(pair: string, { observations, failures: faults }: SourceResponse): PairResult {
  const answer = [...observations, ...faults].find((each) => each.pair === pair)
  return answer ?? { pair, reason: `there is no answer for ${pair}` }
}

/** Of an even number of prices, the mean of the middle two, cut off after the 18th decimal; undefined of none. */
function median(observations: readonly Observation[]): Price | undefined {
  const sorted = observations.map(({ price }) => price).toSorted((a, b) => Number(a - b))
  const [low, high] = [sorted[Math.ceil(sorted.length / 2) - 1], sorted[Math.floor(sorted.length / 2)]]
  return low === undefined || high === undefined ? undefined : (((low + high) / 2n) as Price)
}

/** What GP_SOURCE and GP_PRICEURL say. */
interface SourceSettings {
  readonly sources: readonly string[]
  /**
   * With one name, a server that answers in the format of Coinbase, whatever the name is; with several, a base URL that is
   * followed by the name and the path of each exchange; undefined for the exchanges themselves.
   */
  readonly priceUrl: URL | undefined
}

/** With several exchanges, one that is slow delays the price by this part of a round at most. */
const WAIT_PART = 4

/** The prices of the configured exchanges over HTTP. */
export function createExchangeSources(
  components: SourceComponents,
  options: SourceSettings & Pick<NetworkConstants, 'pairs' | 'intervalMs' | 'maxDeviation'>,
): SourcePrices {
  const exchanges = [...resolveExchanges(options)]
  const timeoutMs =
    exchanges.length > 1
      ? Math.min(DEFAULT_REQUEST_TIMEOUT_MS, options.intervalMs / WAIT_PART)
      : DEFAULT_REQUEST_TIMEOUT_MS
  const feeds = exchanges.map(
    ([source, exchange]) => [source, createHttpSource(components, { source, exchange, timeoutMs })] as const,
  )
  return combineSources({ logger: components.logger, exchanges: new Map(feeds) }, options)
}

/** The prices of the source of each round: another source has feeds of its own. */
export function createNetworkSource(
  components: SourceComponents,
  options: SourceSettings & { readonly pool?: PoolReader | undefined; readonly constants: ConstantsByRound },
): SourcePrices & { readonly faultOf: (now: NetworkConstants) => string | undefined } {
  const { sources, priceUrl, pool, constants } = options
  const namesOf = ({ source }: NetworkConstants): readonly string[] =>
    source === SIMULATED_SOURCE || source === toSignedSource(sources) ? sources : splitSignedSource(source)
  /** Why this node cannot have prices with these constants, whatever servers answer. */
  const faultOf = (now: NetworkConstants): string | undefined => {
    if (now.source === UNISWAP.source && pool !== undefined) {
      const [fault] = findUniswapProblems(now)
      return fault && `the network needs ${fault.expected}`
    }
    if (priceUrl !== undefined || namesOf(now).every(isExchange)) return undefined
    return now.source === UNISWAP.source
      ? `the source ${now.source} needs GP_RPC: set it to the URL of an Ethereum server, and start the node again`
      : `this version knows no source ${now.source}: update it, or set GP_PRICEURL to a server of its prices`
  }
  const pricesOf = memoize((now: NetworkConstants) => {
    const only = (feed: PriceSource): SourcePrices =>
      combineSources({ logger: components.logger, exchanges: new Map([[now.source, feed]]) }, now)
    const fault = faultOf(now)
    if (fault !== undefined) return only({ fetch: () => Promise.reject(new SourceError('unknown-source', fault)) })
    if (now.source === UNISWAP.source && pool !== undefined)
      return only(createChainSource(components, { ...now, pool }))
    return createExchangeSources(components, { ...now, sources: namesOf(now), priceUrl })
  })
  const currentRound = (): Round => getRoundAt(components.clock.now().wallMs, constants.intervalMs)
  return {
    async fetch(pairs, signal, round) {
      const answer = await pricesOf(constants.at(round ?? currentRound())).fetch(pairs, signal, round)
      if (round === undefined || pool !== undefined || round === currentRound()) return answer
      throw new SourceError('unknown-source', `without GP_RPC, this node gets only the price of the current round`)
    },
    getLatestPrices: () => pricesOf(constants.at(currentRound())).getLatestPrices(),
    faultOf,
  }
}

/** @throws {RangeError} for an unknown name, unless it is the only one and there is a `priceUrl` */
export function resolveExchanges({ sources, priceUrl }: SourceSettings): ReadonlyMap<string, Exchange> {
  const [first = '', ...others] = sources
  if (others.length === 0 && priceUrl !== undefined) {
    return new Map([[first, { ...EXCHANGES.coinbase, url: coinbaseAt(priceUrl) }]])
  }
  return new Map(
    sources.map((name) => {
      if (!isExchange(name)) throw new RangeError(`${name} is not a known exchange`)
      const exchange = EXCHANGES[name]
      if (priceUrl === undefined) return [name, exchange]
      const base = priceUrl.href.replace(/\/$/, '')
      return [name, { ...exchange, url: exchange.url.replace(/^https:\/\/[^/]+/, `${base}/${name}`) }]
    }),
  )
}

/** A URL without a path gets that of Coinbase. */
function coinbaseAt(priceUrl: URL): string {
  const url = new URL(priceUrl)
  if (url.pathname === '/') url.pathname = new URL(EXCHANGES.coinbase.url).pathname
  url.searchParams.delete('currency')
  return `${url.href}${url.search === '' ? '?' : '&'}currency={BASE}`
}
