import { tryParseJson, escapeInvisibleInJson } from '../lib/text.ts'
import type { Exchange } from './exchanges.ts'
import { type Price, isPriceParseError, parseTruncatedPrice } from '../protocol/price.ts'
import {
  type PairResult,
  type SourceResponse,
  SourceError,
  toSourceResponse,
  getBaseCurrency,
} from '../core/price-source.ts'

/** An exchange that repeats an older price does not work. */
const STALE_AFTER_MS = 5 * 60_000
/** Unix times below this are in seconds: in milliseconds it is a day in 1973. */
const LEAST_MILLISECONDS = 1e11

/** Writes the currencies of a pair, such as `ETH-USD`, into a URL or a path of {@link Exchange}. */
export function fillTemplate(template: string, pair: string, { symbols }: Pick<Exchange, 'symbols'>): string {
  const [base = '', quote = ''] = pair.split('-')
  const symbolOf = (currency: string): string => symbols?.get(currency) ?? currency
  return template
    .replace('{BASE}', symbolOf(base))
    .replace('{QUOTE}', symbolOf(quote))
    .replace('{base}', symbolOf(base).toLowerCase())
    .replace('{quote}', symbolOf(quote).toLowerCase())
}

const FAULTS: Readonly<Record<Exclude<ReturnType<typeof parseTruncatedPrice>, Price>, string>> = {
  'not-decimal': 'is not plain decimal text',
  zero: 'is zero to 18 decimal places',
  'too-large': 'is 10^18 or more',
}

/** What the headers of a response say about time. */
export interface ResponseTimes {
  /** The `Age` header: how long the response has been in a cache. It doesn't depend on the local clock. */
  readonly cacheAgeMs: number | undefined
  /** The `Date` header: when the response was created, by the server's clock. */
  readonly dateMs: number | undefined
}

export interface ResponseContext {
  readonly exchange: Exchange
  /** Who was asked, as a sentence can begin. */
  readonly serverName: string
  /** Those that have the URL in common. */
  readonly pairs: readonly string[]
  /** When the answer was complete. */
  readonly observedAtMs: number
  readonly times?: ResponseTimes
}

/**
 * Reads the prices in the body of an answer.
 *
 * A price counts only as a JSON string: a JSON number has been, or will be, through binary floating point. Decimal places
 * beyond the 18th, which Coinbase gives for pairs such as ETH-BRL, are cut off.
 *
 * @throws {SourceError} `not-json`, `error-answer` or `unexpected-shape`
 */
export function parseExchangeResponse(body: string, asked: ResponseContext): SourceResponse {
  const { serverName: of, pairs, exchange, observedAtMs } = asked
  const answer = tryParseJson(body)
  if (answer === undefined) {
    const what = body.trimStart().startsWith('<')
      ? 'HTML instead of JSON: check GP_PAIRS and GP_PRICEURL, and whether a login page or a proxy is in between'
      : `what is not JSON: ${quoteRemoteValue(body)}`
    throw new SourceError('not-json', `${of} answered with ${what}`)
  }
  checkShape(body, answer, asked)
  const [base] = pairs.map(getBaseCurrency)
  const named = exchange.basePath === undefined ? undefined : getValueAt(answer, exchange.basePath)
  if (named !== undefined && named !== base) {
    throw new SourceError('unexpected-shape', `${of} was asked for ${base} and answered for ${quoteRemoteValue(named)}`)
  }
  const read = pairs.map((pair): PairResult => {
    const price = priceIn(answer, pair, asked)
    return typeof price === 'string' ? { pair, reason: `${of} ${price}` } : { pair, price, observedAtMs }
  })
  return toSourceResponse(read)
}

/** The price of a pair, or what the exchange gave instead. */
function priceIn(answer: unknown, pair: string, asked: ResponseContext): Price | string {
  const quote = pair.slice(getBaseCurrency(pair).length + 1)
  const text = getValueAt(answer, fillTemplate(asked.exchange.pricePath, pair, asked.exchange))
  if (text === undefined) return `gave no ${quote}: check GP_PAIRS if this goes on`
  if (typeof text === 'number') return `gave ${quote} as a JSON number, whose digits are not exact; text is needed`
  if (typeof text !== 'string') return `gave ${quote} as something other than text`
  const price = parseTruncatedPrice(text)
  if (isPriceParseError(price)) return `gave ${quote} as ${quoteRemoteValue(text)}, which ${FAULTS[price]}`
  return staleness(answer, pair, asked) ?? price
}

/** Where exchanges have the message of an error. */
const ERROR_MESSAGES = ['errors.0.message', 'error.0', 'response_explanation', 'message']

/** The error message in an answer, quoted. */
export function findErrorMessage(body: string): string | undefined {
  const answer = tryParseJson(body)
  const message = ERROR_MESSAGES.map((path) => getValueAt(answer, path)).find((value) => typeof value === 'string')
  return message === undefined ? undefined : quoteRemoteValue(message)
}

/** @throws {SourceError} when the answer has no place for a price, as Kraken reports errors with status 200 */
function checkShape(
  body: string,
  answer: unknown,
  { exchange, serverName: of, pairs: [pair = ''] }: ResponseContext,
): void {
  const last = exchange.pricePath.split('.').at(-1) ?? ''
  const place = locatePath(answer, fillTemplate(exchange.pricePath, pair, exchange))
  if (place !== undefined && Array.isArray(place.parent) === isPosition(last)) return
  const message = findErrorMessage(body)
  if (message !== undefined) {
    throw new SourceError('error-answer', `${of} answered with the error ${message}: check GP_PAIRS if this goes on`)
  }
  if (Array.isArray(answer) && answer.length === 0) {
    throw new SourceError('unexpected-shape', `${of} has no recent trade of ${pair}: check GP_PAIRS if this goes on`)
  }
  const shown = escapeInvisibleInJson(JSON.stringify(answer)).slice(0, SHOWN_CHARACTERS)
  const hint = `check that it has ${pair} (GP_PAIRS), and that GP_PRICEURL, if it is set, answers in its format`
  throw new SourceError('unexpected-shape', `${of} answered ${shown} without ${exchange.pricePath}: ${hint}`)
}

/** Explains why a price is too old, judging by the age of the response and by the time of the trade. */
function staleness(
  answer: unknown,
  pair: string,
  { exchange, observedAtMs, times }: ResponseContext,
): string | undefined {
  const { cacheAgeMs = 0, dateMs = observedAtMs } = times ?? {}
  if (cacheAgeMs > STALE_AFTER_MS) {
    const advice = 'check for a caching proxy or CDN between this node and the source'
    return `gave a cached price of ${pair} that is ${formatMinutes(cacheAgeMs)} old (its Age header): ${advice}`
  }
  if (exchange.timePath === undefined) return undefined
  const given = getValueAt(answer, exchange.timePath)
  if (given === undefined) return `gave a price of ${pair} without its time`
  const time = Number(given)
  if (!(time > 0)) return `gave ${quoteRemoteValue(given)} as the time of ${pair}, which is not a Unix time`
  const tradeMs = time < LEAST_MILLISECONDS ? time * 1_000 : time
  const ageMs = observedAtMs - tradeMs
  if (ageMs <= STALE_AFTER_MS) return undefined
  const ageAtServerMs = dateMs + cacheAgeMs - tradeMs
  if (ageAtServerMs > STALE_AFTER_MS) return `gave a price of ${pair} that is ${formatMinutes(ageMs)} old`
  return `gave a price of ${pair} that is current by its own clock, but ${formatMinutes(ageMs)} old by this machine's: ${CLOCK_ADVICE}`
}

const CLOCK_ADVICE = 'check the clock of this machine. If it is right, a cache may be serving old responses'

/**
 * Warns about a response that is dated long ago but doesn't state its age. That is not a reason to reject its price: the
 * local clock or the server's may be wrong.
 */
export function getOldDateWarning({ serverName: of, observedAtMs, times }: ResponseContext): string | undefined {
  if (times?.dateMs === undefined || times.cacheAgeMs !== undefined) return undefined
  const behindMs = observedAtMs - times.dateMs
  if (behindMs <= STALE_AFTER_MS) return undefined
  return `The clock of this machine is ${formatMinutes(behindMs)} ahead of the Date header from ${of}: ${CLOCK_ADVICE}`
}

function formatMinutes(ms: number): string {
  return `${Math.round(ms / 60_000)} min`
}

function isPosition(step: string): boolean {
  return /^-?\d+$/.test(step)
}

/** Where the value at a path as in {@link Exchange} is: the list or object that has it, and its position or name there. */
export function locatePath(
  answer: unknown,
  path: string,
): { readonly parent: object; readonly key: string } | undefined {
  const last = path.lastIndexOf('.')
  const parent = last === -1 ? answer : getValueAt(answer, path.slice(0, last))
  const step = path.slice(last + 1)
  if (typeof parent !== 'object' || parent === null) return undefined
  if (!Array.isArray(parent)) return { parent, key: step === '*' ? (Object.keys(parent)[0] ?? step) : step }
  return isPosition(step) ? { parent, key: step.startsWith('-') ? `${parent.length + Number(step)}` : step } : undefined
}

function getValueAt(answer: unknown, path: string): unknown {
  const place = locatePath(answer, path)
  return place && Object.getOwnPropertyDescriptor(place.parent, place.key)?.value
}

const SHOWN_CHARACTERS = 60

/** The beginning of a remote text, escaped so that it cannot forge a line of the log. */
function quoteRemoteValue(value: unknown): string {
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  return escapeInvisibleInJson(
    JSON.stringify(text.length > SHOWN_CHARACTERS ? `${text.slice(0, SHOWN_CHARACTERS)}…` : text),
  )
}
