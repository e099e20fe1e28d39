import assert from 'node:assert/strict'
import { it } from 'node:test'
import { listCurrentNames, readReleasedNames } from '../../helpers/package/public-names.ts'

it('every released name still exists', async () => {
  const releasedNames = readReleasedNames()
  assert.notEqual(releasedNames.length, 0)

  const currentNames = await listCurrentNames()
  const missingNames = releasedNames.filter((name) => !currentNames.has(name))
  const advice = 'Restore these names, which the compatibility promise in docs/upgrading.md covers:'
  assert.ok(missingNames.length === 0, [advice, ...missingNames].join('\n'))
})
