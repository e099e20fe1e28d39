import type { IncomingHttpHeaders } from 'node:http'
import type { Readable } from 'node:stream'
import type { FastifyReply } from 'fastify'
import type { ParameterName, ParameterValues } from './parameters.ts'
import type { SchemaName } from './schemas/api-schemas.ts'

/** By path, with parameters in braces, as in the OpenAPI document. */
export type Routes<Kind extends Endpoint = Route> = Readonly<Record<string, Kind>>

/** How the server answers at a path. */
export interface Endpoint {
  /** Query parameters; paths outside `/v1/` have none. */
  readonly query?: readonly ParameterName[]
  /** Those of them without which there is no answer. */
  readonly required?: readonly ParameterName[]
  /** What a request costs its client. @default 1 */
  readonly cost?: number
  /** Whether pages of other origins may read it: prices, and nothing about the node. */
  readonly allowsOtherOrigins?: boolean
  readonly handle: (request: ApiRequest) => ApiResponse | Promise<ApiResponse>
}

/** An endpoint of the API, and how the OpenAPI document describes it. */
export interface Route extends Endpoint {
  readonly summary: string
  readonly description?: string
  /** The schema of a JSON response, or the media type of another one. */
  readonly content: { readonly schema: SchemaName } | { readonly type: string }
  /** Error statuses in addition to those of every route. */
  readonly problems?: readonly number[]
  /** Whether clients may keep the response, and ask whether it has changed. */
  readonly hasEtag?: boolean
}

/** A request whose parameters are valid. */
export interface ApiRequest {
  /** Of path and query. */
  readonly parameters: ParameterValues
  /** The query as it was sent. */
  readonly query: Readonly<Record<string, string>>
  readonly headers: IncomingHttpHeaders
  /** Of the client, as a trusted proxy names it. */
  readonly ip: string | undefined
}

export interface ApiResponse {
  readonly status?: number
  readonly type: string
  /** A function takes the connection over. */
  readonly body: string | Buffer | Readable | ((reply: FastifyReply) => Promise<void>)
  /** With `etag`, clients that have it get a 304. */
  readonly headers?: Readonly<Record<string, string>>
}

export const JSON_TYPE = 'application/json; charset=utf-8'
export const HTML_TYPE = 'text/html; charset=utf-8'
export const XLSX_TYPE = 'application/vnd.openxmlformats-officedocument.spreadsheetml.sheet'
export const STREAM_PATH = '/v1/stream'

/** Routes that have some members in common, unless they say otherwise. */
export function withDefaults(defaults: Partial<Route>, routes: Routes): Routes {
  return Object.fromEntries(Object.entries(routes).map(([path, route]) => [path, { ...defaults, ...route }]))
}

export function createJsonResponse(value: unknown): ApiResponse {
  return { type: JSON_TYPE, body: JSON.stringify(value) }
}

export function createTextResponse(lines: readonly string[], status = 200): ApiResponse {
  return { status, type: 'text/plain; charset=utf-8', body: `${lines.join('\n')}\n` }
}
