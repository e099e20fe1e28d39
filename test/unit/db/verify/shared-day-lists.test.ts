import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SharedDayLists } from '../../../../src/db/verify/shared-day-lists.ts'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'

it('returns each list exactly as it was added, whether or not it continues the previous one', () => {
  const added = [[], [1], [1, 2], [1], [1, 2, 4], [1, 3], [1, 3, 3, 2], [], [1, 2, 4, 5]] as DayNumber[][]
  const lists = new SharedDayLists()
  for (const [day, list] of added.entries()) lists.add(day as DayNumber, list)
  assert.deepEqual(
    added.map((_, day) => lists.get(day as DayNumber)),
    added,
  )
  assert.deepEqual(lists.get(99 as DayNumber), [])
})
