/** The types for declaring routes. A route is plain data plus a handler, and doesn't depend on the HTTP server. */
import type { IncomingHttpHeaders } from 'node:http'
import type { Readable } from 'node:stream'
import type { FastifyReply } from 'fastify'
import type { ParameterName, ParameterValues } from './parameters.ts'
import type { SchemaName } from './schemas/api-schemas.ts'

/** Routes keyed by path. Path parameters are written in braces as in OpenAPI, for example `/v1/prices/{id}`. */
export type Routes<Kind extends Endpoint = Route> = Readonly<Record<string, Kind>>

/** Anything that the server serves at a path, including pages and static files. */
export interface Endpoint {
  /** The supported query parameters. Only paths below `/v1/` can have any. */
  readonly query?: readonly ParameterName[]
  /** The query parameters that every request must include. */
  readonly required?: readonly ParameterName[]
  /** The number of tokens that a request takes from its client's rate limit. Defaults to 1. */
  readonly cost?: number
  /** Whether pages on other origins may read the response. That is allowed for prices, but not for anything about the node. */
  readonly allowsCrossOrigin?: boolean
  /** Whether status 503 reports a failed check. Such a route also responds to OPTIONS, which HAProxy's checks use by default. */
  readonly isHealthCheck?: boolean
  readonly handle: (request: ApiRequest) => ApiResponse | Promise<ApiResponse>
}

/** An endpoint that is part of the API, with its description for the OpenAPI document. */
export interface Route extends Endpoint {
  readonly summary: string
  readonly description?: string
  /** The name of the response's JSON schema, or its media type if it is not JSON. */
  readonly content: { readonly schema: SchemaName } | { readonly type: string }
  /** The error statuses that the route can return, in addition to those that any route can. */
  readonly errorStatuses?: readonly number[]
  /** Whether the response has an ETag, so that clients can cache and revalidate it. */
  readonly hasEtag?: boolean
}

/** A request whose parameters have been validated. */
export interface ApiRequest {
  /** The parsed path and query parameters. */
  readonly parameters: ParameterValues
  /** The query parameters as the client sent them. */
  readonly query: Readonly<Record<string, string>>
  readonly headers: IncomingHttpHeaders
  /** The client's IP address. Behind a trusted proxy, it is the address that the proxy forwarded. */
  readonly ip: string | undefined
}

export interface ApiResponse {
  /** Defaults to 200. */
  readonly status?: number
  /** The Content-Type. */
  readonly type: string
  /** If this is a function, it takes over the connection and writes the response itself. */
  readonly body: string | Buffer | Readable | ((reply: FastifyReply) => Promise<void>)
  /** If these include an `etag`, a client that already has that version gets status 304. */
  readonly headers?: Readonly<Record<string, string>>
}

export const JSON_TYPE = 'application/json; charset=utf-8'
export const HTML_TYPE = 'text/html; charset=utf-8'
export const XLSX_TYPE = 'application/vnd.openxmlformats-officedocument.spreadsheetml.sheet'
export const STREAM_PATH = '/v1/stream'

/** Applies the same default fields to several routes. A route's own fields take precedence. */
export function withDefaults(defaults: Partial<Route>, routes: Routes): Routes {
  return Object.fromEntries(Object.entries(routes).map(([path, route]) => [path, { ...defaults, ...route }]))
}

export function createJsonResponse(value: unknown): ApiResponse {
  return { type: JSON_TYPE, body: JSON.stringify(value) }
}

export function createTextResponse(lines: readonly string[], status = 200): ApiResponse {
  return { status, type: 'text/plain; charset=utf-8', body: `${lines.join('\n')}\n` }
}
