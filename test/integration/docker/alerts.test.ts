import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { WITHOUT_PROMTOOL, promtool } from '../../helpers/promtool.ts'

describe('alert rules', () => {
  it('pass their promtool tests', { skip: WITHOUT_PROMTOOL }, () => {
    const tested = promtool(['test', 'rules', 'docker/alerts.test.yml'])
    assert.equal(tested.status, 0, `${tested.stdout}${tested.stderr}`)
  })
})
