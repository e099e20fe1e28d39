import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { ROOT, documents, linksOf, textOf } from '../../helpers/documents.ts'

/** The anchors that GitHub generates for headings. */
function anchorsOf(text: string): Set<string> {
  const headings = text.replaceAll(/```[\s\S]*?```/g, '').matchAll(/^#+ (.*)$/gm)
  return new Set(
    [...headings].map(([, heading = '']) => {
      const plain = heading.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1').toLowerCase()
      return plain.replaceAll(/[^\p{L}\p{N} _-]/gu, '').replaceAll(' ', '-')
    }),
  )
}

describe('links in documents', () => {
  for (const document of documents()) {
    it(`point to existing files and headings: ${document}`, () => {
      for (const link of linksOf(textOf(document))) {
        const [path = '', anchor] = link.split('#')
        const target = path === '' ? document : join(dirname(document), decodeURIComponent(path))
        assert.ok(existsSync(join(ROOT, target)), `${document} links to ${link}`)
        if (anchor !== undefined && target.endsWith('.md')) {
          assert.ok(anchorsOf(textOf(target)).has(anchor), `${document} links to ${link}`)
        }
      }
    })
  }
})

describe('README.md', () => {
  it('links to every page', () => {
    const pages = documents().filter((name) => name !== 'README.md')
    for (const page of pages) assert.ok(textOf('README.md').includes(`](${page})`), page)
  })
})
