const DEFAULT_MAX_ATTEMPTS = 4
const TIMEOUT_MS = 15_000

/**
 * Requests JSON from this page's node, again when the node is overloaded.
 *
 * @param path - from `/v1/` on; relative to the page, which may be served below a path
 * @param attempts - 1 for callers that show why it failed, and try again themselves
 * @throws {Error} with the detail of the problem, and the problem as its cause; or when there is no answer
 */
export async function fetchJson<T>(path: string, attempts = DEFAULT_MAX_ATTEMPTS): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    const response = await fetch(`.${path}`, {
      headers: { accept: 'application/json' },
      // The node permits others to keep some responses for a minute.
      cache: 'no-cache',
      signal: AbortSignal.timeout(TIMEOUT_MS),
    }).catch((cause: unknown) => {
      throw new Error('the node is not responding', { cause })
    })
    if (response.ok) return (await response.json()) as T
    if (attempt >= attempts || (response.status !== 429 && response.status !== 503)) {
      const problem = (await response.json().catch(() => null)) as { readonly detail?: unknown } | null
      const detail =
        typeof problem?.detail === 'string' ? problem.detail : `the node responded with HTTP ${response.status}`
      throw new Error(detail, { cause: problem })
    }
    const seconds = Number(response.headers.get('retry-after') ?? 1) || 0
    await new Promise((resolve) => setTimeout(resolve, Math.min(Math.max(seconds, 0.5), 30) * 1_000))
  }
}

/** A path with those members of a query that have a value. */
export function buildPath(path: string, query: Readonly<Record<string, string | number | null | undefined>>): string {
  const members = Object.entries(query).filter(([, value]) => value !== undefined && value !== null)
  return `${path}?${new URLSearchParams(members.map(([name, value]) => [name, `${value}`]))}`
}

/** The message of an error, to follow a colon; those of the API are whole sentences. */
export function formatError(error: unknown): string {
  return (error instanceof Error ? error.message : 'no response').replace(/\.$/, '')
}
