import { STATUS_CODES } from 'node:http'
import { VERSION } from '../version.ts'
import { type JsonSchema, ref, string } from './schemas/json-schema.ts'
import { PARAMETERS, type ParameterName, getPathParameters } from './parameters.ts'
import { PROBLEM_TYPE } from './problem.ts'
import { type ApiResponse, JSON_TYPE, type Route, type Routes, STREAM_PATH, XLSX_TYPE } from './route.ts'
import { EVENT_SCHEMAS, SCHEMAS } from './schemas/api-schemas.ts'
import { createStaticFile } from './server/static-files.ts'

/** Error statuses of every route. */
const COMMON_PROBLEMS = [400, 405, 408, 414, 421, 429, 431, 500] as const

/**
 * The groups of routes, in the order in which the API reference shows them. A route belongs to the last group whose pattern
 * matches its path. Names are single words, because they are part of the reference's URLs.
 */
const TAGS = [
  { name: 'Prices', description: 'Current and past prices', paths: /^\/v1\/(?:prices|rounds)/ },
  {
    name: 'Proofs',
    description: 'One price with its proof: as JSON, as a receipt, or for a contract',
    paths: /^\/v1\/prices\/\{id\}/,
  },
  {
    name: 'Days',
    description: 'The signed record of each day, and its timestamp',
    paths: /^\/v1\/(?:days|stamps|rounds\/signed|prices\/signed-days)/,
  },
  { name: 'Events', description: 'Prices and signatures as they arrive', paths: /^\/v1\/stream/ },
  {
    name: 'Network',
    description: 'Members, connections, and explanations of what happened in a round',
    paths: /^\/v1\/(?:network|peers|statements)|\/why$/,
  },
  { name: 'Service', description: 'Health checks, metrics and this document', paths: /^\/(?!v1\/)/ },
]

/** Adds the route `/openapi.json`, which describes the given routes and itself. */
export function withOpenApiDocument(routes: Routes): Routes {
  let file: ApiResponse | undefined
  const allRoutes: Routes = {
    ...routes,
    '/openapi.json': {
      summary: 'This reference as an OpenAPI document',
      content: { type: 'application/json' },
      allowsOtherOrigins: true,
      hasEtag: true,
      handle: () => (file ??= createStaticFile(JSON_TYPE, JSON.stringify(createOpenApiDocument(allRoutes)))),
    },
  }
  return allRoutes
}

/** The OpenAPI 3.1 document. */
export function createOpenApiDocument(routes: Routes) {
  return {
    openapi: '3.1.0',
    info: {
      title: 'gossip-price',
      version: VERSION,
      summary: 'Prices signed by a network of nodes, with proofs that anyone can verify',
      description:
        'In each round, every signer proposes a price, called a statement. A statement is committed (written to the ' +
        'database) once a quorum of signers has signed it. Statements are EIP-712 typed data, so you can verify a proof ' +
        'without trusting this server.\n\n' +
        'The API is read-only. Prices are exact decimal strings, and times are RFC 3339 in UTC. Ids, addresses and ' +
        'signatures are lowercase hexadecimal with a 0x prefix. Errors are RFC 9457 problem documents, whose `detail` ' +
        'field explains what went wrong.',
      license: { name: 'MIT', identifier: 'MIT' },
    },
    // Relative to this document: a reverse proxy may serve both below a path.
    servers: [{ url: '.' }],
    tags: TAGS.map(({ name, description }) => ({ name, description })),
    paths: Object.fromEntries(
      Object.entries(routes).map(([path, route]) => [path, { get: describeOperation(path, route) }]),
    ),
    components: { schemas: Object.fromEntries(Object.entries(SCHEMAS).map(([name, { json }]) => [name, json])) },
  }
}

interface Response {
  readonly description: string
  readonly headers?: object | undefined
  readonly content?: Readonly<Record<string, { readonly schema: JsonSchema }>>
}

/** Describes one route. Fields that are undefined are dropped when the document is serialized. */
function describeOperation(path: string, route: Route) {
  const { summary, description, query = [], required = [], content, hasEtag = false, problems = [] } = route
  const described = {
    ...('schema' in content ? { 'application/json': { schema: ref(content.schema).json } } : { [content.type]: TEXT }),
    ...(query.includes('format') && { 'text/csv': TEXT, [XLSX_TYPE]: { schema: {} } }),
  }
  const responses: Readonly<Record<string, Response>> = {
    200: { description: summary, headers: query.includes('cursor') ? LINK : undefined, content: described },
    ...(hasEtag && { 304: { description: 'Not modified: the ETag matches If-None-Match' } }),
    ...(['/readyz', '/healthz'].includes(path) && {
      503: { description: 'The check failed. The body has one reason per line', content: described },
    }),
    ...Object.fromEntries([...COMMON_PROBLEMS, ...problems].map((status) => [status, describeProblemResponse(status)])),
  }
  const parameters = [
    ...(path === STREAM_PATH ? [LAST_EVENT_ID] : []),
    ...getPathParameters(path).map((name) => describeParameter(name, 'path', true)),
    ...query.map((name) => describeParameter(name, 'query', required.includes(name))),
  ]
  const events = path === STREAM_PATH ? EVENTS : undefined
  const tags = [TAGS.findLast(({ paths }) => paths.test(path))?.name ?? 'Other']
  return { operationId: getOperationId(path), tags, summary, description, parameters, responses, 'x-events': events }
}

function describeParameter(name: ParameterName, place: 'path' | 'query', required: boolean): typeof LAST_EVENT_ID {
  const { description, schema } = PARAMETERS[name]
  return { name, in: place, required, description, schema }
}

function describeProblemResponse(status: number): Response {
  const content = { [PROBLEM_TYPE]: { schema: ref('Problem').json } }
  return { description: STATUS_CODES[status] ?? 'Error', headers: PROBLEM_HEADERS[status], content }
}

const TEXT = { schema: string.json }

const LINK = {
  Link: {
    description: 'The relative URL of the next page, in the form <…>; rel="next". Absent on the last page',
    ...TEXT,
  },
}

const RETRY_AFTER = {
  'Retry-After': {
    description: 'The number of seconds to wait before retrying',
    required: true,
    schema: { type: 'integer' },
  },
}

const PROBLEM_HEADERS: Readonly<Record<number, object>> = {
  405: { Allow: { description: 'The supported methods', required: true, ...TEXT } },
  429: RETRY_AFTER,
  503: RETRY_AFTER,
}

/** `/v1/statements/{id}/why` is `statementsIdWhy`. */
function getOperationId(path: string): string {
  const words = path.replace(/^\/v1/, '').match(/[a-z]+/g) ?? []
  return words.map((word, index) => (index === 0 ? word : word.charAt(0).toUpperCase() + word.slice(1))).join('')
}

const LAST_EVENT_ID = {
  name: 'Last-Event-ID',
  in: 'header',
  required: false,
  description:
    'The id of the last event that you received. Browsers send this header automatically when they reconnect',
  ...TEXT,
}

const EVENTS = Object.fromEntries(Object.entries(EVENT_SCHEMAS).map(([event, name]) => [event, ref(name).json]))
