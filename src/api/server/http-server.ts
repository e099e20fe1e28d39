import { once } from 'node:events'
import { type AddressInfo, type Server, createServer } from 'node:net'
import { Readable } from 'node:stream'
import { promisify } from 'node:util'
import { constants, gunzipSync, gzip } from 'node:zlib'
import { type FastifyInstance, type FastifyReply, type FastifyRequest, fastify } from 'fastify'
import type { Components } from '../../lib/components.ts'
import type { AcceptWebSocket } from '../../p2p/websocket-listener.ts'
import { API_LIMITS, type ApiLimits, createAccessControl, isAllowedHost, isLoopbackHost } from './access-control.ts'
import { limitConnections, forwardWebSockets } from './connections.ts'
import { getPathParameters, parseParameters } from '../parameters.ts'
import { PROBLEM_TYPE, type HttpProblem, toProblem, handleClientError } from '../problem.ts'
import { type ApiRequest, type Endpoint, type Routes, STREAM_PATH } from '../route.ts'
import { GZIP_HEADERS } from './static-files.ts'

export type ServerComponents = Pick<Components, 'logger' | 'clock' | 'counters' | 'histograms'>

export interface ServerOptions {
  readonly address: ListenAddress
  /** Names of the node at a reverse proxy, in lower case. */
  readonly hosts: readonly string[]
  /** @default API_LIMITS */
  readonly limits?: ApiLimits
}

export interface ApiServer {
  /** `http://HOST:PORT` */
  readonly url: string
  /** Passes the WebSockets that clients open on to `accept`. */
  forwardWebSockets(accept: AcceptWebSocket): void
  /** Ends event streams and requests, within a second; idempotent. */
  close(): Promise<void>
}

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Undefined where there is no route. */
    route?: Endpoint
  }
}

/**
 * Serves routes, with limits, access control and problem documents.
 *
 * @param notFound - the answer at all other URLs
 * @throws {HttpAddressError} when no port of the address is free
 */
export async function startServer(
  { logger, clock, counters, histograms }: ServerComponents,
  { address, hosts, limits = API_LIMITS }: ServerOptions,
  routes: Routes<Endpoint>,
  notFound: HttpProblem,
): Promise<ApiServer> {
  const isLocal = isLoopbackHost(address.host)
  const acceptsHost = (header: string | undefined): boolean => !isLocal || isAllowedHost(header, hosts)
  const accessControl = createAccessControl(clock, limits, acceptsHost)
  /** Undefined while requests for WebSockets are answered like others. */
  let acceptWebSocket: AcceptWebSocket | undefined
  const firstParts = new Set(Object.keys(routes).map((path) => path.split('/', 2)[1] ?? ''))

  /** Answers requests that failed. The cause of an internal error is logged, and not sent. */
  function onError(error: unknown, request: FastifyRequest, reply: FastifyReply): void {
    const problem = toProblem(error)
    const path = request.routeOptions.url
    if (problem.status === 500) logger.error('a request failed: please report this', { path, error })
    else if (problem.cause !== undefined) logger.debug('a request failed', { path, error: problem.cause })
    // Sent as bytes: to a string of this type fastify would add a charset.
    const body = Buffer.from(JSON.stringify(problem))
    reply.code(problem.status).headers(problem.headers).type(PROBLEM_TYPE).send(body)
  }

  /** Fastify runs no hooks for a URL that it cannot decode. */
  async function onFrameworkError(error: unknown, request: FastifyRequest, reply: FastifyReply): Promise<void> {
    try {
      if ((await accessControl(request, reply)) === undefined) onError(error, request, reply)
    } catch (problem) {
      onError(problem, request, reply)
    }
  }

  const app = fastify({
    return503OnClosing: false,
    bodyLimit: 1,
    // With names of a proxy, it may run in another container.
    trustProxy: ['loopback', ...(hosts.length === 0 ? [] : ['uniquelocal', 'linklocal'])],
    rewriteUrl: ({ url = '/' }) => stripProxyPrefix(url, firstParts),
    routerOptions: { maxParamLength: limits.urlLength },
    connectionTimeout: limits.silenceMs,
    keepAliveTimeout: limits.keepAliveMs,
    requestTimeout: limits.requestTimeoutMs,
    maxRequestsPerSocket: limits.requestsPerConnection,
    http: {
      maxHeaderSize: limits.headerBytes,
      headersTimeout: limits.requestTimeoutMs,
      connectionsCheckingInterval: Math.min(1_000, limits.requestTimeoutMs),
      // Checked by the access control, which answers with a problem document.
      requireHostHeader: false,
      // Requests to upgrade to HTTP/2 are answered with HTTP/1.1.
      shouldUpgradeCallback: ({ headers }) =>
        acceptWebSocket !== undefined && /^websocket$/i.test(headers.upgrade ?? ''),
    },
    schemaController: { compilersFactory: { buildValidator: compileNoSchema, buildSerializer: compileNoSchema } },
    clientErrorHandler: handleClientError,
    frameworkErrors: (error, request, reply) => void onFrameworkError(error, request, reply),
  })
  limitConnections(app.server, limits.connections)
  const closeWebSockets = forwardWebSockets(app.server, () => acceptWebSocket, acceptsHost)
  app.addHook('onRequest', accessControl)
  app.setErrorHandler(onError)
  app.setNotFoundHandler(() => {
    throw notFound
  })
  app.addHook('onResponse', async ({ routeOptions: { url: route = 'none' } }, { statusCode, elapsedTime }) => {
    counters.add('gp_http_requests_total', { route, status: String(statusCode) })
    if (route !== STREAM_PATH) histograms.observe('gp_http_request_seconds', elapsedTime / 1_000, { route })
  })
  for (const [path, route] of Object.entries(routes)) addRoute(app, path, route)
  await app.ready()
  const url = await listen(app.server, address)
  app.server.on('error', (error) => logger.error('the HTTP server failed', { error }))
  return {
    url,
    forwardWebSockets: (accept) => void (acceptWebSocket = accept),
    async close() {
      closeWebSockets()
      const cancel = clock.after(limits.closeMs, () => app.server.closeAllConnections())
      await app.close()
      cancel()
    },
  }
}

const compress = promisify(gzip)
/** Texts of so many characters are compressed. */
const MIN_COMPRESSED_LENGTH = 16_384
/** Answers repeat themselves within a few lines: a window of 8 kB takes less time, for about the same size. */
const COMPRESSION = { level: constants.Z_BEST_SPEED, windowBits: 13, memLevel: 6, chunkSize: 65_536 }

function addRoute(app: FastifyInstance, path: string, route: Endpoint): void {
  const inPath = getPathParameters(path)
  app.route<{ Params: ApiRequest['query']; Querystring: ApiRequest['query'] }>({
    method: 'GET',
    url: path.replaceAll(/\{(\w+)\}/g, ':$1'),
    config: { route },
    async handler({ method, query, params, headers, ip }, reply) {
      // Monitoring tools and shared links add parameters of their own; in the API they would be mistakes.
      const inQuery = path.startsWith('/v1/') ? query : {}
      const parameters = {
        ...parseParameters(params, inPath),
        ...parseParameters(inQuery, route.query ?? [], route.required),
      }
      const response = await route.handle({ parameters, query, headers, ip })
      const { status = 200, type, body, headers: own = {} } = response
      reply.code(status).headers(own).type(type)
      if (matchesEtag(own['etag'], headers['if-none-match'])) return reply.code(304).send('')
      const acceptsGzip = headers['accept-encoding']?.includes('gzip') === true
      if (!acceptsGzip && own['content-encoding'] !== undefined) {
        return reply.removeHeader('content-encoding').send(gunzipSync(body as Buffer))
      }
      if (acceptsGzip && typeof body === 'string' && body.length >= MIN_COMPRESSED_LENGTH) {
        return reply.headers(GZIP_HEADERS).send(await compress(body, COMPRESSION))
      }
      if (typeof body === 'function') return method === 'HEAD' ? reply.send('') : body(reply).then(() => reply)
      if (method !== 'HEAD' || !(body instanceof Readable)) return reply.send(body)
      // Fastify would read all of it.
      body.destroy()
      return reply.send('')
    },
  })
}

/** Whether the client has a response. */
function matchesEtag(etag: string | undefined, ifNoneMatch = ''): boolean {
  return etag !== undefined && ifNoneMatch.split(',').some((tag) => [etag, `W/${etag}`, '*'].includes(tag.trim()))
}

/** Routes have no schemas. Fastify would load its compilers for them all the same, which takes memory. */
function compileNoSchema(): never {
  throw new Error('fastify has no compiler for schemas here')
}

/** Health checks are often written with a slash at the end. */
const SERVICE_WITH_SLASH = /^(\/(?:livez|readyz|healthz|metrics))\/(?=\?|$)/

/**
 * Removes the path below which a reverse proxy serves the node: of `/eth/v1/prices` it leaves `/v1/prices`.
 *
 * @param firstParts - the first part of every route; empty for the dashboard's `/`
 */
function stripProxyPrefix(url: string, firstParts: ReadonlySet<string>): string {
  const [path = ''] = url.split('?', 1)
  const parts = path.split('/')
  const first = parts.findIndex(
    (part, index) => index > 0 && firstParts.has(part) && (part !== '' || index === parts.length - 1),
  )
  const own = first === -1 ? url : `/${parts.slice(first).join('/')}${url.slice(path.length)}`
  return own.replace(SERVICE_WITH_SLASH, '$1')
}

export interface ListenAddress {
  readonly host: string
  readonly port: number
  /** How many ports to try, from `port` upwards; 1 when it must be this one. */
  readonly tries: number
}

/** The HTTP server cannot listen at its address. */
export class HttpAddressError extends Error {
  override readonly name = 'HttpAddressError'
}

/**
 * Checks that the HTTP server will be able to listen at this address.
 *
 * @throws {HttpAddressError} when it will not
 */
export async function assertAddressAvailable({ host, port }: Pick<ListenAddress, 'host' | 'port'>): Promise<void> {
  const probe = createServer()
  await listen(probe, { host, port, tries: 1 })
  probe.close()
  await once(probe, 'close')
}

/**
 * Listens at the first free port of `address`.
 *
 * @returns `http://HOST:PORT`
 * @throws {HttpAddressError} when none is free
 */
async function listen(server: Server, { host, port, tries }: ListenAddress): Promise<string> {
  for (let attempt = 0; ; attempt++) {
    try {
      server.listen({ host, port: port + attempt })
      await once(server, 'listening')
      const bound = server.address() as AddressInfo
      return `http://${host.includes(':') ? `[${host}]` : host}:${bound.port}`
    } catch (cause) {
      const { code, message } = cause as NodeJS.ErrnoException
      if (code === 'EADDRINUSE' && attempt + 1 < tries) continue
      const reason =
        code === 'EADDRINUSE' ? 'is in use: stop the process that uses it' : `is not available (${message})`
      throw new HttpAddressError(`${host}:${port} ${reason}, or set GP_HTTPADDR to another address`, { cause })
    }
  }
}
