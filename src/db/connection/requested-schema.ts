import type { Client } from 'pg'
import type { ConnectionSettings } from '../../lib/connection-string.ts'
import type { Logger } from '../../lib/logger.ts'
import { warnOnce } from './warn-once.ts'

/** The parameters with which other drivers, such as Prisma and JDBC, select a schema. They are in lower case here. */
const SCHEMA_PARAMETERS: ReadonlySet<string> = new Set(['schema', 'search_path', 'searchpath', 'currentschema'])

/** Matches `-c search_path=VALUE` and `--search_path=VALUE` in libpq's `options`, where a backslash escapes a space. */
const SEARCH_PATH_OPTION = /search[_-]path=(?<value>(?:\\.|\S)*)/i

/** Returns a row if the role's or the database's settings select another schema. The source `client` is the connection string. */
const FIND_DEFAULT_SCHEMA = `
SELECT current_schema() AS schema
FROM pg_settings
WHERE name = 'search_path' AND source <> 'client' AND current_schema() <> 'public'`

/** Warns if the connection settings select a schema other than `public`, which is the only one that we use. */
export function warnAboutRequestedSchema(logger: Logger, settings: ConnectionSettings): void {
  for (const [parameter, value] of Object.entries(settings)) {
    const schema = findFirstSchema(getSearchPath(parameter, value))
    if (schema === undefined || schema === 'public') continue

    // After a typo, the name continues with another setting, whose value may be a secret.
    const shownSchema = schema.replace(/=.*/s, '=…')
    const origin = parameter === 'options' ? 'the parameter options (or PGOPTIONS)' : `the parameter ${parameter}`
    warnOnce(
      logger,
      `ignoring the schema ${shownSchema} in ${origin} of the database URL: gossip-price only supports the schema public. Remove ` +
        'that setting. To keep the tables apart from others, use a separate database',
    )
  }
}

/** Warns if this role normally creates its tables in a schema other than `public`. Call it before our tables are created. */
export async function warnAboutDefaultSchema(logger: Logger, client: Client): Promise<void> {
  const { rows } = await client.query<{ schema: string }>(FIND_DEFAULT_SCHEMA)
  const schema = rows[0]?.schema
  if (schema === undefined) return
  logger.warn(
    `ignoring the schema ${schema} in this role's search_path: gossip-price only supports the schema public, and creates its ` +
      'tables there. To keep them apart from others, use a separate database',
  )
}

/** Returns the comma-separated schemas that a connection parameter selects, or an empty string if it selects none. */
function getSearchPath(parameter: string, value: string): string {
  if (parameter === 'options') return SEARCH_PATH_OPTION.exec(value)?.groups?.['value'] ?? ''
  return SCHEMA_PARAMETERS.has(parameter.toLowerCase()) ? value : ''
}

/** Returns the schema in which a user would expect new tables. `$user` is skipped, because it is part of Postgres's default path. */
function findFirstSchema(searchPath: string): string | undefined {
  const schemas = searchPath.split(',').map((schema) => schema.replace(/["'\\]/g, '').trim())
  return schemas.find((schema) => schema !== '' && schema !== '$user')
}
