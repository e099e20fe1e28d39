import assert from 'node:assert/strict'
import { it } from 'node:test'
import { requireConfig } from '../../../src/config/config.ts'
import { getDurationWarnings } from '../../../src/config/duration-warnings.ts'

const listVariables = (env: Record<string, string>) =>
  getDurationWarnings(requireConfig(env)).flatMap((warning) => warning.match(/GP_\w+/g))

it('a duration causes a warning only if it is a multiple of 1,000 seconds', () => {
  assert.deepEqual(listVariables({ GP_FETCHPRICEINTERVAL: '600000' }), ['GP_FETCHPRICEINTERVAL', 'GP_NETWORK'])
  assert.deepEqual(listVariables({ GP_SYNCINTERVAL: '20000' }), ['GP_SYNCINTERVAL'])
  for (const seconds of ['600', '3600', '86400'])
    assert.deepEqual(listVariables({ GP_FETCHPRICEINTERVAL: seconds }), [])
})
