import { Agent as HttpAgent } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import process from 'node:process'
import { type AxiosError, type AxiosResponse, create as createAxios, isAxiosError } from 'axios'
import { SourceError } from '../core/price-source.ts'
import type { Clock } from '../lib/clock.ts'
import { isLoopback } from '../lib/loopback.ts'
import { DAY_MS } from '../lib/time.ts'
import { type ResponseTimes, findErrorMessage } from './exchange-response.ts'

const http = createAxios({
  headers: { 'User-Agent': 'gossip-price', Accept: 'application/json' },
  responseType: 'text',
  // Bitstamp lists all trades of an hour, some 170 kB and several times as much on a turbulent day. Counted after
  // decompression.
  maxContentLength: 5_000_000,
  maxRedirects: 3,
  validateStatus: () => true,
})

/** An HTTP proxy that an environment variable names. */
interface Proxy {
  readonly variable: string
  /** Host and port, without user and password. */
  readonly address: string
  /** Whether it is an HTTP proxy, the only kind that can be used. */
  readonly isHttp: boolean
}

/** The server that was asked. */
interface Server {
  /** How a sentence about it begins. */
  readonly name: string
  /** Host and port. */
  readonly host: string
  /** Undefined when it was asked directly. */
  readonly proxy: Proxy | undefined
  /** The host that was asked last, when it is another one. */
  readonly redirectedTo: string | undefined
}

/**
 * Sends a GET request, with the proxy of the environment.
 *
 * @param source - the name of the server in messages
 * @param signal - aborts when `timeoutMs` are over. The timeout of axios would start again with every byte
 * @returns the body of a successful response, what its headers say about time, and how a sentence about its server begins
 * @throws {SourceError} without one
 */
export async function sendRequest(
  url: string,
  { source, timeoutMs, clock }: { readonly source: string; readonly timeoutMs: number; readonly clock: Clock },
  signal: AbortSignal,
): Promise<{ readonly body: string; readonly of: string; readonly times: ResponseTimes }> {
  const parsed = new URL(url)
  const { host, hostname } = parsed
  const isLocal = isLoopback(parsed)
  const connected = new Set<string>()
  let redirectedTo: string | undefined
  const request = http.get<string>(url, {
    httpAgent: createAgent(HttpAgent, connected, signal),
    httpsAgent: createAgent(HttpsAgent, connected, signal),
    ...(isLocal && { proxy: false }),
    signal,
    beforeRedirect(to, _response, from) {
      if (from.url.startsWith('https:') && to['protocol'] !== 'https:') throw new Error('redirect without encryption')
      const target = new URL(String(to['href'])).host
      redirectedTo = target === host ? undefined : target
    },
  })
  const response = await request.catch((error: unknown) => ({ error }))

  // axios uses the proxy of the environment unless NO_PROXY excludes the server.
  const proxy = isLocal || connected.has(hostname.replace(/^\[|\]$/g, '')) ? undefined : findEnvironmentProxy(parsed)
  const via = proxy === undefined ? '' : ` through the proxy ${proxy.address} of ${proxy.variable}`
  const name = `${source} (${host}${via})`
  const server = { name, host, proxy, redirectedTo }
  if (!('error' in response)) {
    if (response.status >= 200 && response.status <= 299)
      return { body: response.data, of: name, times: readTimes(response) }
    throw createStatusError(response, server, clock.now().wallMs)
  }
  if (proxy?.isHttp === false) {
    const hint = `${proxy.variable} must be the URL of an HTTP proxy, as http://HOST:PORT`
    // Without the cause, which may show the password in the variable.
    throw new SourceError('unreachable', `${name} cannot be asked: ${hint}`)
  }
  if (signal.aborted) {
    const hint = 'check the connection of this machine if this goes on'
    throw new SourceError('timeout', `${name} gave no complete answer in ${timeoutMs / 1000} s: ${hint}`)
  }
  throw isAxiosError(response.error) ? createRequestError(response.error, server) : response.error
}

/**
 * An agent for one request, which adds the hosts that it connects to to `connected`.
 *
 * @param signal - closes the connections: axios leaves one open to a proxy that does not answer
 */
function createAgent(Agent: typeof HttpAgent, connected: Set<string>, signal: AbortSignal): HttpAgent {
  // Minutes pass between requests: a connection that was kept would be closed by then.
  const options = { keepAlive: false, signal }
  const agent = new Agent(options)
  const connect = agent.createConnection.bind(agent)
  agent.createConnection = (to, callback) => {
    connected.add(String(to.host))
    return connect(to, callback)
  }
  return agent
}

/** Looks for the variable in the order in which axios does. */
function findEnvironmentProxy(url: URL): Proxy | undefined {
  const names = [`${url.protocol.slice(0, -1)}_proxy`, 'all_proxy'].flatMap((name) => [name, name.toUpperCase()])
  const variable = names.find((name) => process.env[name])
  if (variable === undefined) return undefined
  const value = process.env[variable] ?? ''
  // Without a scheme axios takes that of the request.
  const parsed = URL.parse(value.includes('://') ? value : `${url.protocol}//${value}`)
  return {
    variable,
    // A text that is not a URL may be a password.
    address: parsed?.host || '(not readable)',
    isHttp: value.startsWith('https://') || parsed?.protocol === 'http:',
  }
}

/** Explains an answer whose status is not 2xx. */
function createStatusError(
  { status, headers, data }: AxiosResponse<string>,
  server: Server,
  nowMs: number,
): SourceError {
  const { name, proxy } = server
  if (status === 407 && proxy !== undefined) {
    const hint = `write them into ${proxy.variable}, as http://USER:PASSWORD@HOST:PORT`
    return new SourceError('unreachable', `${describeProxy(proxy)} asks for a user and a password (HTTP 407): ${hint}`)
  }
  const retryAfterMs = parseRetryAfter({ retryAfter: headers['retry-after'], date: headers['date'] }, nowMs)
  const wait = retryAfterMs === undefined ? '' : `, and asks us to wait ${Math.ceil(retryAfterMs / 1000)} s`
  if (status === 429) {
    const message = `${name} limits the rate of requests (HTTP 429)${wait}: other programs may ask from this address`
    return new SourceError('rate-limited', message, { retryAfterMs })
  }
  const side = proxy === undefined ? 'its side' : 'its side, or the proxy does not reach it'
  const hint = status >= 500 ? `the fault is on ${side}` : 'check GP_PAIRS and GP_PRICEURL'
  const said = findErrorMessage(data)
  const message = `${name} answered HTTP ${status}${said === undefined ? '' : ` ${said}`}${wait}: ${hint}`
  return new SourceError('http-status', message, { retryAfterMs })
}

/** Explains a request without an answer. */
function createRequestError(error: AxiosError, server: Server): SourceError {
  // Not the axios error itself, which holds the whole request with its credentials.
  const options = error.cause === undefined ? {} : { cause: error.cause }
  const { name } = server
  // axios shares the code of this error with others.
  if (error.message.startsWith('maxContentLength')) {
    return new SourceError('unexpected-shape', `${name} answered with too much data: check GP_PRICEURL`)
  }
  const code = error.code ?? 'no code'
  if (code === 'ERR_FR_TOO_MANY_REDIRECTS' || code === 'ERR_FR_REDIRECTION_FAILURE') {
    const how = code === 'ERR_FR_TOO_MANY_REDIRECTS' ? 'too often' : 'to an unsafe address'
    return new SourceError('http-status', `${name} redirects ${how}: check GP_PAIRS and GP_PRICEURL`, options)
  }
  return new SourceError('unreachable', describeConnectionError(code, server), options)
}

function describeConnectionError(code: string, { name, host, proxy, redirectedTo }: Server): string {
  const target = redirectedTo ?? host
  const why = redirectedTo === undefined ? `(${code})` : `(${code}), where ${host} redirects us`
  if (/CERT|SELF_SIGNED|TLS/.test(code)) {
    return `The certificate of ${target} is not trusted ${why}: check the clock of this machine, and whether something intercepts TLS`
  }
  if (proxy !== undefined) {
    const { variable } = proxy
    return `${describeProxy(proxy)} cannot be reached, or closed the connection ${why}: start it, correct ${variable}, or list ${target} in NO_PROXY`
  }
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN') {
    return `The name of ${target} cannot be resolved ${why}: check connection and DNS of this machine, or GP_PRICEURL`
  }
  if (code === 'ECONNREFUSED') {
    return `Nothing listens at ${target} ${why}: start the price server, or correct GP_PRICEURL`
  }
  return `${redirectedTo ?? name} cannot be reached, or closed the connection ${why}: check the connection of this machine and GP_PRICEURL`
}

function describeProxy({ address, variable }: Proxy): string {
  return `The proxy ${address} of ${variable}`
}

/** A longer wait is a mistake of the server, and timers hold no more than 24.8 days. */
const MAX_RETRY_AFTER_MS = DAY_MS
const HTTP_DATE = /^[A-Z][a-z]{2}, \d{2} [A-Z][a-z]{2} \d{4} \d{2}:\d{2}:\d{2} GMT$/

/**
 * How long a server asks clients to wait, from its `Retry-After`: seconds, or a date, which is compared with the `Date`
 * of the same answer where there is one, so that clocks that differ do no harm.
 *
 * @returns milliseconds, at most one day; undefined when the header is missing or malformed
 * @see https://www.rfc-editor.org/rfc/rfc9110#name-retry-after
 */
export function parseRetryAfter(
  { retryAfter, date }: { readonly retryAfter: unknown; readonly date: unknown },
  nowMs: number,
): number | undefined {
  const isSeconds = typeof retryAfter === 'string' && /^\d{1,15}$/.test(retryAfter)
  const untilMs = readDate(retryAfter)
  if (!isSeconds && untilMs === undefined) return undefined
  const waitMs = untilMs === undefined ? Number(retryAfter) * 1000 : untilMs - (readDate(date) ?? nowMs)
  return Math.min(Math.max(0, waitMs), MAX_RETRY_AFTER_MS)
}

/** @see https://www.rfc-editor.org/rfc/rfc9111#name-age */
function readTimes({ headers }: AxiosResponse<string>): ResponseTimes {
  // Of a list, the first value counts. An invalid value is ignored.
  const ageSeconds = /^(?<seconds>\d+)\s*(?:,|$)/.exec(String(headers['age']))?.groups?.['seconds']
  return {
    cacheAgeMs: ageSeconds === undefined ? undefined : Number(ageSeconds) * 1_000,
    dateMs: readDate(headers['date']),
  }
}

function readDate(text: unknown): number | undefined {
  const ms = typeof text === 'string' && HTTP_DATE.test(text) ? Date.parse(text) : Number.NaN
  return Number.isNaN(ms) ? undefined : ms
}
