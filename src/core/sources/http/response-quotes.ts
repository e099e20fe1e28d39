// Puts the text of a response into our own messages. All such text must pass through `explain`.

import { redactSecrets } from '../../../lib/secrets/request-secrets.ts'
import { escapeInvisibleInJson, escapeUnprintable, formatUntrustedJson, tryParseJson } from '../../../lib/text.ts'
import { type Explanation, SourceError } from '../../fetch/price-source.ts'
import { type Exchange, isVendor } from '../exchanges.ts'
import { getValueAt } from './response-paths.ts'

/** How many characters of a response are quoted in a message. */
const MAX_QUOTED_LENGTH = 200
/** Only this much of an HTML page is searched for text. */
const MAX_HTML_LENGTH = 20_000
const HTML_MARKUP = /<(?<element>style|script)\b.*?(?:<\/\k<element>>|$)|<[^<>]*>?/gis

/** Replaces a quote in a message that may leave this machine. */
const WITHHELD = '[to see the text, read the log or run "gossip-price sources"]'

/** The paths at which the various exchanges and vendors put their error messages. */
const ERROR_MESSAGE_PATHS = [
  'errors.0.message',
  'error.0',
  'response_explanation',
  'error',
  'message',
  'msg',
  'description',
  'detail',
  'error.message',
  'error.info',
  'status.error_message',
  'Error Message',
  'Information',
  'Message',
  'Note',
]

/** Matches the error messages with which exchanges report a rate limit, even if the status is not 429. */
const RATE_LIMIT_MESSAGE = /too many requests|rate.?limit|throttled/i

/** Shortens a value from a response, removes any keys, and escapes it so that it can't forge a log line. */
export type Quote = (value: unknown) => string

/**
 * Builds a message that quotes a response. For a source in GP_SOURCEFILE or GP_PRICEURL, only the private reason contains the quotes,
 * because a vendor may repeat a key that we can't recognize, or details of the account.
 */
export function explain(exchange: Exchange, describe: (quote: Quote) => string): Explanation {
  const message = describe((value) => quoteValue(value, exchange))
  return isVendor(exchange) ? { reason: describe(() => WITHHELD), privateReason: message } : { reason: message }
}

function quoteValue(value: unknown, exchange: Exchange): string {
  // Keys are removed first, because a key that has been cut off can't be recognized.
  const redacted = redactSecrets(typeof value === 'string' ? value : formatUntrustedJson(value), exchange)
  const text = isHtml(redacted) ? stripMarkup(redacted) : redacted
  const start = text.slice(0, MAX_QUOTED_LENGTH + 1)
  if (typeof value === 'object' && value !== null) return shorten(start)
  return `"${shorten(JSON.stringify(start).slice(1, -1))}"`
}

function shorten(json: string): string {
  const escaped = escapeUnprintable(escapeInvisibleInJson(json))
  return escaped.length > MAX_QUOTED_LENGTH ? `${escaped.slice(0, MAX_QUOTED_LENGTH).toWellFormed()}…` : escaped
}

export function isHtml(body: string): boolean {
  return body.trimStart().startsWith('<')
}

function stripMarkup(html: string): string {
  return html.slice(0, MAX_HTML_LENGTH).replace(HTML_MARKUP, ' ').replace(/\s+/g, ' ').trim()
}

/** Returns the error message in a parsed response. Some servers split it into a title and details, which are joined. */
export function findErrorMessage(json: unknown): string | undefined {
  const messages = listErrorMessages(json)
  return messages.length === 0 ? undefined : messages.join(': ')
}

function listErrorMessages(json: unknown): readonly string[] {
  const values = ERROR_MESSAGE_PATHS.map((path) => getValueAt(json, path))
  return [...new Set(values.filter((value): value is string => typeof value === 'string' && value !== ''))]
}

/** Whether the message is only a word such as `NOTOK` or `success`. The vendor's reason is then in another field. */
function hasOnlyStatusWord(json: unknown): json is object {
  const messages = listErrorMessages(json)
  return messages.length > 0 && messages.every((message) => !/\s/.test(message.trim()))
}

/** Returns what to quote from a response without a price: its error message if that explains anything, or else all of it. */
export function selectExcerpt(body: string): unknown {
  return selectJsonExcerpt(tryParseJson(body)) ?? body.trim()
}

/** Like {@link selectExcerpt}, but for a parsed response. */
export function selectJsonExcerpt(json: unknown): unknown {
  return hasOnlyStatusWord(json) ? putShortFieldsFirst(json) : (findErrorMessage(json) ?? json)
}

/** A quote is cut off, so a long field could otherwise push the message and the reason out of it. */
function putShortFieldsFirst(json: object): object {
  const fields = Object.entries(json).map((entry) => ({ entry, length: formatUntrustedJson(entry[1]).length }))
  return Object.fromEntries(fields.toSorted((a, b) => a.length - b.length).map(({ entry }) => entry))
}

/** Whether the error message in a parsed response, or the reason beside a status word, is about a rate limit. */
export function reportsRateLimit(json: unknown): boolean {
  const otherFields: readonly unknown[] = hasOnlyStatusWord(json) ? Object.values(json) : []
  const candidates = [...listErrorMessages(json), ...otherFields]
  return candidates.some((value) => typeof value === 'string' && RATE_LIMIT_MESSAGE.test(value))
}

/** @param describeResponse - describes how the server reported the limit */
export function createRateLimitError(
  { serverName, exchange }: { readonly serverName: string; readonly exchange: Exchange },
  describeResponse: (quote: Quote) => string,
  retryAfterMs?: number,
): SourceError {
  // The built-in exchanges limit each IP address. A vendor may as well mean a key's monthly quota.
  const likelyCause =
    exchange.isFromFile === true ? '' : ': other nodes or programs may be sending requests from the same IP address'
  const explanation = explain(
    exchange,
    (quote) => `${serverName} is rate limiting requests (${describeResponse(quote)})${likelyCause}`,
  )
  return new SourceError('rate-limited', explanation, { retryAfterMs })
}
