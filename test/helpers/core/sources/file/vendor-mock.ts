import { once } from 'node:events'
import { type IncomingMessage, type ServerResponse, createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'
import { parse, stringify } from 'yaml'
import { EXCHANGES } from '../../../../../src/core/sources/exchanges.ts'
import { defer } from '../../../defer.ts'
import { readRepositoryFile } from '../../../documents.ts'

export const VENDOR_KEYS = { COINGECKO_API_KEY: 'gecko-key/1234', COINMARKETCAP_API_KEY: 'market-key-5678' }

interface SourceEntry {
  readonly url?: string
  readonly rateLimit?: object
}

/** The contents of examples/sources.yaml. */
export const EXAMPLE_FILE = parse(readRepositoryFile('examples/sources.yaml')) as {
  readonly sources: Readonly<Record<string, SourceEntry>>
  readonly pairs: Readonly<Record<string, unknown>>
}

/** Most tests use these pairs instead of the example's, so that adding an exchange to the example doesn't affect them. */
const TEST_PAIRS = {
  'ETH-USD': ['coinbase', 'kraken', 'bitstamp', 'gemini'],
  'ETH-BRL': ['coinbase', 'coingecko', 'coinmarketcap'],
  'MNT-USD': [{ source: 'coinbase', symbols: { MNT: 'MANTLE' } }, 'coingecko', 'coinmarketcap'],
  'SOL-USD': [{ source: 'kraken', multiplyBy: 'USDT-USD' }, 'coinbase', 'coingecko'],
  'USDT-USD': ['coinbase', 'kraken', 'bitstamp'],
}

type Respond = (request: IncomingMessage, response: ServerResponse) => void

/** The vendors' prices are JSON numbers. Some have an exponent, or more digits than a float can hold. */
const RESPONSES: Readonly<Record<string, (query: Record<string, string>, nowMs: number) => string>> = {
  coinbase({ currency = '' }) {
    const ratesByCurrency: Record<string, object> = {
      ETH: { USD: '3000', BRL: '16500' },
      MNT: { USD: '0.00038' },
      MANTLE: { USD: '0.514' },
      SOL: { USD: '149.5' },
      USDT: { USD: '0.999' },
    }
    return JSON.stringify({ data: { currency, rates: ratesByCurrency[currency] ?? {} } })
  },
  kraken({ pair = '' }, nowMs) {
    const price = { ETHUSD: '3001', SOLUSDT: '150.000000000000000001', XBTUSDT: '60000', USDTUSD: '0.999' }[pair]
    if (price === undefined) return '{"error":["EQuery:Unknown asset pair"]}'
    return JSON.stringify({ error: [], result: { [pair]: [[price, '1', nowMs / 1_000]] } })
  },
  coingecko({ ids = '', vs_currencies: quotes = '' }, nowMs) {
    const coins = ids.split(',').map((id) => {
      const price = { ethereum: '16501.123456789012345678', mantle: '5.15e-1', solana: '150' }[id]
      const prices = quotes.split(',').map((quote) => `"${quote}":${price}`)
      return `"${id}":{${prices.join()},"last_updated_at":${Math.floor(nowMs / 1_000)}}`
    })
    return `{${coins.join()}}`
  },
  coinmarketcap({ id = '', convert }, nowMs) {
    const price = { '1027': '16502', '27075': '0.516' }[id]
    return `{"data":[{"id":${id},"quote":[{"symbol":"${convert}","price":${price},"last_updated":"${new Date(nowMs).toISOString()}"}]}]}`
  },
}

const REQUIRED_HEADERS: Readonly<Record<string, readonly [string, string]>> = {
  coingecko: ['x-cg-demo-api-key', VENDOR_KEYS.COINGECKO_API_KEY],
  coinmarketcap: ['x-cmc_pro_api_key', VENDOR_KEYS.COINMARKETCAP_API_KEY],
}

/** Serves each source in `RESPONSES` below `/NAME`. The other exchanges respond with 404. */
export async function startVendorMock(t: TestContext, getNowMs = Date.now) {
  const requests: string[] = []
  /** By source. */
  const overrides = new Map<string, Respond>()
  /** The age of the prices of each request whose URL contains the key. */
  const agesMs = new Map<string, number>()

  const server = createServer((request, response) => {
    const { pathname, searchParams, href } = new URL(request.url ?? '', 'http://127.0.0.1')
    const [, name = ''] = pathname.split('/')
    requests.push(href)
    // The tests' manual clocks would contradict the real time.
    response.sendDate = false
    const override = overrides.get(name)
    if (override !== undefined) return override(request, response)

    const [header = '', key] = REQUIRED_HEADERS[name] ?? []
    const [, ageMs = 0] = [...agesMs].find(([part]) => href.includes(part)) ?? []
    const body = RESPONSES[name]?.(Object.fromEntries(searchParams), getNowMs() - ageMs)
    if (body === undefined) response.statusCode = 404
    if (request.headers[header] !== key) response.statusCode = 401
    response.end(body)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  defer(t, () => server[Symbol.asyncDispose]())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`

  function pointAtMock(name: string, sourceUrl: string): string {
    return sourceUrl.replace(/^\w+:\/\/[^/?]+/, `${url}/${name}`)
  }

  /** Returns a file with these pairs, and with the built-in and the example's sources, which all point at this mock. */
  function createFile(pairs: object = TEST_PAIRS): string {
    const sources: Record<string, SourceEntry> = {}
    for (const [name, exchange] of Object.entries(EXCHANGES)) sources[name] = { url: pointAtMock(name, exchange.url) }
    for (const [name, entry] of Object.entries(EXAMPLE_FILE.sources)) {
      const mockedUrl = entry.url === undefined ? {} : { url: pointAtMock(name, entry.url) }
      sources[name] = { ...sources[name], ...entry, ...mockedUrl, rateLimit: { requestsPerMinute: 6_000, burst: 5 } }
    }
    return stringify({ sources, pairs }, { aliasDuplicateObjects: false })
  }
  return { url, requests, overrides, agesMs, createFile }
}
