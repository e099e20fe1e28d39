import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getPossibleAncestorDays, hasNeedlessHistoryDays } from '../../../../src/agreements/days/history-days.ts'
import type { DayNumber, UnsignedDay } from '../../../../src/protocol/days/day-record.ts'
import { signDayChain } from '../../../helpers/protocol/signed-days.ts'

/** The list doesn't have to match the record's hash. */
function createDay(day: number, historyDays: readonly number[]): UnsignedDay {
  return { ...(signDayChain([day])[0] ?? assert.fail()), historyDays: historyDays as DayNumber[] }
}

describe('historyDays', () => {
  const newest = createDay(36, [1, 3, 12, 13, 20, 21])

  it('yields the distinct days that are old enough, in ascending order', () => {
    assert.deepEqual(getPossibleAncestorDays(createDay(20, [12, 3, 13, 3, 1])), [1, 3, 12])
  })

  it('is needless after 16 days if it is exactly the beginning of the newest list', () => {
    assert.equal(hasNeedlessHistoryDays(createDay(20, [1, 3, 12]), newest), true)
    assert.equal(hasNeedlessHistoryDays(createDay(21, [1, 3, 12, 13]), newest), false)
    for (const list of [
      [1, 3],
      [1, 2, 12],
      [1, 3, 12, 13],
    ]) {
      assert.equal(hasNeedlessHistoryDays(createDay(20, list), newest), false, list.join())
    }
  })

  it('is needless if its record is void, unless it has already been dropped', () => {
    assert.equal(hasNeedlessHistoryDays(createDay(19, [2]), newest), true)
    assert.equal(hasNeedlessHistoryDays({ ...createDay(19, []), historyDays: undefined }, newest), false)
  })
})
