import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { countBefore } from '../../../src/lib/ranges.ts'

const count = (items: readonly number[], minimum: number) => countBefore(items, (item) => item >= minimum)

describe('countBefore', () => {
  it('counts the items before the first match, which may be none or all', () => {
    assert.deepEqual(
      [1, 2, 4, 5, 7].map((minimum) => count([2, 4, 4, 6], minimum)),
      [0, 0, 1, 3, 4],
    )
    assert.equal(count([], 1), 0)
  })

  it('looks at only a few items of a long list', (t) => {
    const predicate = t.mock.fn((item: number) => item >= 500)
    const items = Array.from({ length: 1_000 }, (_, index) => index)
    assert.equal(countBefore(items, predicate), 500)
    assert.ok(predicate.mock.callCount() <= 10)
  })
})
