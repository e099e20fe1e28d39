import { createHash } from 'node:crypto'
import { gzipSync } from 'node:zlib'
import { type ApiResponse, type Endpoint, JSON_TYPE, type Routes } from '../route.ts'

/** A file in memory. */
export interface StaticFile extends ApiResponse {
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
export function createStaticFile(
  type: string,
  content: Buffer | string,
  given: StaticFile['headers'] = {},
): StaticFile {
  const isPlain = TEXT.test(type) && given['content-encoding'] === undefined
  const body = isPlain ? gzipSync(content) : Buffer.from(content)
  const headers = isPlain ? { ...given, ...GZIP_HEADERS } : given
  // A new version of the node has other files at the same URLs.
  return { type, body, headers: { ...headers, etag: computeEtag(body), 'cache-control': 'no-cache' } }
}

function computeEtag(content: Buffer | string): string {
  return `"${createHash('sha256').update(content).digest('base64url').slice(0, 27)}"`
}

export function createStaticRoutes(files: StaticFiles): Routes<Endpoint> {
  const routes = Array.from(files, ([path, file]) => [path, { handle: typeof file === 'function' ? file : () => file }])
  return Object.fromEntries(routes)
}

/**
 * A response that browsers, proxies and CDNs may keep.
 *
 * @param seconds - for how long; Infinity if it never changes
 */
export function createCacheableResponse(body: string | Buffer, seconds: number, type = JSON_TYPE): ApiResponse {
  const kept = seconds === Infinity ? `${YEAR_SECONDS}, immutable` : Math.floor(seconds)
  return { type, body, headers: { etag: computeEtag(body), 'cache-control': `public, max-age=${kept}` } }
}

const YEAR_SECONDS = 31_536_000
