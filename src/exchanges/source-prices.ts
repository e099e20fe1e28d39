import type { PoolReader } from '../chain/pool-reader.ts'
import { UNISWAP, uniswapFaults } from '../protocol/uniswap-v3.ts'
import { deviates, formatDeviation } from '../core/consensus/co-signer.ts'
import type { Logger } from '../lib/logger.ts'
import { memoize } from '../lib/memoize.ts'
import { EXCHANGES, type Exchange, isExchange, namesInSource, signedSource } from './exchanges.ts'
import { type ConstantsByRound, type NetworkConstants, SIMULATED_SOURCE } from '../protocol/network.ts'
import { type Observation, type Price, formatPrice } from '../protocol/price.ts'
import { type Round, roundAt } from '../protocol/statement.ts'
import { createChainFeed } from './chain-feed.ts'
import { type HttpFeedComponents, TIMEOUT_MS, createHttpFeed } from './http-feed.ts'
import { type SourceAnswer, SourceError, type PriceSource, fetchPrices } from '../core/price-source.ts'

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

/** What an exchange answered for one pair. */
type Answer = Observation | { readonly reason: string }

/**
 * The prices of the configured exchanges: with several, the median of those that answer in time. All are asked at once and
 * have the same time for their answer.
 *
 * An exchange without a price, or with one that is far from the others, is left out. There is a price only while more than
 * half of the exchanges remain.
 */
export class SourcePrices implements PriceSource {
  readonly #logger: Logger
  readonly #exchanges: ReadonlyMap<string, PriceSource>
  readonly #maxDeviation: bigint
  /** By pair and exchange, in the order of the configuration. */
  readonly #latest: Map<string, SourcePrice>

  /** @param components - `exchanges`, by name */
  constructor(
    { logger, exchanges }: { readonly logger: Logger; readonly exchanges: ReadonlyMap<string, PriceSource> },
    { pairs, maxDeviation }: Pick<NetworkConstants, 'pairs' | 'maxDeviation'>,
  ) {
    this.#logger = logger
    this.#exchanges = exchanges
    this.#maxDeviation = maxDeviation
    const none = { price: undefined, observedAtMs: undefined, problem: undefined }
    this.#latest = new Map(
      pairs.flatMap((pair) =>
        [...exchanges.keys()].map((name) => [keyOf(name, pair), { name, pair, ...none }] as const),
      ),
    )
  }

  latest(): readonly SourcePrice[] {
    return [...this.#latest.values()]
  }

  async fetch(pairs: readonly string[], signal: AbortSignal, round?: Round): Promise<SourceAnswer> {
    const answers = await Promise.all(
      [...this.#exchanges].map(async ([name, priceSource]) => {
        return [name, await fetchPrices({ priceSource, logger: this.#logger }, pairs, signal, round)] as const
      }),
    )
    signal.throwIfAborted()
    const [only, ...others] = answers
    if (only !== undefined && others.length === 0) {
      // The caller reports the faults of the only exchange.
      const [name, answer] = only
      for (const pair of pairs) this.#note(name, pair, answerFor(pair, answer))
      return answer
    }
    const combined = pairs.map((pair) =>
      this.#combine(pair, new Map(answers.map(([from, each]) => [from, answerFor(pair, each)]))),
    )
    return {
      observations: combined.filter((each) => 'price' in each),
      faults: combined.filter((each) => 'reason' in each),
    }
  }

  #combine(pair: string, answers: ReadonlyMap<string, Answer>): Observation | SourceAnswer['faults'][number] {
    const middle = median([...answers.values()].flatMap((answer) => ('price' in answer ? answer.price : [])))
    const used: Observation[] = []
    const problems: string[] = []
    for (const [name, answer] of answers) {
      const problem = 'reason' in answer ? answer.reason : this.#distanceFault(name, answer, middle)
      this.#report(name, pair, problem)
      this.#note(name, pair, answer, problem)
      if (problem !== undefined) problems.push(problem)
      else if ('price' in answer) used.push(answer)
    }
    const price = median(used.map((each) => each.price))
    if (price !== undefined && used.length * 2 > answers.size) {
      return { pair, price, observedAtMs: Math.max(...used.map(({ observedAtMs }) => observedAtMs)) }
    }
    const needed = Math.floor(answers.size / 2) + 1
    const count = `${used.length} of ${answers.size} exchanges gave a usable price of ${pair}, and ${needed} are needed`
    return { pair, reason: `Only ${count}: ${problems.join('; ')}` }
  }

  #distanceFault(name: string, { pair, price }: Observation, middle: Price | undefined): string | undefined {
    const maxDeviation = this.#maxDeviation
    if (middle === undefined || !deviates(price, { price: middle, maxDeviation })) return undefined
    const away = `${formatDeviation(price, middle)} from the median ${formatPrice(middle)}`
    return `${name} gave ${formatPrice(price)} for ${pair}, ${away}`
  }

  #note(name: string, pair: string, answer: Answer, problem?: string): void {
    const key = keyOf(name, pair)
    const before = this.#latest.get(key)
    if (before === undefined) return
    this.#latest.set(
      key,
      'reason' in answer
        ? { ...before, problem: answer.reason }
        : { name, pair, price: answer.price, observedAtMs: answer.observedAtMs, problem },
    )
  }

  /** Logs when an exchange is left out, and when it is used again. */
  #report(name: string, pair: string, problem: string | undefined): void {
    const wasUsed = this.#latest.get(keyOf(name, pair))?.problem === undefined
    if (wasUsed === (problem === undefined)) return
    if (problem === undefined) this.#logger.info(`${name} counts again for ${pair}`, { source: name, pair })
    else this.#logger.warn(`Left out for ${pair}: ${problem}`, { source: name, pair })
  }
}

function keyOf(name: string, pair: string): string {
  return `${pair} ${name}`
}

function answerFor(pair: string, result: SourceAnswer): Answer {
  const observation = result.observations.find((each) => each.pair === pair)
  return observation ?? result.faults.find((each) => each.pair === pair) ?? { reason: `there is no answer for ${pair}` }
}

/** Of an even number of prices, the mean of the middle two, cut off after the 18th decimal; undefined of none. */
export function median(prices: readonly Price[]): Price | undefined {
  const sorted = prices.toSorted((a, b) => (a < b ? -1 : a > b ? 1 : 0))
  const [low, high] = [sorted[Math.ceil(sorted.length / 2) - 1], sorted[Math.floor(sorted.length / 2)]]
  return low === undefined || high === undefined ? undefined : (((low + high) / 2n) as Price)
}

/** What GP_SOURCE and GP_PRICEURL say. */
interface Configured {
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
export function createSourcePrices(
  components: HttpFeedComponents,
  options: Configured & Pick<NetworkConstants, 'pairs' | 'intervalMs' | 'maxDeviation'>,
): SourcePrices {
  const exchanges = [...configuredExchanges(options)]
  const timeoutMs = exchanges.length > 1 ? Math.min(TIMEOUT_MS, options.intervalMs / WAIT_PART) : TIMEOUT_MS
  const feeds = exchanges.map(
    ([source, exchange]) => [source, createHttpFeed(components, { source, exchange, timeoutMs })] as const,
  )
  return new SourcePrices({ logger: components.logger, exchanges: new Map(feeds) }, options)
}

/** The prices of the source of each round: another source has feeds of its own. */
export function createCurrentPrices(
  components: HttpFeedComponents,
  options: Configured & { readonly pool?: PoolReader | undefined; readonly constants: ConstantsByRound },
): PriceSource & Pick<SourcePrices, 'latest'> & { readonly faultOf: (now: NetworkConstants) => string | undefined } {
  const { sources, priceUrl, pool, constants } = options
  const namesOf = ({ source }: NetworkConstants): readonly string[] =>
    source === SIMULATED_SOURCE || source === signedSource(sources) ? sources : namesInSource(source)
  /** Why this node cannot have prices with these constants, whatever servers answer. */
  const faultOf = (now: NetworkConstants): string | undefined => {
    if (now.source === UNISWAP.source && pool !== undefined) {
      const [fault] = uniswapFaults(now)
      return fault && `the network needs ${fault.expected}`
    }
    if (priceUrl !== undefined || namesOf(now).every(isExchange)) return undefined
    return now.source === UNISWAP.source
      ? `the source ${now.source} needs GP_RPC: set it to the URL of an Ethereum server, and start the node again`
      : `this version knows no source ${now.source}: update it, or set GP_PRICEURL to a server of its prices`
  }
  const pricesOf = memoize((now: NetworkConstants) => {
    const only = (feed: PriceSource): SourcePrices =>
      new SourcePrices({ logger: components.logger, exchanges: new Map([[now.source, feed]]) }, now)
    const fault = faultOf(now)
    if (fault !== undefined) return only({ fetch: () => Promise.reject(new SourceError('unknown-source', fault)) })
    if (now.source === UNISWAP.source && pool !== undefined) return only(createChainFeed(components, { ...now, pool }))
    return createSourcePrices(components, { ...now, sources: namesOf(now), priceUrl })
  })
  const currentRound = (): Round => roundAt(components.clock.now().wallMs, constants.intervalMs)
  return {
    async fetch(pairs, signal, round) {
      const answer = await pricesOf(constants.at(round ?? currentRound())).fetch(pairs, signal, round)
      if (round === undefined || pool !== undefined || round === currentRound()) return answer
      throw new SourceError('unknown-source', `without GP_RPC, this node gets only the price of the current round`)
    },
    latest: () => pricesOf(constants.at(currentRound())).latest(),
    faultOf,
  }
}

/** @throws {RangeError} for an unknown name, unless it is the only one and there is a `priceUrl` */
export function configuredExchanges({ sources, priceUrl }: Configured): ReadonlyMap<string, Exchange> {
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
