import { createServer } from 'node:http'
import type { Clock } from '../lib/clock.ts'
import { type HttpServer, startListening } from '../lib/http-server.ts'
import type { Logger } from '../lib/logger.ts'
import { getBaseCurrency } from '../core/price-source.ts'
import { fillTemplate, locatePath } from './exchange-response.ts'
import { EXCHANGES, EXCHANGE_NAMES, type Exchange, type ExchangeName } from './exchanges.ts'
import { SIMULATED_CURRENCIES, computeSimulatedRates } from './simulated-prices.ts'

/** How an exchange can fail: it closes connections, never answers, repeats an old price, or is 10 % too high. */
export const SIMULATED_FAILURES = ['down', 'slow', 'stale', 'wrong'] as const
export type SimulatedFailure = (typeof SIMULATED_FAILURES)[number]

const STALE_MS = 60 * 60_000

/** The exchange endpoints that release 0.2 requests. */
const EARLIER: Partial<Record<ExchangeName, Exchange>> = {
  bitstamp: {
    url: 'https://www.bitstamp.net/api/v2/ticker/{base}{quote}/',
    pricePath: 'last',
    timePath: 'timestamp',
    example: { last: '3021.4', timestamp: '1735689599' },
  },
}

/** What an answer depends on. */
interface Situation {
  readonly seed: string
  /** Wall clock, milliseconds since the Unix epoch. */
  readonly timeMs: number
  readonly failure: SimulatedFailure | undefined
}

interface Options {
  /** Servers with the same seed serve the same prices. */
  readonly seed: string
  readonly host: string
  /** 0 is any free one. */
  readonly port: number
  /** Exchanges that fail; read at each request. @default none */
  readonly failures?: ReadonlyMap<ExchangeName, SimulatedFailure>
}

/**
 * Serves {@link computeSimulatedRates} over HTTP in the formats of all exchanges, for machines without a connection to them.
 *
 * - `GET /v2/exchange-rates?currency=ETH`: `{"data":{"currency":"ETH","rates":{"USD":"3021.45",…}}}`, as Coinbase
 * - `GET /kraken/0/public/Trades?…`: as Kraken; likewise for the others
 * - `GET /livez`: 200, for health checks
 *
 * @throws when it cannot listen; the message says what to do
 */
export async function startSimulatedPriceServer(
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
  { seed, host, port, failures = new Map() }: Options,
): Promise<HttpServer> {
  const server = createServer((request, response) => {
    const [, name = 'coinbase', target = ''] = PATH.exec(request.url ?? '') ?? []
    const exchange = name as ExchangeName
    const failure = target === '/livez' ? undefined : failures.get(exchange)
    if (failure === 'down') return request.destroy()
    if (failure === 'slow') return undefined
    const isGet = request.method === 'GET'
    if (!isGet) response.setHeader('allow', 'GET')
    const { status, body } = isGet
      ? answerTo(exchange, target, { seed, timeMs: clock.now().wallMs, failure })
      : failed(405, 'method_not_allowed', 'Only GET is supported')
    response.writeHead(status, { 'content-type': 'application/json', 'cache-control': 'no-store' })
    return response.end(JSON.stringify(body))
  })
  const served = await startListening(server, 'Simulated prices', { host, port })
  server.on('error', (error) => logger.error('The server of simulated prices failed: restart it', { error }))
  return served
}

/** An exchange, and what is asked of it. */
const PATH = new RegExp(`^(?:/(${EXCHANGE_NAMES.join('|')})(?=/))?(.*)$`)

type Reply = { readonly status: number; readonly body: unknown }

function answerTo(exchange: ExchangeName, target: string, at: Situation): Reply {
  const { pathname, searchParams } = URL.parse(target, 'http://localhost') ?? new URL('http://localhost')
  if (pathname === '/livez') return { status: 200, body: { status: 'ok' } }
  if (exchange !== 'coinbase') {
    const body = createSimulatedResponse(exchange, target, at)
    return body === undefined ? failed(404, 'not_found', `${exchange} has no ${target}`) : { status: 200, body }
  }
  if (pathname !== '/v2/exchange-rates') return failed(404, 'not_found', 'Ask for /v2/exchange-rates?currency=ETH')
  const [currency = '', ...others] = searchParams.getAll('currency')
  if (others.length > 0 || !/^[A-Z0-9]{1,16}$/.test(currency)) {
    const message = 'Name one currency, as ?currency=ETH: 1 to 16 capital letters or digits'
    return failed(400, 'invalid_request', message)
  }
  return { status: 200, body: { data: { currency, rates: ratesOf(currency, at) } } }
}

function failed(status: number, id: string, message: string): Reply {
  return { status, body: { errors: [{ id, message }] } }
}

/** Answers a request for a path and query as `exchange` does; undefined when it has no such address. */
export function createSimulatedResponse(exchange: ExchangeName, target: string, at: Situation): unknown {
  return answerIn(EXCHANGES[exchange], target, at) ?? answerIn(EARLIER[exchange], target, at)
}

function answerIn(format: Exchange | undefined, target: string, at: Situation): unknown {
  if (format === undefined) return undefined
  const pairs = SIMULATED_CURRENCIES.flatMap((base) => SIMULATED_CURRENCIES.map((quote) => `${base}-${quote}`))
  const { host } = new URL(format.url)
  // More than one where an answer has the prices of several pairs.
  const asked = pairs.filter((pair) => fillTemplate(format.url, pair, format).endsWith(`${host}${target}`))
  const [first] = asked
  if (first === undefined) return undefined
  const base = getBaseCurrency(first)
  const rates = ratesOf(base, at)
  const answer = structuredClone(format.example)
  for (const pair of asked)
    replace(answer, fillTemplate(format.pricePath, pair, format), () => rates[pair.slice(base.length + 1)])
  if (format.basePath !== undefined) replace(answer, format.basePath, () => base)
  const timeMs = at.failure === 'stale' ? at.timeMs - STALE_MS : at.timeMs
  if (format.timePath !== undefined) replace(answer, format.timePath, (sample) => timeLike(sample, timeMs))
  return answer
}

/** As an exchange gives them, which may fail. */
function ratesOf(base: string, at: Situation): Readonly<Record<string, string>> {
  const rates = computeSimulatedRates(base, at)
  if (at.failure !== 'wrong') return rates
  return Object.fromEntries(Object.entries(rates).map(([quote, rate]) => [quote, (Number(rate) * 1.1).toFixed(2)]))
}

/** In the unit and type of `sample`. */
function timeLike(sample: unknown, timeMs: number): unknown {
  if (typeof sample === 'string') return String(Math.floor(timeMs / 1_000))
  return Number(sample) < 1e11 ? timeMs / 1_000 : timeMs
}

function replace(answer: unknown, path: string, valueFor: (sample: unknown) => unknown): void {
  const place = locatePath(answer, path)
  if (place === undefined) throw new Error(`the example of an exchange has no ${path}`)
  Reflect.set(place.parent, place.key, valueFor(Reflect.get(place.parent, place.key)))
}
