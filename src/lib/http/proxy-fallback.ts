/** Connects directly if a proxy doesn't work. It is often configured only for the price source, and can't reach an internal node. */
import { emitWarning } from 'node:process'
import { sleepUnlessAborted } from '../backoff.ts'
import { systemClock } from '../clock.ts'

/** How long a proxy gets before a direct connection is tried too. It is half of a health check's timeout. */
const HEAD_START_MS = 2_000
const FORBIDDEN = 403
const FIRST_SERVER_ERROR = 500

export type Route = 'direct' | 'proxy'

interface HasStatus {
  readonly status: number
}

/** The servers that only a direct connection has reached. Later requests skip the proxy, until one of them fails. */
const directOrigins = new Set<string>()
let hasTriedDirectly = false

/** Whether a connection to a proxy may be left over. `fetch` can't cancel it, so it keeps the process alive for minutes. */
export function mayHaveAbandonedProxy(): boolean {
  return hasTriedDirectly
}

/**
 * @param send - may be called for both routes at once, so the request must be idempotent
 * @throws the proxy's error if both routes fail
 */
export async function sendWithProxyFallback<T extends HasStatus>(
  { origin, signal }: { readonly origin: string; readonly signal: AbortSignal | undefined },
  send: (route: Route, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  signal?.throwIfAborted()
  const attempts = new AbortController()
  const abort = (): void => attempts.abort()
  signal?.addEventListener('abort', abort)

  async function sendDirectly(): Promise<T> {
    hasTriedDirectly = true
    const response = await send('direct', attempts.signal)
    if (!mayBeCausedByRoute(response.status) && !directOrigins.has(origin)) {
      directOrigins.add(origin)
      emitWarning(
        `connecting to ${origin} directly, because the proxy failed or was slow: check it, or add the host to NO_PROXY`,
      )
    }
    return response
  }

  /** Returns undefined if the request fails, or takes longer than the head start. */
  function waitBriefly(request: Promise<T>): Promise<T | undefined> {
    const timeout = sleepUnlessAborted(systemClock, HEAD_START_MS, attempts.signal).then(() => undefined)
    return Promise.race([request.catch(() => undefined), timeout])
  }

  try {
    if (directOrigins.has(origin)) return await sendDirectly()

    const proxied = send('proxy', attempts.signal)
    const response = await waitBriefly(proxied)
    if (response === undefined) return await raceRoutes(proxied, sendDirectly())
    if (!mayBeCausedByRoute(response.status)) return response
    return preferDirect(await waitBriefly(sendDirectly()), response)
  } catch (error) {
    directOrigins.delete(origin)
    throw error
  } finally {
    abort()
    signal?.removeEventListener('abort', abort)
  }
}

/**
 * The server may admit only this machine's address, or only the proxy's. And Node.js 26 doesn't tunnel `http://` requests, so a proxy
 * that can't reach the server responds with an error page of its own.
 */
function mayBeCausedByRoute(status: number): boolean {
  return status === FORBIDDEN || status >= FIRST_SERVER_ERROR
}

/** Returns the direct response, unless there is none or the server forbids direct requests. */
function preferDirect<T extends HasStatus>(direct: T | undefined, proxied: T): T {
  return direct === undefined || direct.status === FORBIDDEN ? proxied : direct
}

/** Returns the first response. If that is an error which its route may have caused, it waits for the other route. */
async function raceRoutes<T extends HasStatus>(proxied: Promise<T>, direct: Promise<T>): Promise<T> {
  const { response, isDirect } = await Promise.any([
    proxied.then((first) => ({ response: first, isDirect: false })),
    direct.then((first) => ({ response: first, isDirect: true })),
  ]).catch((error: unknown) => {
    throw error instanceof AggregateError ? error.errors[0] : error
  })
  if (isDirect) return response.status === FORBIDDEN ? proxied.catch(() => response) : response
  if (!mayBeCausedByRoute(response.status)) return response
  return preferDirect(await direct.catch(() => undefined), response)
}
