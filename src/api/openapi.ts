import { type IncomingHttpHeaders, STATUS_CODES } from 'node:http'
import type { Readable } from 'node:stream'
import type { FastifyReply } from 'fastify'
import { VERSION } from '../version.ts'
import { EXPENSIVE } from './access-control.ts'
import { findExamples } from './docs-examples.ts'
import { type Operation, docsPage } from './docs-page.ts'
import { type Json, ref } from './json-schema.ts'
import { PARAMETERS, type ParameterName, type Parameters, pathParameters } from './parameters.ts'
import { PROBLEM_TYPE } from './problem.ts'
import { EVENT_SCHEMAS, SCHEMAS, type SchemaName } from './schemas.ts'
import { type StaticFile, staticFile } from './static-files.ts'

/** A route of the API: how it answers, and how the OpenAPI document describes it. */
export interface Route {
  /** With parameters in braces, as in the document. */
  readonly path: string
  readonly summary: string
  readonly description?: string
  /** Query parameters. */
  readonly query?: readonly ParameterName[]
  /** Those of them without which there is no answer. */
  readonly required?: readonly ParameterName[]
  /** The schema of a JSON response, or the media type of another one. */
  readonly content: { readonly schema: SchemaName } | { readonly type: string }
  /** Error statuses in addition to those of every route. */
  readonly problems?: readonly number[]
  /** What a request costs its client. @default 1 */
  readonly cost?: number
  /** Whether pages of other origins may read it: prices, and nothing about the node. */
  readonly allowsOtherOrigins?: boolean
  /** Whether clients may keep the response, and ask whether it has changed. */
  readonly hasEtag?: boolean
  readonly handle: (request: ApiRequest) => ApiResponse | Promise<ApiResponse>
}

/** A request whose parameters are valid. */
export interface ApiRequest {
  /** Of path and query. */
  readonly parameters: Parameters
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

export function json(value: unknown): ApiResponse {
  return { type: 'application/json; charset=utf-8', body: JSON.stringify(value) }
}

export function plainText(lines: readonly string[], status = 200): ApiResponse {
  return { status, type: 'text/plain; charset=utf-8', body: `${lines.join('\n')}\n` }
}

export const XLSX_TYPE = 'application/vnd.openxmlformats-officedocument.spreadsheetml.sheet'

export const STREAM_PATH = '/v1/stream'

/** Error statuses of every route. */
const COMMON_PROBLEMS = [400, 405, 408, 414, 421, 429, 431, 500] as const

/** The OpenAPI 3.1 document of `routes` and of itself; and the same as a page for people. */
export function documentationRoutes(routes: readonly Route[]): readonly Route[] {
  const openApi: Route = {
    path: '/openapi.json',
    summary: 'This reference as an OpenAPI document',
    content: { type: 'application/json' },
    allowsOtherOrigins: true,
    hasEtag: true,
    handle: () => (file ??= staticFile('application/json; charset=utf-8', JSON.stringify(describeApi()))),
  }
  let file: StaticFile | undefined
  const describeApi = (): ApiDocument => openApiDocument([...routes, openApi])
  return [
    openApi,
    {
      path: '/docs',
      summary: 'This reference as a page',
      content: { type: 'text/html' },
      cost: 10 * EXPENSIVE,
      async handle() {
        const examples = await findExamples(routes.filter(({ path }) => path !== STREAM_PATH))
        return { type: 'text/html; charset=utf-8', body: docsPage(describeApi(), examples) }
      },
    },
  ]
}

export type ApiDocument = ReturnType<typeof openApiDocument>

function openApiDocument(routes: readonly Route[]) {
  return {
    openapi: '3.1.0',
    info: {
      title: 'gossip-price',
      version: VERSION,
      summary: 'Prices signed by a network of nodes, each with its proof',
      description:
        'Prices are exact decimal text. Times are RFC 3339 in UTC. Ids, addresses and signatures are 0x and lower-case ' +
        'hexadecimal digits. What is signed is EIP-712 typed data: a proof can be checked without trust in this server.',
      license: { name: 'MIT', identifier: 'MIT' },
    },
    // Relative to this document: a reverse proxy may serve both below a path.
    servers: [{ url: '.' }],
    paths: Object.fromEntries(routes.map((route) => [route.path, { get: operation(route) }])),
    components: { schemas: SCHEMAS },
  }
}

function operation(route: Route): Operation {
  const { path, summary, description, query = [], required = [], content, hasEtag = false, problems = [] } = route
  const described = {
    ...('schema' in content
      ? { 'application/json': { schema: ref(content.schema) } }
      : { [content.type]: { schema: { type: 'string' } } }),
    ...(query.includes('format') && { 'text/csv': { schema: { type: 'string' } }, [XLSX_TYPE]: { schema: {} } }),
  }
  return {
    operationId: operationId(path),
    summary,
    ...(description !== undefined && { description }),
    parameters: [
      ...(path === STREAM_PATH ? [LAST_EVENT_ID] : []),
      ...pathParameters(path).map((name) => parameter(name, 'path')),
      ...query.map((name) => ({ ...parameter(name, 'query'), required: required.includes(name) })),
    ],
    responses: {
      200: { description: summary, ...(query.includes('cursor') && { headers: LINK }), content: described },
      ...(hasEtag ? { 304: { description: 'The client has it, according to If-None-Match' } } : {}),
      ...(path === '/readyz' ? { 503: { description: 'One reason per line', content: described } } : {}),
      ...problemResponses([...COMMON_PROBLEMS, ...problems]),
    },
    ...(path === STREAM_PATH && { 'x-events': EVENTS }),
  }
}

function parameter(name: ParameterName, place: 'path' | 'query'): Operation['parameters'][number] {
  const { description, schema } = PARAMETERS[name]
  return { name, in: place, required: place === 'path', description, schema }
}

function problemResponses(statuses: readonly number[]): Operation['responses'] {
  const content = { [PROBLEM_TYPE]: { schema: ref('Problem') } }
  return Object.fromEntries(
    statuses.map((status) => {
      const headers = PROBLEM_HEADERS[status]
      return [status, { description: STATUS_CODES[status] ?? 'Error', ...(headers && { headers }), content }]
    }),
  )
}

const LINK: Json = {
  Link: {
    description: 'The next page, relative to this one: <…>; rel="next". Absent on the last page',
    schema: { type: 'string' },
  },
}

const RETRY_AFTER: Json = {
  'Retry-After': {
    description: 'Seconds to wait before the next attempt',
    required: true,
    schema: { type: 'integer' },
  },
}

const PROBLEM_HEADERS: Readonly<Record<number, Json>> = {
  405: { Allow: { description: 'The supported methods', required: true, schema: { type: 'string' } } },
  429: RETRY_AFTER,
  503: RETRY_AFTER,
}

/** `/v1/statements/{id}/why` is `statementsIdWhy`. */
function operationId(path: string): string {
  const words = path.replace(/^\/v1/, '').match(/[a-z]+/g) ?? []
  return words.map((word, index) => (index === 0 ? word : word.charAt(0).toUpperCase() + word.slice(1))).join('')
}

const LAST_EVENT_ID: Operation['parameters'][number] = {
  name: 'Last-Event-ID',
  in: 'header',
  required: false,
  description: 'The id of the last event received; browsers send it themselves',
  schema: { type: 'string' },
}

const EVENTS = Object.fromEntries(Object.entries(EVENT_SCHEMAS).map(([event, name]) => [event, ref(name)]))
