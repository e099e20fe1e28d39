import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SLICE_MS, createTimeSlicer } from '../../../src/lib/time-slices.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'

it('lets tasks run until their shared time slice is over, and continues them in later turns of the event loop', async () => {
  const clock = new ManualClock()
  const yieldIfDue = createTimeSlicer(clock)
  let steps = 0
  async function runTask() {
    for (let count = 0; count < 10; count++) {
      await yieldIfDue()
      clock.compute(SLICE_MS / 4)
      steps += 1
    }
  }

  const tasks = [runTask(), runTask()]
  await clock.settle()
  // The second task may have been let through just before the first one used up the slice.
  assert.ok(steps === 4 || steps === 5, `${steps} steps`)
  await clock.advance(10 * SLICE_MS)
  await Promise.all(tasks)
  assert.deepEqual([steps, clock.pending], [20, 0])
})
