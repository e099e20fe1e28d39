import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { findLinks, readRepositoryFile } from '../../helpers/documents.ts'

const MAX_PAGES = 12
const INDEX = 'README.md'

function readPage(name: string): string {
  return readRepositoryFile(`docs/${name}`)
}

/** Lists the pages in the index's section "Guide", in reading order. */
function listChapters(): string[] {
  const sections = readPage(INDEX).split(/^## /m)
  const chapters = findLinks(sections.find((section) => section.startsWith('Guide\n')) ?? '')
  assert.notDeepEqual(chapters, [])
  return chapters
}

describe('the guide', () => {
  it('stays within its budget of pages, including the index', () => {
    const pages = [INDEX, ...listChapters()]
    assert.ok(pages.length <= MAX_PAGES, `the guide has ${pages.length} pages: move one to the reference`)
  })

  it('ends each page with links to the previous and the next page', () => {
    const chapters = listChapters()
    for (const [index, chapter] of chapters.entries()) {
      const lastLine = readPage(chapter).trim().split('\n').at(-1) ?? ''
      const neighbors = [chapters[index - 1], chapters[index + 1]].filter((page) => page !== undefined)
      assert.deepEqual(findLinks(lastLine), neighbors, chapter)
    }
  })
})
