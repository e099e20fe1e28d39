import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { simulateAgreementLiar } from '../../simulation/liar/agreement-runs.ts'

describe('honest members and the liar', () => {
  for (const seed of [1, 2]) {
    it(`agree on each change in time, and store only signed versions (seed ${seed})`, async () => {
      assert.equal(await simulateAgreementLiar('members', seed), undefined)
    })
  }
})
