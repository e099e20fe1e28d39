import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { listDocuments, readRepositoryFile } from '../../helpers/documents.ts'

const CONTRIBUTOR_PAGES = new Set([
  'CONTRIBUTING.md',
  'docs/contributing/architecture.md',
  'docs/contributing/common-changes.md',
  'docs/contributing/releases.md',
  'docs/contributing/simulator.md',
  'docs/contributing/source-folders.md',
  'docs/contributing/testing.md',
])
const USER_PAGES = listDocuments().filter((page) => !CONTRIBUTOR_PAGES.has(page))

/** Matches a path below `test/`, except for the test vectors, which the package publishes. */
const TEST_PATH = /\btest\/(?!vectors\/)[\w./-]+/g
const SINCE_RELEASE = /\bsince\s+(?:(?:release|version)\s+)?v?\d+\.\d+/gi
const RELEASE_NUMBER = /\breleases?\s+\d+\.\d+/gi
/** Matches a section named "Older releases", up to the next second-level heading or the end of the page. */
const OLDER_RELEASES_SECTION = /\n#+ Older releases\n[\s\S]*?(?=\n## |$)/

function readWithoutOlderReleases(page: string): string {
  return readRepositoryFile(page).replace(OLDER_RELEASES_SECTION, '')
}

function findInPages(pages: readonly string[], pattern: RegExp, readPage = readRepositoryFile): string[] {
  return pages.flatMap((page) => Array.from(readPage(page).matchAll(pattern), ([match]) => `${page}: ${match}`))
}

describe('user pages', () => {
  it('cite no test files', () => {
    assert.deepEqual(findInPages(USER_PAGES, TEST_PATH), [])
  })

  it('do not say since which release a behavior has existed', () => {
    assert.deepEqual(findInPages(USER_PAGES, SINCE_RELEASE), [])
  })

  it('name releases only on the page about older releases, or in a section called "Older releases"', () => {
    const pages = USER_PAGES.filter((page) => page !== 'older-releases.md')
    assert.deepEqual(findInPages(pages, RELEASE_NUMBER, readWithoutOlderReleases), [])
  })
})
