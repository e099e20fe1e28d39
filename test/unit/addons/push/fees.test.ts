import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { computeReplacementFees } from '../../../../src/addons/push/fees.ts'

describe('computeReplacementFees', () => {
  const fees = { limit: 3_200n, tip: 80n }

  it('doubles the tip of a stuck transaction, and raises its limit only as much as endpoints require', () => {
    assert.deepEqual(computeReplacementFees(fees, fees, true), { limit: 3_600n + 1n, tip: 2n * 80n + 100n + 1n })
  })

  it('raises both fees by an eighth for a newer price', () => {
    assert.deepEqual(computeReplacementFees(fees, fees, false), { limit: 3_600n + 1n, tip: 90n + 1n })
  })
})
