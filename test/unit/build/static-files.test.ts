import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { removeSourceMapLink } from '../../../scripts/build/static-files.ts'
import { insertSiteHeader } from '../../../src/api/pages/site-header.ts'

describe('the static files of the build', () => {
  it('get the site header, and fail the build if they have no placeholder for it', () => {
    assert.match(insertSiteHeader('<!-- site-header: price -->', 'index.html'), /^<header /)
    assert.throws(() => insertSiteHeader('<!-- header: price -->', 'index.html'), /index\.html .*site-header: PAGE/)
  })

  it('lose their source map link, and fail the build if it cannot be removed', () => {
    assert.equal(removeSourceMapLink('a{}/*# sourceMappingURL=a.css.map*/\n', 'a.css'), 'a{}')
    assert.throws(
      () => removeSourceMapLink('run()\n//# sourceMappingURL=a.js.map', 'a.js'),
      /a\.js: .*static-files\.ts/,
    )
  })
})
