/** What all nodes ask of an exchange, and which text of its answer they sign as the price. */
export interface Exchange {
  /** `{BASE}` and `{QUOTE}` stand for the currencies of a pair, `{base}` and `{quote}` for them in lower case. */
  readonly url: string
  /**
   * Where the price is: members and positions, separated by points. `-1` is the last position, and `*` the first member,
   * whatever its name.
   */
  readonly pricePath: string
  /**
   * Where the time of the trade at that price is, in seconds or milliseconds since the Unix epoch; undefined when there is
   * none.
   */
  readonly timePath?: string
  /** Where the answer repeats the base currency. */
  readonly basePath?: string
  /** Currencies that have another name there. */
  readonly symbols?: ReadonlyMap<string, string>
  /** An answer for ETH-USD after the documentation, with invented values. Simulated prices have its form. */
  readonly example: unknown
}

const FORMATS = {
  // https://docs.cdp.coinbase.com/coinbase-app/track-apis/exchange-rates
  coinbase: {
    url: 'https://api.coinbase.com/v2/exchange-rates?currency={BASE}',
    pricePath: 'data.rates.{QUOTE}',
    basePath: 'data.currency',
    example: { data: { currency: 'ETH', rates: { EUR: '2781.40395125', USD: '3021.455' } } },
  },
  // https://docs.kraken.com/api/docs/rest-api/get-recent-trades
  kraken: {
    url: 'https://api.kraken.com/0/public/Trades?pair={BASE}{QUOTE}&count=1',
    pricePath: 'result.*.-1.0',
    timePath: 'result.*.-1.2',
    symbols: new Map([
      ['BTC', 'XBT'],
      ['DOGE', 'XDG'],
    ]),
    example: {
      error: [],
      result: {
        XETHZUSD: [['3021.45000', '0.25000000', 1_735_689_599.1234567, 'b', 'm', '', 50_000_001]],
        last: '1735689599123456789',
      },
    },
  },
  // The time in a ticker is that of its publication. https://github.com/api-evangelist/bitstamp/blob/main/openapi/openapi.json
  bitstamp: {
    url: 'https://www.bitstamp.net/api/v2/transactions/{base}{quote}/?time=hour',
    pricePath: '0.price',
    timePath: '0.date',
    example: [{ date: '1735689599', tid: '500000001', amount: '0.25000000', type: '0', price: '3021.4' }],
  },
  // https://developer.gemini.com/trading/rest-api/market-data/list-trades
  gemini: {
    url: 'https://api.gemini.com/v1/trades/{BASE}{QUOTE}?limit_trades=1',
    pricePath: '0.price',
    timePath: '0.timestampms',
    example: [
      {
        timestamp: 1_735_689_599,
        timestampms: 1_735_689_599_123,
        tid: 1_000_000_001,
        price: '3021.45',
        amount: '0.5',
        exchange: 'gemini',
        type: 'buy',
      },
    ],
  },
} satisfies Readonly<Record<string, Exchange>>

export type ExchangeName = keyof typeof FORMATS

/** Exchanges by their names in GP_SOURCE. All quote pairs such as ETH-USD in US dollars, not in a stablecoin. */
export const EXCHANGES: Readonly<Record<ExchangeName, Exchange>> = FORMATS

export const EXCHANGE_NAMES = Object.keys(EXCHANGES) as readonly ExchangeName[]

export function isExchange(name: string): name is ExchangeName {
  return Object.hasOwn(EXCHANGES, name)
}

/**
 * The source that is signed: all configured names in alphabetical order, whichever of them answered, so that all nodes
 * sign the same text.
 */
export function toSignedSource(names: readonly string[]): string {
  return names.toSorted().join('.')
}

/** The names in a signed source. Another name than those of exchanges can have points in it. */
export function splitSignedSource(source: string): readonly string[] {
  const names = source.split('.')
  return names.every(isExchange) ? names : [source]
}

/** A signed source for people. */
export function formatSource(source: string): string {
  const names = splitSignedSource(source)
  return names.length === 1 ? source : `median of ${names.join(', ')}`
}
