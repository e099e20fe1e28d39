import { BlockList, isIP, isIPv4, isIPv6 } from 'node:net'
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Clock } from '../../lib/clock.ts'
import { TokenBuckets } from '../../lib/token-bucket.ts'
import { HttpProblem } from '../problem.ts'

/** Limits of one server; docs/api.md lists them with what happens beyond each. */
export const API_LIMITS = {
  /** Characters of a request's path and query together. */
  urlLength: 2_048,
  /** Bytes of all headers. */
  headerBytes: 8_192,
  /** Open connections, event streams included. */
  connections: 256,
  /** Requests on one connection. */
  requestsPerConnection: 1_000,
  /** Until a whole request must have arrived, milliseconds. */
  requestTimeoutMs: 5_000,
  /** Without a byte in either direction, milliseconds; more than `heartbeatMs`. */
  silenceMs: 40_000,
  /**
   * Between two requests on a connection, milliseconds: longer than load balancers keep idle ones, up to 600 s. An idle
   * connection gives its place to a new one when there are too many.
   */
  keepAliveMs: 620_000,
  /** What one client may spend at once, and per second: 1 for a request, more for one that queries the database. */
  burst: 1_000,
  costPerSecond: 200,
  /** Client addresses that are tracked. */
  clients: 4_096,
  /** Open event streams, and those of one client. */
  streams: 64,
  streamsPerClient: 16,
  /** Events kept for event streams that are behind or resumed. */
  events: 1_000,
  /** Between two comments on an event stream, milliseconds. */
  heartbeatMs: 15_000,
  /** How long a closing server waits for requests in progress, milliseconds. */
  closeMs: 500,
}

export type ApiLimits = Readonly<typeof API_LIMITS>

/** Cost of a request that queries the database, or collects all metrics. */
export const EXPENSIVE_REQUEST_COST = 5

const ALLOWED_METHODS = 'GET, HEAD, OPTIONS'

function createContentSecurityPolicy({ scripts = "'self'", connections = "'self'", images = "'self'" } = {}): string {
  return [
    "default-src 'none'",
    `script-src ${scripts}`,
    "style-src 'self'",
    `img-src ${images}`,
    "font-src 'self'",
    `connect-src ${connections}`,
    "manifest-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ')
}

/** A browser peer also connects to other nodes, and the cipher of private networks is WebAssembly. */
export const BROWSER_PEER_HEADERS = {
  'content-security-policy': createContentSecurityPolicy({
    scripts: "'self' 'wasm-unsafe-eval'",
    connections: "'self' ws: wss:",
  }),
}

/** Swagger UI's stylesheet embeds its icons as data URLs. */
export const DOCS_HEADERS = { 'content-security-policy': createContentSecurityPolicy({ images: "'self' data:" }) }

/** Clients use no connection that some gateway may have forgotten: they do so after 240 s or more. Load balancers ignore it. */
const CONNECTION_HEADERS = { 'keep-alive': 'timeout=60' }

/** The dashboard needs nothing but files of this server; all other responses need nothing at all. */
const SECURITY_HEADERS = {
  'content-security-policy': createContentSecurityPolicy(),
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
  'referrer-policy': 'no-referrer',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'permissions-policy': 'camera=(), geolocation=(), microphone=(), payment=(), usb=()',
}

/** For responses that pages of other origins may read. */
export const CORS_HEADERS = {
  'access-control-allow-origin': '*',
  'access-control-expose-headers': 'etag, link, retry-after',
  'cross-origin-resource-policy': 'cross-origin',
}

/** A preflight request allows nothing yet: only responses with {@link CORS_HEADERS} can be read. */
const PREFLIGHT_HEADERS = {
  allow: ALLOWED_METHODS,
  ...CORS_HEADERS,
  'access-control-allow-methods': 'GET, HEAD',
  'access-control-allow-headers': 'accept, cache-control, content-type, if-none-match, last-event-id',
  'access-control-max-age': '86400',
}

const LOOPBACK = new BlockList()
LOOPBACK.addSubnet('127.0.0.0', 8, 'ipv4')
LOOPBACK.addAddress('::1', 'ipv6')

/** Whether `host` is a loopback address or a name for one. Other names are not resolved. */
export function isLoopbackHost(host: string): boolean {
  const name = host.toLowerCase()
  if (isIP(name) !== 0) return LOOPBACK.check(name, isIPv6(name) ? 'ipv6' : 'ipv4')
  return name === 'localhost' || name.endsWith('.localhost')
}

/**
 * Whether a Host header names this machine, or one of `allowed`: protects against DNS rebinding, where a page's own domain
 * resolves to 127.0.0.1. Browsers always send the header, so a request without one does not come from a page.
 *
 * @param header - `HOST` or `HOST:PORT`
 * @param allowed - in lower case
 */
export function isAllowedHost(header: string | undefined, allowed: readonly string[]): boolean {
  if (header === undefined || header === '') return true
  const [, bracketed, plain] = /^(?:\[([0-9a-f:.]+)\]|([^:[\]]+))(?::\d{1,5})?$/i.exec(header) ?? []
  // A fully qualified name may end in a dot.
  const host = (bracketed ?? plain ?? '').toLowerCase().replace(/\.$/, '')
  return isLoopbackHost(host) || allowed.includes(host)
}

/**
 * The client that limits apply to: an IPv4 address, or the /64 network of an IPv6 address.
 *
 * @param remoteAddress - of the connection, or as a proxy forwards it, which may add a port
 */
export function getClientKey(remoteAddress: string | undefined): string {
  const [, bracketed, plain = remoteAddress ?? ''] = /^(?:\[(.+)\]|([\d.]+))(?::\d+)?$/.exec(remoteAddress ?? '') ?? []
  const address = (bracketed ?? plain).replace(/^::ffff:(?=\d+\.)/i, '')
  if (isIPv4(address)) return address
  if (!isIPv6(address)) return 'unknown'
  const halves = address.replace(/%.*/, '').split('::')
  const [before = [], after = []] = halves.map((half) => half.split(':').filter((group) => group !== ''))
  const zeros = Array.from({ length: 8 - before.length - after.length }, () => '0')
  return `${[...before, ...zeros, ...after].slice(0, 4).join(':')}::/64`
}

/** Whether requests with this Host header are answered. */
export type HostCheck = (header: string | undefined) => boolean

/** Checks every request before its route does: host, size, method, and how much its client has requested. */
export function createAccessControl(clock: Clock, limits: ApiLimits, acceptsHost: HostCheck) {
  const { burst: capacity, costPerSecond: refillPerSecond, clients: limit } = limits
  const budgets = new TokenBuckets<string>({ capacity, refillPerSecond, limit })

  return async (request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply | undefined> => {
    const { route } = request.routeOptions.config
    const { raw, headers, method } = request
    reply.headers({ ...SECURITY_HEADERS, ...CONNECTION_HEADERS, 'cache-control': 'no-store' })
    const hostCount = raw.headersDistinct['host']?.length ?? 0
    // RFC 9112, 3.2; HTTP/1.0 has no Host header.
    if (hostCount !== 1 && !(hostCount === 0 && raw.httpVersion === '1.0')) {
      throw new HttpProblem(400, 'A request must have one Host header.', { headers: { connection: 'close' } })
    }
    if (!acceptsHost(headers.host)) {
      const detail =
        'This node accepts requests to localhost and 127.0.0.1 only. Set GP_HTTPADDR to accept others, and GP_HTTPHOSTS to allow the names of a reverse proxy.'
      throw new HttpProblem(421, detail)
    }
    if (route?.allowsOtherOrigins === true) reply.headers(CORS_HEADERS)
    if ((headers['content-length'] ?? '0') !== '0' || headers['transfer-encoding'] !== undefined) {
      // The body is not read, so the connection cannot be used again.
      throw new HttpProblem(400, 'A request must not have a body.', { headers: { connection: 'close' } })
    }
    const client = getClientKey(request.ip)
    const cost = route?.cost ?? 1
    const nowMs = clock.now().monoMs
    if (!budgets.take(client, cost, nowMs)) {
      const seconds = Math.ceil((cost - budgets.available(client, nowMs)) / refillPerSecond)
      const detail = `Too many requests: try again in ${seconds} s.`
      throw new HttpProblem(429, detail, { headers: { 'retry-after': String(seconds) } })
    }
    if ((raw.url ?? '').length > limits.urlLength) {
      throw new HttpProblem(414, `The URL has more than ${limits.urlLength} characters.`)
    }
    if (method === 'OPTIONS') return reply.code(204).headers(PREFLIGHT_HEADERS).send()
    if (method === 'GET' || method === 'HEAD') return undefined
    throw new HttpProblem(405, 'Only GET is supported.', { headers: { allow: ALLOWED_METHODS } })
  }
}
