import type { LiveEvent } from './api-types.ts'

const ATTEMPTS = 4
const TIMEOUT_MS = 15_000

/**
 * Requests JSON from this page's node, again when the node is overloaded.
 *
 * @param path - from `/v1/` on; relative to the page, which may be served below a path
 * @param attempts - 1 for callers that show why it failed, and try again themselves
 * @throws {Error} with the detail of the problem, and the problem as its cause; or when there is no answer
 */
export async function fetchJson<T>(path: string, attempts = ATTEMPTS): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    const response = await fetch(`.${path}`, {
      headers: { accept: 'application/json' },
      // The node permits others to keep some responses for a minute.
      cache: 'no-cache',
      signal: AbortSignal.timeout(TIMEOUT_MS),
    }).catch((cause: unknown) => {
      throw new Error('the node does not answer', { cause })
    })
    if (response.ok) return (await response.json()) as T
    if (attempt >= attempts || (response.status !== 429 && response.status !== 503)) {
      const problem = (await response.json().catch(() => null)) as { readonly detail?: unknown } | null
      const detail = typeof problem?.detail === 'string' ? problem.detail : `the node answered ${response.status}`
      throw new Error(detail, { cause: problem })
    }
    const seconds = Number(response.headers.get('retry-after') ?? 1) || 0
    await new Promise((resolve) => setTimeout(resolve, Math.min(Math.max(seconds, 0.5), 30) * 1_000))
  }
}

/** A path with those members of a query that are defined. */
export function pathOf(path: string, query: Readonly<Record<string, string | number | undefined>>): string {
  const members = Object.entries(query).flatMap(([name, value]) => (value === undefined ? [] : [[name, `${value}`]]))
  return `${path}?${new URLSearchParams(members)}`
}

/** The message of an error, to follow a colon; those of the API are whole sentences. */
export function errorText(error: unknown): string {
  return (error instanceof Error ? error.message : 'no response').replace(/\.$/, '')
}

const KINDS: readonly LiveEvent['kind'][] = [
  'price',
  'round',
  'statement',
  'signature',
  'refusal',
  'node',
  'peer',
  'health',
  'reset',
]
const FIRST_RETRY_MS = 1_000
const LONGEST_RETRY_MS = 15_000
/** A node sends a status of another one more often than that. */
const SILENCE_MS = 20_000
const LIVENESS_TIMEOUT_MS = 5_000

/** An event, or what became of the stream. When it is open again, events may have been missed. */
export type StreamMessage = { readonly kind: 'open' | 'lost' } | { readonly kind: 'event'; readonly event: LiveEvent }

/**
 * Receives events for as long as the page is open. The browser itself resumes a stream that was interrupted; one that the
 * node refuses is opened again with back-off, and one that is silent is replaced when the node does not respond.
 */
export function openEventStream(tell: (message: StreamMessage) => void): void {
  let retryMs = FIRST_RETRY_MS
  let receivedAtMs = Date.now()
  let current = open()

  function open(): EventSource {
    const source = new EventSource('./v1/stream')
    source.addEventListener('open', () => {
      retryMs = FIRST_RETRY_MS
      receivedAtMs = Date.now()
      tell({ kind: 'open' })
    })
    source.addEventListener('error', () => {
      tell({ kind: 'lost' })
      if (source.readyState !== EventSource.CLOSED || source !== current) return
      setTimeout(() => {
        if (source === current) current = open()
      }, retryMs)
      retryMs = Math.min(retryMs * 2, LONGEST_RETRY_MS)
    })
    for (const kind of KINDS) {
      source.addEventListener(kind, ({ data }: MessageEvent<string>) => {
        receivedAtMs = Date.now()
        tell({ kind: 'event', event: { kind, data: JSON.parse(data) as unknown } as LiveEvent })
      })
    }
    return source
  }

  setInterval(() => {
    if (Date.now() - receivedAtMs < SILENCE_MS) return
    const askedAtMs = Date.now()
    receivedAtMs = askedAtMs
    fetch('./livez', { cache: 'no-store', signal: AbortSignal.timeout(LIVENESS_TIMEOUT_MS) }).catch(() => {
      if (receivedAtMs !== askedAtMs) return
      current.close()
      tell({ kind: 'lost' })
      current = open()
    })
  }, 1_000)
}
