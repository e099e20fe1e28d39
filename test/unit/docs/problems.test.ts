import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { renderProblemsPage } from '../../../scripts/problems-page.ts'
import { PROBLEM_CODES } from '../../../src/lib/problem-definitions.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'

describe('docs/problems.md', () => {
  const page = readRepositoryFile('docs/problems.md')

  it('is up to date (run `npm run docs:problems`)', () => {
    assert.equal(page, renderProblemsPage())
  })

  it('lists every code exactly once', () => {
    assert.deepEqual(page.match(/(?<=^\| `)[\w-]+/gm)?.toSorted(), PROBLEM_CODES.toSorted())
  })
})
