import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { ROOT, listAnchors, listHeadings, readRepositoryFile, listPackagedFiles } from '../../helpers/documents.ts'
import { findManualReferences } from '../../helpers/manual-references.ts'

const CODE_FILES = [
  '{src,scripts,charts,simulation,bench,fuzz}/**/*.{css,html,js,json,md,mts,pml,tpl,ts,txt,yaml}',
  ...['docker', 'systemd', 'sql', 'migrations', 'examples', 'contracts'].flatMap(listPackagedFiles),
  'clients/python/gossip_price/*.py',
  '{Dockerfile,docker-compose.yaml,.env.example}',
]

it('every reference from the code to the manual names an existing page and heading', () => {
  const references = findManualReferences(CODE_FILES)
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
