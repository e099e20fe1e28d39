import querystring from 'node:querystring'
import { getErrorCode } from '../../lib/errors.ts'
import type { Logger } from '../../lib/logger.ts'
import { connectDatabase } from '../connection/connection.ts'
import { SUPERUSER, type ServerPaths, readPassword } from './data-directory.ts'

export const CONNECT_TIMEOUT_MS = 5_000

interface Context {
  readonly logger: Logger
  readonly paths: ServerPaths
}

/** Returns the superuser's connection string for a database of the running embedded Postgres. */
export async function getServerUrl(context: Context, port: number, database: string): Promise<string> {
  return formatUrl(await findPassword(context, port), port, database)
}

/** Releases up to 1.13 needed a percent-encoded password in the file. Only the server can tell which spelling is meant. */
async function findPassword({ logger, paths }: Context, port: number): Promise<string> {
  const literal = await readPassword(paths)
  const decoded = querystring.unescape(literal)
  if (decoded === literal) return literal

  try {
    const url = `${formatUrl(literal, port, 'postgres')}?sslmode=disable`
    await using _client = await connectDatabase({ logger }, url, { timeoutMs: CONNECT_TIMEOUT_MS })
    return literal
  } catch (error) {
    if (getErrorCode(error) !== 'wrong-password') throw error
    return decoded
  }
}

function formatUrl(password: string, port: number, database: string): string {
  return `postgres://${SUPERUSER}:${encodeURIComponent(password)}@127.0.0.1:${port}/${encodeURIComponent(database)}`
}
