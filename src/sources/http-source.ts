import { raceSignal, withTimeout } from '../lib/async.ts'
import type { Components } from '../lib/components.ts'
import type { Counters, Histograms } from '../lib/measurements.ts'
import type { Exchange } from './exchanges.ts'
import { fillTemplate, getOldDateWarning, parseExchangeResponse } from './exchange-response.ts'
import { sendRequest } from './http-request.ts'
import { type SourceResponse, SourceError, type PriceSource, getBaseCurrency } from '../core/price-source.ts'

/** For a whole request, including redirects and the last byte of the body. */
export const DEFAULT_REQUEST_TIMEOUT_MS = 5_000

export interface SourceComponents extends Pick<Components, 'clock' | 'logger'> {
  readonly counters?: Counters
  readonly histograms?: Histograms
}

/**
 * Prices of one exchange over HTTP.
 *
 * Each call sends its requests once. But while the server asks clients to wait (`Retry-After`), calls fail at once with a
 * `rate-limited` error that has the time left.
 *
 * @param options - `source`: the name of the exchange in messages; `timeoutMs`: for a whole request
 */
export function createHttpSource(
  components: SourceComponents,
  options: { readonly source: string; readonly exchange: Exchange; readonly timeoutMs?: number },
): PriceSource {
  const { clock, logger } = components
  const { source, exchange, timeoutMs = DEFAULT_REQUEST_TIMEOUT_MS } = options
  const server = `${source} (${new URL(exchange.url).host})`
  let notBeforeMs = Number.NEGATIVE_INFINITY
  /** URLs whose last response had an old `Date` header, which is logged only once. */
  const urlsWithOldDate = new Set<string>()

  async function ask(url: string, pairs: readonly string[], signal: AbortSignal): Promise<SourceResponse> {
    const leftMs = notBeforeMs - clock.now().monoMs
    if (leftMs > 0) {
      const message = `${server} asked us to wait, for another ${Math.ceil(leftMs / 1000)} s`
      throw new SourceError('rate-limited', message, { retryAfterMs: leftMs })
    }
    const send = (limit: AbortSignal) => sendRequest(url, { source, timeoutMs, clock }, limit)
    try {
      const { body, of, times } = await raceSignal(withTimeout({ clock, ms: timeoutMs, signal }, send), signal)
      const asked = { exchange, serverName: of, pairs, times, observedAtMs: clock.now().wallMs }
      const warning = getOldDateWarning(asked)
      if (warning !== undefined && urlsWithOldDate.size === 0) logger.warn(warning)
      if (warning === undefined) urlsWithOldDate.delete(url)
      else urlsWithOldDate.add(url)
      return parseExchangeResponse(body, asked)
    } catch (error) {
      const waitMs = error instanceof SourceError ? error.retryAfterMs : undefined
      notBeforeMs = Math.max(notBeforeMs, clock.now().monoMs + (waitMs ?? 0))
      throw error
    }
  }

  return {
    async fetch(pairs, signal) {
      signal.throwIfAborted()
      const pairsByUrl = Map.groupBy(pairs, (pair) => fillTemplate(exchange.url, pair, exchange))
      const requests = [...pairsByUrl].map(async ([url, some]): Promise<SourceResponse> => {
        try {
          return await measureRequest(components, { server, pairs: some, signal }, () => ask(url, some, signal))
        } catch (error) {
          // An exchange that does not have one pair may have the others.
          if (pairsByUrl.size === 1 || !(error instanceof SourceError)) throw error
          return { observations: [], failures: some.map((pair) => ({ pair, reason: error.message })) }
        }
      })
      const answers = await Promise.all(requests)
      return {
        observations: answers.flatMap(({ observations }) => observations),
        failures: answers.flatMap(({ failures: faults }) => faults),
      }
    },
  }
}

/** Counts and logs what becomes of a request. */
export async function measureRequest(
  { clock, logger, counters, histograms }: SourceComponents,
  request: { readonly server: string; readonly pairs: readonly string[]; readonly signal: AbortSignal },
  ask: () => Promise<SourceResponse>,
): Promise<SourceResponse> {
  const { server, pairs, signal } = request
  const [base = ''] = pairs.map(getBaseCurrency)
  const startMs = clock.now().monoMs
  let outcome = 'internal-error'
  try {
    const answer = await ask()
    outcome = answer.failures.length === 0 ? 'answered' : 'unsound'
    return answer
  } catch (error) {
    if (signal.aborted) outcome = 'aborted'
    else if (error instanceof SourceError) outcome = error.code
    throw error
  } finally {
    counters?.add('gp_feed_requests_total', { base, outcome })
    histograms?.observe('gp_feed_seconds', (clock.now().monoMs - startMs) / 1_000, { base, outcome })
    logger.debug(`Asked ${server} for ${base}: ${outcome}`, { base, pairs, outcome })
  }
}
