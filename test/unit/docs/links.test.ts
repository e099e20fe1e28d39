import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { describe, it } from 'node:test'
import { ROOT, listDocuments, findLinks, listAnchors, readRepositoryFile } from '../../helpers/documents.ts'

const INDEX = 'docs/README.md'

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
  it('links to the index of the manual, and to the other documents in the root', () => {
    const links = findLinks(readRepositoryFile('README.md'))
    const rootDocuments = listDocuments().filter((name) => name !== 'README.md' && !name.startsWith('docs/'))
    for (const page of [INDEX, ...rootDocuments]) assert.ok(links.includes(page), page)
  })
})

describe(INDEX, () => {
  it('lists every page of the manual', () => {
    const listed = new Set(findLinks(readRepositoryFile(INDEX)).map((link) => `docs/${link}`))
    const pages = listDocuments().filter((name) => name.startsWith('docs/') && name !== INDEX)
    assert.notDeepEqual(pages, [])
    assert.deepEqual(
      pages.filter((page) => !listed.has(page)),
      [],
    )
  })

  it('is the first link on every page of the manual', () => {
    const pages = listDocuments().filter((name) => name.startsWith('docs/') && name !== INDEX)
    assert.deepEqual(
      pages.filter((page) => findLinks(readRepositoryFile(page))[0] !== relative(dirname(page), INDEX)),
      [],
    )
  })
})
