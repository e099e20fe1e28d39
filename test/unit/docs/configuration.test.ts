import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { renderConfigurationPage } from '../../../scripts/configuration-page.ts'
import { VARIABLE_NAMES } from '../../../src/config/variables.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'

describe('docs/configuration.md', () => {
  const page = readRepositoryFile('docs/configuration.md')

  it('is up to date (run `npm run docs:configuration`)', () => {
    assert.equal(page, renderConfigurationPage())
  })

  it('lists every variable exactly once', () => {
    const listed = [...page.matchAll(/^\| `(GP_\w+)` \|/gm)].map(([, name = '']) => name)
    assert.deepEqual(listed.toSorted(), VARIABLE_NAMES.toSorted())
  })
})
