import { raceSignal, withTimeout } from '../lib/async.ts'
import { sleepUnlessAborted } from '../lib/backoff.ts'
import { systemClock } from '../lib/clock.ts'
import { tryParseJson } from '../lib/text.ts'
import { NodeError, toNodeError } from './price-error.ts'
import type { Settings } from './settings.ts'

const UNAUTHORIZED = 401
const TOO_MANY_REQUESTS = 429
/** How long others may take after a node has delivered everything, milliseconds. */
const OTHERS_MS = 1_000
const REPETITIONS = 5
export const INITIAL_RETRY_MS = 1_000

export type Query = Readonly<Record<string, string>>
type Limits = Pick<Settings, 'signal' | 'timeoutMs'>

export interface NodeRequestContext {
  /** Aborted when the answer is no longer waited for. */
  readonly signal: AbortSignal
  /** To be called when a node has delivered so much that others are only waited for a little longer. */
  readonly onDelivered: () => void
}

/** Asks all nodes at once. @param ask - must end when its signal is aborted */
export async function requestFromAllNodes<Answer>(
  { nodes, signal }: Settings,
  ask: (node: string, turn: NodeRequestContext) => Promise<Answer>,
): Promise<readonly Answer[]> {
  const late = new AbortController()
  const stop = (): void => late.abort()
  let timer: ReturnType<typeof setTimeout> | undefined
  const onDelivered = (): void => {
    timer ??= setTimeout(stop, OTHERS_MS)
  }
  signal?.addEventListener('abort', stop)
  if (signal?.aborted === true) stop()
  try {
    return await Promise.all(nodes.map((node) => ask(node, { signal: late.signal, onDelivered })))
  } finally {
    clearTimeout(timer)
    signal?.removeEventListener('abort', stop)
  }
}

/** Repeats a request that gets no response, while `isRepeated`, with growing pauses. @throws its last error */
export async function withRetries<T>(
  { signal, isRepeated }: Pick<Settings, 'signal'> & { readonly isRepeated: () => boolean },
  ask: (failures: number) => Promise<T>,
): Promise<T> {
  for (let failures = 0; ; failures++) {
    try {
      return await ask(failures)
    } catch (error) {
      if (!isRepeated() || (error as NodeError).code !== 'unreachable' || failures === REPETITIONS) throw error
      if (!(await sleepUnlessAborted(systemClock, INITIAL_RETRY_MS * 2 ** failures, signal))) throw error
    }
  }
}

/** Whether a node says that it lacks a resource. Some object stores refuse what does not exist. */
export function isNotFound({ status = 500 }: NodeError): boolean {
  return status < 500 && status !== TOO_MANY_REQUESTS
}

/** The address of a resource of a node, which may be served below a path. */
export function getResourceUrl(node: string, path: string, query: Query): string {
  return `${node}${path}?${new URLSearchParams(query).toString()}`
}

/**
 * Requests a resource.
 *
 * @param untilMs - when a node is no longer waited for that has received too many requests. By default it is not waited for
 * @throws {NodeError} `unreachable`, when there is no response or it is an error
 */
export async function request(url: string, init: RequestInit, untilMs = 0): Promise<Response> {
  const response = await send(url, init).catch((error: unknown) => failed(error, url))
  if (response.ok) return response
  // Browsers do not show this header of other sites.
  const waitMs = 1_000 * (Number(response.headers.get('retry-after')) || 1)
  if (response.status === TOO_MANY_REQUESTS && Date.now() + waitMs < untilMs) {
    await sleepUnlessAborted(systemClock, waitMs, init.signal ?? undefined)
    return request(url, init, untilMs)
  }
  const problem = (await response.json().catch(() => undefined)) as { readonly detail?: unknown } | undefined
  const { status } = response
  const hint = status === UNAUTHORIZED ? ': clients send no user and password' : ''
  const message =
    typeof problem?.detail === 'string'
      ? `it responded with HTTP ${status}: ${problem.detail}`
      : `it, or a proxy before it, responded with HTTP ${status}${hint}`
  throw new NodeError('unreachable', message, { status })
}

/** Next.js otherwise stores the first response. The option `cache` is refused by some runtimes, and changes the URL in others. */
const FRESH = { next: { revalidate: 0 } }

async function send(url: string, init: RequestInit, tries = 3): Promise<Response> {
  try {
    // Jest with jsdom has no `fetch`, unless the test provides one.
    return await fetch(url, { ...init, ...FRESH })
  } catch (error) {
    // Gateways forget idle connections without a word. The next one may be as old.
    if (tries === 1 || !/reset|closed|EPIPE/i.test(reasonOf(error))) throw error
    return send(url, init, tries - 1)
  }
}

/** Requests a resource that is JSON: undefined when it is something else. @throws {NodeError} as {@link request} does */
export async function requestJson(url: string, limits: Limits): Promise<unknown> {
  return tryParseJson(await requestBody(url, limits, (response) => response.text()))
}

/** Requests a resource, and reads it. @throws {NodeError} as {@link request} does */
export async function requestBody<T>(
  url: string,
  { signal, timeoutMs }: Limits,
  readBody: (response: Response) => Promise<T>,
): Promise<T> {
  const untilMs = Date.now() + timeoutMs
  return withTimeout({ clock: systemClock, ms: timeoutMs, signal }, async (limit) => {
    const read = request(url, { signal: limit }, untilMs).then((response) =>
      readBody(response).catch((error: unknown) => failed(error)),
    )
    // In Node.js 20 and 22, reading a compressed response may never end after it was aborted.
    return raceSignal(read, limit).catch((error: unknown) => {
      throw limit.aborted ? new NodeError('unreachable', 'it did not respond in time') : error
    })
  })
}

/** In Node.js and Deno, the message of the error itself is only "fetch failed". */
function reasonOf(error: unknown): string {
  const { message, code, cause } = error as Partial<Error> & { readonly code?: string }
  return cause === undefined ? message || code || 'no response' : reasonOf(cause)
}

function failed(error: unknown, url = ''): never {
  const isBlocked = /^http:\/\/(?!localhost|127\.|\[::1)/.test(url) && globalThis.origin?.startsWith('https:')
  const hint = isBlocked ? '. In pages with https://, browsers refuse requests to addresses with http://' : ''
  throw new NodeError('unreachable', `it cannot be reached: ${reasonOf(toNodeError(error))}${hint}`)
}
