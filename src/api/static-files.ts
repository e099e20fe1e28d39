import { createHash } from 'node:crypto'
import { gunzipSync, gzipSync } from 'node:zlib'
import type { ApiRequest, ApiResponse, Route } from './openapi.ts'

/** A file in memory. */
export interface StaticFile {
  /** Media type, with its charset. */
  readonly type: string
  /** Compressed if the headers say so. */
  readonly body: Buffer
  /** With a strong ETag. */
  readonly headers: Readonly<Record<string, string>>
}

/** By URL path, from `/`. Large files that few need are read whenever they are requested. */
export type StaticFiles = Iterable<readonly [path: string, StaticFile | (() => Promise<StaticFile>)]>

/** Of a file whose content is compressed. */
export const GZIP_HEADERS = { 'content-encoding': 'gzip', vary: 'accept-encoding' }

/** Others are compressed already, as fonts and archives are. */
const TEXT = /^text\/|json|svg/

/** Compresses text, unless the headers say that it is. */
export function staticFile(type: string, content: Buffer | string, given: StaticFile['headers'] = {}): StaticFile {
  const isPlain = TEXT.test(type) && given['content-encoding'] === undefined
  const body = isPlain ? gzipSync(content) : Buffer.from(content)
  const headers = isPlain ? { ...given, ...GZIP_HEADERS } : given
  // A new version of the node has other files at the same URLs.
  return { type, body, headers: { ...headers, etag: etagOf(body), 'cache-control': 'no-cache' } }
}

function etagOf(content: Buffer | string): string {
  return `"${createHash('sha256').update(content).digest('base64url').slice(0, 27)}"`
}

export function staticRoutes(files: StaticFiles): readonly Route[] {
  return Array.from(files, ([path, file]) => ({
    path,
    summary: 'A file of the dashboard',
    content: { type: 'text/html' },
    handle: async (request: ApiRequest) => fileResponse(typeof file === 'function' ? await file() : file, request),
  }))
}

/**
 * A response that browsers, proxies and CDNs may keep; or 304 when the client has it.
 *
 * @param seconds - for how long; Infinity if it never changes
 */
export function cached(
  body: string | Buffer,
  { ifNoneMatch }: Pick<ApiRequest, 'ifNoneMatch'>,
  seconds: number,
  type = 'application/json; charset=utf-8',
): ApiResponse {
  const kept = seconds === Infinity ? `${YEAR_SECONDS}, immutable` : Math.floor(seconds)
  const headers = { etag: etagOf(body), 'cache-control': `public, max-age=${kept}` }
  return isKnown(headers.etag, ifNoneMatch) ? { status: 304, type, body: '', headers } : { type, body, headers }
}

const YEAR_SECONDS = 31_536_000

function isKnown(etag: string | undefined, ifNoneMatch: string | undefined): boolean {
  const known = ifNoneMatch?.split(',').map((tag) => tag.trim().replace(/^W\//, '')) ?? []
  return known.includes(etag ?? '') || known.includes('*')
}

/** The file, or 304 when the client has it; not compressed for the few clients that cannot read this. */
export function fileResponse({ type, headers, body }: StaticFile, request: ApiRequest): ApiResponse {
  if (isKnown(headers['etag'], request.ifNoneMatch)) return { status: 304, type, body: '', headers }
  if (headers['content-encoding'] === undefined || request.acceptsGzip) return { type, body, headers }
  const { 'content-encoding': _encoding, ...others } = headers
  return { type, body: gunzipSync(body), headers: others }
}
