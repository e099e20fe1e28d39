import { Agent as HttpAgent } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import process from 'node:process'
import { type AxiosError, type AxiosResponse, create as createAxios, isAxiosError } from 'axios'
import { SourceError } from '../core/price-source.ts'
import { isLoopback } from '../lib/loopback.ts'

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
}

/**
 * Sends a GET request, with the proxy of the environment.
 *
 * @param source - the name of the server in messages
 * @param signal - aborts when `timeoutMs` are over. The timeout of axios would start again with every byte
 * @returns the response, whatever its status
 * @throws {SourceError} without a complete response
 */
export async function sendRequest(
  url: string,
  { source, timeoutMs }: { readonly source: string; readonly timeoutMs: number },
  signal: AbortSignal,
): Promise<{ readonly response: AxiosResponse<string>; readonly server: Server }> {
  const { host } = new URL(url)
  const isLocal = isLoopback(new URL(url))
  const { agents, proxyOf } = createAgents(signal)
  const describeServer = (): Server => {
    const proxy = isLocal ? undefined : proxyOf(new URL(url))
    const via = proxy === undefined ? '' : ` through the proxy ${proxy.address} of ${proxy.variable}`
    return { name: `${source} (${host}${via})`, host, proxy }
  }
  let redirectedTo: string | undefined
  try {
    const response = await http.get<string>(url, {
      ...agents,
      ...(isLocal && { proxy: false }),
      signal,
      beforeRedirect(to, _response, from) {
        if (from.url.startsWith('https:') && to['protocol'] !== 'https:') throw new Error('redirect without encryption')
        const target = new URL(String(to['href'])).host
        redirectedTo = target === host ? undefined : target
      },
    })
    return { response, server: describeServer() }
  } catch (error) {
    const server = describeServer()
    const { name, proxy } = server
    if (proxy?.isHttp === false) {
      const hint = `${proxy.variable} must be the URL of an HTTP proxy, as http://HOST:PORT`
      // Without the cause, which may show the password in the variable.
      throw new SourceError('unreachable', `${name} cannot be asked: ${hint}`)
    }
    if (signal.aborted) {
      const hint = 'check the connection of this machine if this goes on'
      throw new SourceError('timeout', `${name} gave no complete answer in ${timeoutMs / 1000} s: ${hint}`)
    }
    throw isAxiosError(error) ? requestError(error, server, redirectedTo) : error
  }
}

/**
 * Agents for one request, which know whether it went through a proxy: axios uses the proxy of the environment unless
 * NO_PROXY excludes the server.
 *
 * @param signal - closes the connections: axios leaves one open to a proxy that does not answer
 */
function createAgents(signal: AbortSignal) {
  const hosts = new Set<string>()
  // Minutes pass between requests: a connection that was kept would be closed by then.
  const options = { keepAlive: false, signal }
  const agents = { httpAgent: new HttpAgent(options), httpsAgent: new HttpsAgent(options) }
  for (const agent of Object.values<HttpAgent>(agents)) {
    const connect = agent.createConnection.bind(agent)
    agent.createConnection = (to, callback) => {
      hosts.add(String(to.host))
      return connect(to, callback)
    }
  }
  const proxyOf = (url: URL): Proxy | undefined =>
    hosts.has(url.hostname.replace(/^\[|\]$/g, '')) ? undefined : environmentProxy(url)
  return { agents, proxyOf }
}

/** Looks for the variable in the order in which axios does. */
function environmentProxy(url: URL): Proxy | undefined {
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

/**
 * Explains an answer whose status is not 2xx.
 *
 * @param about - `message`: the error message in the answer, quoted
 */
export function statusError(
  response: AxiosResponse<string>,
  { name, proxy }: Server,
  about: { readonly message: string | undefined; readonly nowMs: number },
): SourceError {
  const { status, headers } = response
  if (status === 407 && proxy !== undefined) {
    const hint = `write them into ${proxy.variable}, as http://USER:PASSWORD@HOST:PORT`
    return new SourceError('unreachable', `${describeProxy(proxy)} asks for a user and a password (HTTP 407): ${hint}`)
  }
  const retryAfterMs = readRetryAfter({ retryAfter: headers['retry-after'], date: headers['date'] }, about.nowMs)
  const wait = retryAfterMs === undefined ? '' : `, and asks us to wait ${Math.ceil(retryAfterMs / 1000)} s`
  if (status === 429) {
    const message = `${name} limits the rate of requests (HTTP 429)${wait}: other programs may ask from this address`
    return new SourceError('rate-limited', message, { retryAfterMs })
  }
  const side = proxy === undefined ? 'its side' : 'its side, or the proxy does not reach it'
  const hint = status >= 500 ? `the fault is on ${side}` : 'check GP_PAIRS and GP_PRICEURL'
  const message = `${name} answered HTTP ${status}${about.message === undefined ? '' : ` ${about.message}`}${wait}: ${hint}`
  return new SourceError('http-status', message, { retryAfterMs })
}

/**
 * Explains a request without an answer.
 *
 * @param redirectedTo - the host that did not answer, when it is not the one that was asked first
 */
function requestError(error: AxiosError, server: Server, redirectedTo: string | undefined): SourceError {
  // Not the axios error itself, which holds the whole request with its credentials.
  const options = error.cause === undefined ? {} : { cause: error.cause }
  const { name } = server
  // axios shares the code of this error with others.
  if (error.message.startsWith('maxContentLength')) {
    return new SourceError('unexpected-shape', `${name} answered with too much data: check GP_PRICEURL`)
  }
  const code = error.code ?? 'no code'
  if (code === 'ERR_FR_TOO_MANY_REDIRECTS') {
    return new SourceError('http-status', `${name} redirects too often: check GP_PAIRS and GP_PRICEURL`, options)
  }
  if (code === 'ERR_FR_REDIRECTION_FAILURE') {
    return new SourceError(
      'http-status',
      `${name} redirects to an unsafe address: check GP_PAIRS and GP_PRICEURL`,
      options,
    )
  }
  return new SourceError('unreachable', describeConnectionError(code, server, redirectedTo), options)
}

function describeConnectionError(
  code: string,
  { name, host, proxy }: Server,
  redirectedTo: string | undefined,
): string {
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
const LONGEST_WAIT_MS = 24 * 60 * 60 * 1000
const HTTP_DATE = /^[A-Z][a-z]{2}, \d{2} [A-Z][a-z]{2} \d{4} \d{2}:\d{2}:\d{2} GMT$/

/**
 * How long a server asks clients to wait, from its `Retry-After`: seconds, or a date, which is compared with the `Date`
 * of the same answer where there is one, so that clocks that differ do no harm.
 *
 * @returns milliseconds, at most one day; undefined when the header is missing or malformed
 * @see https://www.rfc-editor.org/rfc/rfc9110#name-retry-after
 */
export function readRetryAfter(
  { retryAfter, date }: { readonly retryAfter: unknown; readonly date: unknown },
  nowMs: number,
): number | undefined {
  const isSeconds = typeof retryAfter === 'string' && /^\d{1,15}$/.test(retryAfter)
  const untilMs = readDate(retryAfter)
  if (!isSeconds && untilMs === undefined) return undefined
  const waitMs = untilMs === undefined ? Number(retryAfter) * 1000 : untilMs - (readDate(date) ?? nowMs)
  return Math.min(Math.max(0, waitMs), LONGEST_WAIT_MS)
}

function readDate(text: unknown): number | undefined {
  const ms = typeof text === 'string' && HTTP_DATE.test(text) ? Date.parse(text) : Number.NaN
  return Number.isNaN(ms) ? undefined : ms
}
