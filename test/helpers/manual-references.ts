import { globSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT, readRepositoryFile } from './documents.ts'

/** Matches `docs/page.md`, `docs/page.md#anchor` and `"Heading" in docs/page.md`. */
const REFERENCE = /(?:"([^"]+)" in )?(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g

/** Undoes line wrapping, in comments and in concatenated strings, and the escaping of quotes. */
function unwrap(code: string): string {
  return code
    .replaceAll(/['`] \+\n\s*['`]/g, '')
    .replaceAll(/\s*\n\s*(?:\*|\/{2,3}|#|--)?\s*/g, ' ')
    .replaceAll('\\"', '"')
}

/** Finds the references to the manual in the files that match the patterns. */
export function findManualReferences(patterns: string[], select = (code: string) => code) {
  const files = globSync(patterns, { cwd: ROOT }).filter((file) => statSync(join(ROOT, file)).isFile())
  return files.flatMap((file) =>
    Array.from(unwrap(select(readRepositoryFile(file))).matchAll(REFERENCE), ([text, heading, page = '', anchor]) => ({
      file,
      text,
      heading,
      page,
      anchor,
    })),
  )
}
