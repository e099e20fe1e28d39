import assert from 'node:assert/strict'
import { it } from 'node:test'
import { listDocuments, readRepositoryFile } from '../../helpers/documents.ts'

const MAX_WORDS = 2_500
/** The specification and the references, which readers search instead of reading. */
const LONG_PAGES = new Set(['docs/protocol.md', 'docs/configuration.md', 'docs/older-releases.md'])

it('every page of the manual has fewer than 2,500 words', () => {
  const pages = listDocuments().filter((page) => page.startsWith('docs/') && !LONG_PAGES.has(page))
  assert.notDeepEqual(pages, [])
  const tooLong = pages.filter((page) => readRepositoryFile(page).trim().split(/\s+/).length >= MAX_WORDS)
  assert.deepEqual(tooLong, [], 'shorten these pages')
})
