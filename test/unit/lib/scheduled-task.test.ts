import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ScheduledTask } from '../../../src/lib/scheduled-task.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'

function create() {
  const clock = new ManualClock()
  const startMs = clock.now().monoMs
  const runs: number[] = []
  return { clock, runs, task: new ScheduledTask({ clock }, () => runs.push(clock.now().monoMs - startMs)) }
}

describe('a scheduled task', () => {
  it('runs once for several requests, at the earliest time', async () => {
    const { clock, runs, task } = create()
    for (const delayMs of [100, 50, 70]) task.runWithin(delayMs)
    await clock.advance(1_000)
    assert.deepEqual(runs, [50])
    task.runWithin(-5)
    await clock.advance(0)
    assert.deepEqual(runs, [50, 1_000])
  })

  it('does not run after it is cancelled, until the next request', async () => {
    const { clock, runs, task } = create()
    task.runWithin(10)
    task.cancel()
    assert.equal(clock.pending, 0)
    task.runWithin(20)
    await clock.advance(100)
    assert.deepEqual(runs, [20])
  })
})
