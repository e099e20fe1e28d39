import { type Result, isErr } from '../../lib/result.ts'
import { tryParseJson, escapeInvisibleInJson } from '../../lib/text.ts'
import { parseTime } from '../../lib/time.ts'
import { type Price, isPriceParseError, parseJsonNumberPrice, parseTruncatedPrice } from '../../protocol/price.ts'
import {
  type PairResult,
  type SourceResponse,
  SourceError,
  toSourceResponse,
  getBaseCurrency,
} from '../fetch/price-source.ts'
import { type Exchange, getUrlVariable } from './exchanges.ts'
import { fillPath, fillTemplate, getNumberTextAt, getValueAt, isArrayIndex, locatePath } from './response-paths.ts'

/** An exchange that serves an older price than this is considered broken. */
const MAX_PRICE_AGE_MS = 5 * 60_000
/** We treat Unix times below this value as seconds. Read as milliseconds, they would be dates in 1973 or earlier. */
export const MIN_MILLISECOND_TIMESTAMP = 1e11
/** How many characters of a response are quoted in a message. */
const MAX_QUOTED_LENGTH = 60

/** The paths at which the various exchanges put their error messages. */
const ERROR_MESSAGE_PATHS = [
  'errors.0.message',
  'error.0',
  'response_explanation',
  'message',
  'error',
  'error.message',
  'status.error_message',
]

/** Matches the error messages with which exchanges report a rate limit, even if the status is not 429. */
const RATE_LIMIT_MESSAGE = /too many requests|rate.?limit|throttled/i

const INVALID_PRICE_REASONS: Readonly<Record<Exclude<ReturnType<typeof parseTruncatedPrice>, Price>, string>> = {
  'not-decimal': 'is not a plain decimal number',
  zero: 'is zero to 18 decimal places',
  'too-large': 'is 10^18 or more',
}

/** The advice for a pair that an exchange may not list. */
export const CHECK_PAIRS =
  'if this persists, check GP_PAIRS with "gossip-price sources", or choose the sources of each pair in GP_SOURCEFILE'
const CHECK_CLOCK = 'check the clock of this machine. If it is right, a cache may be serving old responses'

/** The timing information in a response's headers. */
export interface ResponseTimes {
  /** The `Age` header: how long the response has been in a cache. It doesn't depend on the local clock. */
  readonly cacheAgeMs: number | undefined
  /** The `Date` header: when the response was created, by the server's clock. */
  readonly dateMs: number | undefined
}

export interface ResponseContext {
  readonly exchange: Exchange
  /** The server's name. Messages start with it. */
  readonly serverName: string
  /** The pairs that were requested. They share one URL. */
  readonly pairs: readonly string[]
  /** When the response was fully received. */
  readonly observedAtMs: number
  readonly times?: ResponseTimes
}

/**
 * Extracts the prices from the body of an exchange's response. A problem with a single pair is returned as a failure for that pair.
 *
 * A price may be a JSON string or number, and is read from its text, so it never passes through floating point. Decimals beyond
 * the 18th, which Coinbase returns for pairs such as ETH-BRL, are truncated.
 *
 * @throws {SourceError} if the response as a whole is unusable
 */
export function parseExchangeResponse(body: string, context: ResponseContext): SourceResponse {
  const { serverName, pairs, observedAtMs } = context
  const json = tryParseJson(body)
  if (json === undefined) throw createNotJsonError(body, context)
  if (!hasPriceContainer(json, context)) throw createUnexpectedResponseError(body, json, context)
  checkBaseCurrency(json, context)

  function extractResult(pair: string): PairResult {
    const price = extractPrice({ body, json }, pair, context)
    if (isErr(price)) return { pair, reason: `${serverName} ${price.error}` }
    const time = extractTime(json, pair, context)
    if (isErr(time)) return { pair, reason: `${serverName} ${time.error}` }
    return { pair, price, observedAtMs, ...time }
  }
  return toSourceResponse(pairs.map(extractResult))
}

function createNotJsonError(body: string, { serverName, exchange }: ResponseContext): SourceError {
  if (body.trimStart().startsWith('<')) {
    const advice = `check GP_PAIRS and ${getUrlVariable(exchange)}, and whether a proxy or a login page intercepts the request`
    return new SourceError('not-json', `${serverName} returned HTML instead of JSON: ${advice}`)
  }
  return new SourceError('not-json', `${serverName} returned invalid JSON: ${quoteRemoteValue(body)}`)
}

/** Whether the response has the array or object that should contain the price. The price itself may still be missing. */
function hasPriceContainer(json: unknown, { exchange, pairs }: ResponseContext): boolean {
  const expectsArray = isArrayIndex(exchange.pricePath.split('.').at(-1) ?? '')
  return pairs.some((pair) => {
    const location = locatePath(json, fillPath(exchange.pricePath, pair, exchange))
    return location !== undefined && Array.isArray(location.parent) === expectsArray
  })
}

function createUnexpectedResponseError(body: string, json: unknown, context: ResponseContext): SourceError {
  const { exchange, serverName } = context
  const [pair = ''] = context.pairs

  // Kraken reports errors with the status 200.
  const errorMessage = findErrorMessage(body)
  if (errorMessage !== undefined) {
    if (isRateLimitMessage(errorMessage)) return createRateLimitError(serverName, errorMessage)
    return new SourceError('error-answer', `${serverName} returned the error ${errorMessage}: ${CHECK_PAIRS}`)
  }
  if (Array.isArray(json) && json.length === 0) {
    return new SourceError('unexpected-shape', `${serverName} has no recent trades for ${pair}: ${CHECK_PAIRS}`)
  }

  const excerpt = escapeInvisibleInJson(JSON.stringify(json)).slice(0, MAX_QUOTED_LENGTH)
  return new SourceError(
    'unexpected-shape',
    `${serverName} returned an unexpected response without ${exchange.pricePath} (${excerpt}): it may not list ${pair}, ` +
      `or its format may not match ${getUrlVariable(exchange)}; ${CHECK_PAIRS}`,
  )
}

/** Throws if the response is for a different base currency than we requested. */
function checkBaseCurrency(json: unknown, { exchange, serverName, pairs }: ResponseContext): void {
  if (exchange.basePath === undefined) return
  const requested = fillTemplate('{BASE}', pairs[0] ?? '', exchange)
  const returned = getValueAt(json, exchange.basePath)
  if (returned === undefined || returned === requested) return
  const message = `${serverName} returned the wrong currency: expected ${requested}, got ${quoteRemoteValue(returned)}`
  throw new SourceError('unexpected-shape', message)
}

/** Returns the price of one pair. Its error messages start with a verb, because the caller puts the server's name in front of them. */
function extractPrice(
  { body, json }: { readonly body: string; readonly json: unknown },
  pair: string,
  context: ResponseContext,
): Result<Price> {
  const { exchange } = context
  const quote = pair.slice(getBaseCurrency(pair).length + 1)
  const path = fillPath(exchange.pricePath, pair, exchange)
  const value = getValueAt(json, path)
  if (value === undefined) return { error: `returned no ${quote} price: ${CHECK_PAIRS}` }
  const isNumber = typeof value === 'number'
  const text = isNumber ? getNumberTextAt(body, path) : value
  if (typeof text !== 'string') return { error: `returned an invalid ${quote} price: expected a string or a number` }

  const price = isNumber ? parseJsonNumberPrice(text) : parseTruncatedPrice(text)
  if (isPriceParseError(price)) {
    return { error: `returned an invalid ${quote} price: ${quoteRemoteValue(text)} ${INVALID_PRICE_REASONS[price]}` }
  }
  return price
}

/** Returns the time of a price, if it has one. It is an error if that time or the age of the response shows that the price is stale. */
function extractTime(json: unknown, pair: string, context: ResponseContext): Result<{ readonly priceTimeMs?: number }> {
  const { exchange, observedAtMs, times } = context
  const { cacheAgeMs = 0, dateMs = observedAtMs } = times ?? {}
  if (cacheAgeMs > MAX_PRICE_AGE_MS) {
    const advice = 'check for a caching proxy or CDN between this node and the source'
    return { error: `returned a cached ${pair} price that is ${formatMinutes(cacheAgeMs)} old (Age header): ${advice}` }
  }

  const isTimeRequired = exchange.timePath !== undefined
  const timePath = exchange.timePath ?? exchange.optionalTimePath
  const timeValue = timePath === undefined ? undefined : getValueAt(json, fillPath(timePath, pair, exchange))
  if (timeValue === undefined) {
    return isTimeRequired ? { error: `returned a price for ${pair} without a timestamp` } : {}
  }
  const tradeMs = parseTimestamp(timeValue)
  if (tradeMs === undefined) {
    const expected = 'a Unix time, or a time such as 2026-01-31T12:00:00Z'
    return {
      error: `returned an invalid timestamp for ${pair}: expected ${expected}, got ${quoteRemoteValue(timeValue)}`,
    }
  }

  const ageMs = observedAtMs - tradeMs
  // A custom server may use the wrong unit or time zone. Its prices would then be accepted long after they have frozen.
  const isCustomServer = !isTimeRequired || exchange.isFromFile === true
  if (isCustomServer && -ageMs > MAX_PRICE_AGE_MS) {
    const advice = 'check its unit and time zone, and the clocks of the server and this machine'
    return {
      error: `returned a timestamp for ${pair} that is in the future (${quoteRemoteValue(timeValue)}): ${advice}`,
    }
  }
  if (ageMs <= MAX_PRICE_AGE_MS) return { priceTimeMs: tradeMs }

  const age = formatMinutes(ageMs)
  const ageByServerClockMs = dateMs + cacheAgeMs - tradeMs
  if (ageByServerClockMs > MAX_PRICE_AGE_MS) return { error: `returned a stale price for ${pair} that is ${age} old` }
  return {
    error: `returned a price for ${pair} that is current by its own clock, but ${age} old by this machine's: ${CHECK_CLOCK}`,
  }
}

/** Parses a Unix time in seconds or milliseconds, or an ISO 8601 time with its offset. Returns milliseconds, or undefined if it is invalid. */
function parseTimestamp(value: unknown): number | undefined {
  const timestamp = Number(value)
  const hasTimeOfDay = typeof value === 'string' && value.includes(':')
  if (hasTimeOfDay) return parseTime(value)
  if (Number.isNaN(timestamp) || timestamp <= 0) return undefined
  return timestamp < MIN_MILLISECOND_TIMESTAMP ? timestamp * 1_000 : timestamp
}

/**
 * Returns a warning if a response has an old `Date` header but no `Age` header. Such a response may come from a cache, but we still accept
 * its price, because the local clock or the server's may simply be wrong.
 */
export function getOldDateWarning({ serverName, observedAtMs, times }: ResponseContext): string | undefined {
  if (times?.dateMs === undefined || times.cacheAgeMs !== undefined) return undefined
  const aheadMs = observedAtMs - times.dateMs
  if (aheadMs <= MAX_PRICE_AGE_MS) return undefined
  return `The clock of this machine is ${formatMinutes(aheadMs)} ahead of the Date header from ${serverName}: ${CHECK_CLOCK}`
}

/** Returns the exchange's error message from a response body, quoted for use in our own message. */
export function findErrorMessage(body: string): string | undefined {
  const json = tryParseJson(body)
  for (const path of ERROR_MESSAGE_PATHS) {
    const message = getValueAt(json, path)
    if (typeof message === 'string') return quoteRemoteValue(message)
  }
  return undefined
}

export function isRateLimitMessage(errorMessage: string): boolean {
  return RATE_LIMIT_MESSAGE.test(errorMessage)
}

/** @param details - how the server reported the limit */
export function createRateLimitError(serverName: string, details: string, retryAfterMs?: number): SourceError {
  const likelyCause = 'other nodes or programs may be sending requests from the same IP address'
  const message = `${serverName} is rate limiting requests (${details}): ${likelyCause}`
  return new SourceError('rate-limited', message, { retryAfterMs })
}

function formatMinutes(ms: number): string {
  return `${Math.round(ms / 60_000)} min`
}

/** Quotes the start of a value from a remote server, and escapes it so that it can't forge a log line. */
function quoteRemoteValue(value: unknown): string {
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  const excerpt = text.length > MAX_QUOTED_LENGTH ? `${text.slice(0, MAX_QUOTED_LENGTH)}…` : text
  return escapeInvisibleInJson(JSON.stringify(excerpt))
}
