import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { ROOT, listDocuments, findLinks, listAnchors, readRepositoryFile } from '../../helpers/documents.ts'

describe('links in documents', () => {
  for (const document of listDocuments()) {
    it(`point to existing files and headings: ${document}`, () => {
      for (const link of findLinks(readRepositoryFile(document))) {
        const [path = '', anchor] = link.split('#')
        const target = path === '' ? document : join(dirname(document), decodeURIComponent(path))
        assert.ok(existsSync(join(ROOT, target)), `${document} links to ${link}`)
        if (anchor !== undefined && target.endsWith('.md')) {
          assert.ok(listAnchors(readRepositoryFile(target)).has(anchor), `${document} links to ${link}`)
        }
      }
    })
  }
})

describe('README.md', () => {
  it('links to every page', () => {
    const pages = listDocuments().filter((name) => name !== 'README.md')
    for (const page of pages) assert.ok(readRepositoryFile('README.md').includes(`](${page})`), page)
  })
})
