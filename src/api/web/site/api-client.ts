import { parseRetryAfter } from '../../../lib/http/retry-after.ts'

const DEFAULT_MAX_ATTEMPTS = 4
const TIMEOUT_MS = 15_000
const DEFAULT_RETRY_DELAY_MS = 1_000
const MIN_RETRY_DELAY_MS = 500
const MAX_RETRY_DELAY_MS = 30_000

/**
 * Fetches JSON from the node that serves this page, and retries if the node is overloaded.
 *
 * @param path - for example `/v1/network`. It is resolved relative to the page, which a proxy may serve under a path prefix.
 * @param maxAttempts - pass 1 to disable retries, for a caller that displays the error and has its own retry schedule
 * @throws {Error} if the node doesn't respond or returns an error. If the response is a problem document (RFC 9457), its
 * `detail` becomes the error's message, and the whole document becomes the error's `cause`.
 */
export async function fetchJson<T>(path: string, maxAttempts = DEFAULT_MAX_ATTEMPTS): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    const response = await fetch(`.${path}`, {
      headers: { accept: 'application/json' },
      // The node allows some responses to be cached for a minute, but the page needs current data.
      cache: 'no-cache',
      signal: AbortSignal.timeout(TIMEOUT_MS),
    }).catch(throwUnreadable)
    if (response.ok) return (await response.json().catch(throwUnreadable)) as T

    const isOverloaded = response.status === 429 || response.status === 503
    if (!isOverloaded || attempt >= maxAttempts) throw await readError(response)
    await new Promise((resolve) => setTimeout(resolve, getRetryDelayMs(response)))
  }
}

/** Replaces the browser's message, such as "signal timed out". */
function throwUnreadable(cause: unknown): never {
  const message = cause instanceof SyntaxError ? "the node's response is not JSON" : 'the node is not responding'
  throw new Error(message, { cause })
}

async function readError(response: Response): Promise<Error> {
  const problem = (await response.json().catch(() => null)) as { readonly detail?: unknown } | null
  const detail = problem?.detail
  const message = typeof detail === 'string' ? detail : `the node responded with HTTP ${response.status}`
  return new Error(message, { cause: problem })
}

function getRetryDelayMs(response: Response): number {
  const requestedMs = parseRetryAfter(response.headers, Date.now()) ?? DEFAULT_RETRY_DELAY_MS
  return Math.min(Math.max(requestedMs, MIN_RETRY_DELAY_MS), MAX_RETRY_DELAY_MS)
}

/** Appends a query string to a path. Parameters that are null or undefined are omitted. */
export function buildPath(path: string, query: Readonly<Record<string, string | number | null | undefined>>): string {
  const parameters = new URLSearchParams()
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined && value !== null) parameters.append(name, String(value))
  }
  return `${path}?${parameters}`
}

/** Formats an error so that it can be embedded in a sentence. The API's messages end with a period, which is removed. */
export function formatError(error: unknown): string {
  const message = error instanceof Error ? error.message : 'no response'
  return message.replace(/\.$/, '')
}
