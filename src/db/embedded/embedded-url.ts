// Tells the URL of an embedded Postgres from that of an external database.

import querystring from 'node:querystring'
import { parseConnectionString } from '../../lib/connection-string.ts'
import { getDataPath } from '../../lib/data-files.ts'
import { EMBEDDED_URL_PARAMETER } from '../connection/database-target.ts'
import { getServerPaths, readPassword } from './data-directory.ts'
import { readLastPort } from './postmaster.ts'

/** Marks the URL of an embedded Postgres, so that neither a cluster's nodes nor error messages mistake it for an external one. */
export function markAsEmbedded(url: string): string {
  const marked = new URL(url)
  marked.searchParams.set(EMBEDDED_URL_PARAMETER, 'true')
  return marked.href
}

export function isMarkedAsEmbedded(url: string): boolean {
  return EMBEDDED_URL_PARAMETER in parseConnectionString(url)
}

/**
 * Whether a URL from the node or cluster in `dataDir` leads to an embedded Postgres. The URL in `connection.json` can't be marked,
 * because libpq rejects unknown parameters, so it is recognized by the server's random password.
 */
export async function isEmbeddedUrl(url: string, dataDir: string): Promise<boolean> {
  if (isMarkedAsEmbedded(url)) return true
  const { host, password } = parseConnectionString(url)
  if (host !== '127.0.0.1' || password === undefined) return false

  // A directory without an embedded Postgres has no password file.
  const embeddedPassword = await readPassword(getServerPaths(getDataPath(dataDir, 'postgres'))).catch(() => undefined)
  if (embeddedPassword === undefined) return false
  // The file may be percent-encoded: see server-url.ts.
  return password === embeddedPassword || password === querystring.unescape(embeddedPassword)
}

/** Recognizes the embedded Postgres of `dataDir` even if the URL's password is out of date. */
export async function hasEmbeddedPort(url: string, dataDir: string): Promise<boolean> {
  const { host, port } = parseConnectionString(url)
  const { data } = getServerPaths(getDataPath(dataDir, 'postgres'))
  return host === '127.0.0.1' && Number(port) === (await readLastPort(data))
}
