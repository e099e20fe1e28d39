import { DAY_MS } from '../time.ts'

/** No quota lasts longer than a month. A longer delay is a mistake, usually a Unix time instead of a number of seconds. */
const MAX_PLAUSIBLE_DELAY_MS = 31 * DAY_MS
/** A limit may be lifted early. Timers also can't wait for more than 24.8 days. */
const MAX_DELAY_MS = DAY_MS
/** The standard only allows whole seconds, but we also honor a fraction. */
const SECONDS = /^\d+(?:\.\d+)?$/
/** `Date.parse` finds a date in almost any text that contains a number, and assumes local time if there is no time zone. */
const TIME_WITH_ZONE = /\d\d:\d\d:\d\d(?:\.\d+)? ?(?:GMT|UTC|Z|[+-]\d\d:?\d\d)$/

/**
 * Parses a response's `Retry-After` header, which contains either seconds or a date. A date is compared with the response's own `Date`
 * header if it has one, so that clock skew doesn't matter.
 *
 * @returns the delay in milliseconds, which is at most one day, or undefined if the header is missing, malformed or implausible
 * @see https://www.rfc-editor.org/rfc/rfc9110#name-retry-after
 */
export function parseRetryAfter(headers: { get(name: string): unknown }, nowMs: number): number | undefined {
  const delayMs = parseDelayMs(headers.get('retry-after'), parseDate(headers.get('date')) ?? nowMs)
  if (delayMs === undefined || delayMs > MAX_PLAUSIBLE_DELAY_MS) return undefined
  return Math.min(delayMs, MAX_DELAY_MS)
}

function parseDelayMs(retryAfter: unknown, nowMs: number): number | undefined {
  if (typeof retryAfter === 'string' && SECONDS.test(retryAfter)) return Number(retryAfter) * 1_000
  const retryAtMs = parseDate(retryAfter)
  return retryAtMs === undefined ? undefined : Math.max(0, retryAtMs - nowMs)
}

function parseDate(header: unknown): number | undefined {
  if (typeof header !== 'string' || !TIME_WITH_ZONE.test(header)) return undefined
  const timeMs = Date.parse(header)
  return Number.isNaN(timeMs) ? undefined : timeMs
}
