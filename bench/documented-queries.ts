import { readRepositoryFile } from '../test/helpers/documents.ts'

/** The network name that the documented queries use. */
export const NETWORK = 'gossip-price'

/** Reads the queries in sql/queries.sql. Each is named after the first words of the comment above it. */
export function readDocumentedQueries(): readonly { readonly name: string; readonly sql: string }[] {
  const matches = readRepositoryFile('sql/queries.sql').matchAll(
    /^-- (?<name>[^,:\n]*).*\n(?:--.*\n)*(?<sql>[^-;\n][^;]*);/gm,
  )
  return Array.from(matches, ({ groups }) => ({ name: groups?.['name'] ?? '', sql: groups?.['sql'] ?? '' }))
}
