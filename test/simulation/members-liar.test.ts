import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { simulateAgreementLiar } from '../../simulation/liar/agreement-runs.ts'

describe('honest members and the liar', () => {
  it('agree on each change in time, and store only signed versions', async () => {
    for (const seed of [1, 2]) assert.equal(await simulateAgreementLiar('members', seed), undefined, `seed ${seed}`)
  })
})
