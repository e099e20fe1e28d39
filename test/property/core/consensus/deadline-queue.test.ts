import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from '../../../helpers/fast-check.ts'
import { DeadlineQueue } from '../../../../src/core/consensus/deadline-queue.ts'

const keys = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']
const key = fc.constantFrom(...keys)
const atMs = fc.nat({ max: 30 })
const step = fc.oneof(
  { weight: 4, arbitrary: fc.record({ kind: fc.constant('schedule' as const), key, atMs }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('cancel' as const), key }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('take' as const), atMs }) },
)

describe('the deadline queue', () => {
  it('returns keys in order of their earliest requested deadline, and omits canceled keys', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const queue = new DeadlineQueue<string>()
        const expected = new Map<string, number>()
        const getEarliestMs = () => (expected.size === 0 ? undefined : Math.min(...expected.values()))
        const takeDue = (nowMs: number): boolean => {
          const dueMs = getEarliestMs()
          const taken = queue.popDue(nowMs)
          if (dueMs === undefined || dueMs > nowMs) {
            assert.equal(taken, undefined)
            return false
          }
          assert.ok(taken !== undefined)
          assert.equal(expected.get(taken), dueMs)
          expected.delete(taken)
          return true
        }

        for (const one of steps) {
          if (one.kind === 'schedule') {
            queue.schedule(one.key, one.atMs)
            expected.set(one.key, Math.min(one.atMs, expected.get(one.key) ?? one.atMs))
          } else if (one.kind === 'cancel') {
            queue.cancel(one.key)
            expected.delete(one.key)
          } else {
            takeDue(one.atMs)
          }
          assert.equal(queue.getNextDeadlineMs(), getEarliestMs())
        }
        while (takeDue(Number.POSITIVE_INFINITY)) assert.equal(queue.getNextDeadlineMs(), getEarliestMs())
        assert.equal(queue.getNextDeadlineMs(), undefined)
      }),
      { numRuns: 500 },
    )
  })
})
