import assert from 'node:assert/strict'
import { existsSync, globSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { ROOT, listAnchors, listHeadings, readRepositoryFile, listPackagedFiles } from '../../helpers/documents.ts'

const CODE_FILES = [
  '{src,scripts,charts,simulation,bench,fuzz}/**/*.{css,html,js,json,md,mts,pml,tpl,ts,txt,yaml}',
  ...['docker', 'systemd', 'sql', 'migrations', 'examples', 'contracts'].flatMap(listPackagedFiles),
  'clients/python/gossip_price/*.py',
  '{Dockerfile,docker-compose.yaml,.env.example}',
]

/** Matches `docs/page.md`, `docs/page.md#anchor` and `"Heading" in docs/page.md`. */
const REFERENCE = /(?:"([^"]+)" in )?(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g

/** Undoes line wrapping, in comments and in concatenated strings, and the escaping of quotes. */
function unwrap(code: string): string {
  return code
    .replaceAll(/['`] \+\n\s*['`]/g, '')
    .replaceAll(/\s*\n\s*(?:\*|\/{2,3}|#|--)?\s*/g, ' ')
    .replaceAll('\\"', '"')
}

it('every reference from the code to the manual names an existing page and heading', () => {
  const files = globSync(CODE_FILES, { cwd: ROOT }).filter((file) => statSync(join(ROOT, file)).isFile())
  const references = files.flatMap((file) =>
    Array.from(unwrap(readRepositoryFile(file)).matchAll(REFERENCE), ([text, heading, page = '', anchor]) => ({
      file,
      text,
      heading,
      page,
      anchor,
    })),
  )
  assert.ok(references.some(({ heading }) => heading !== undefined))

  const broken = references.filter(({ page, heading, anchor }) => {
    if (!existsSync(join(ROOT, page))) return true
    const isHeadingMissing = heading !== undefined && !listHeadings(readRepositoryFile(page)).includes(heading)
    const isAnchorMissing = anchor !== undefined && !listAnchors(readRepositoryFile(page)).has(anchor)
    return isHeadingMissing || isAnchorMissing
  })
  assert.deepEqual(
    broken.map(({ file, text }) => `${file}: ${text}`),
    [],
  )
})
