import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SLICE_MS, createFixedTimeSlice, createTimeSlice } from '../../../src/lib/time-slices.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'

describe('a time slice', () => {
  it('yields to other tasks after every 8 ms of work', async () => {
    const clock = new ManualClock()
    let turns = 0
    const nextTurn = (): Promise<void> => {
      turns += 1
      // The time that other tasks take does not count towards the 8 ms.
      clock.compute(5)
      return Promise.resolve()
    }
    const yieldToEventLoop = createTimeSlice(clock, nextTurn)
    const countTurnsAfter = async (ms: number): Promise<number> => {
      clock.compute(ms)
      await yieldToEventLoop()
      return turns
    }
    assert.equal(await countTurnsAfter(7.9), 0)
    assert.equal(await countTurnsAfter(0.1), 1)
    assert.equal(await countTurnsAfter(7.9), 1)
    assert.equal(await countTurnsAfter(0.2), 2)
  })

  it('runs for as long as the other tasks did, up to a second', async () => {
    for (const [othersMs, sliceMs] of [
      [300, 300],
      [5_000, 1_000],
    ] as const) {
      const clock = new ManualClock()
      let turns = 0
      const yieldToEventLoop = createTimeSlice(clock, async () => {
        turns += 1
        clock.compute(othersMs)
      })
      clock.compute(8)
      await yieldToEventLoop()
      clock.compute(sliceMs - 1)
      await yieldToEventLoop()
      assert.equal(turns, 1)
      clock.compute(1)
      await yieldToEventLoop()
      assert.equal(turns, 2)
    }
  })

  it('waits until the other tasks have run', async () => {
    const clock = new ManualClock()
    const others = Promise.withResolvers<void>()
    const yieldToEventLoop = createTimeSlice(clock, () => others.promise)
    clock.compute(8)
    let hasResumed = false
    const yielding = (async () => {
      await yieldToEventLoop()
      hasResumed = true
    })()
    await clock.settle()
    assert.equal(hasResumed, false)
    others.resolve()
    await yielding
    assert.equal(hasResumed, true)
  })

  it('lets concurrent tasks wait for the same slice', async (t) => {
    const clock = new ManualClock()
    const nextTurn = t.mock.fn(() => clock.settle())
    const yieldIfDue = createTimeSlice(clock, nextTurn)
    clock.compute(100)
    await Promise.all([yieldIfDue(), yieldIfDue(), yieldIfDue()])
    assert.equal(nextTurn.mock.callCount(), 1)
  })
})

describe('a fixed time slice', () => {
  it('lets tasks run until their shared time slice is over, and continues them in later turns of the event loop', async () => {
    const clock = new ManualClock()
    const yieldIfDue = createFixedTimeSlice(clock)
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

  it('starts a new slice for a task that has waited', async (t) => {
    const clock = new ManualClock()
    const yieldIfDue = createFixedTimeSlice(clock)
    const sleep = t.mock.method(clock, 'sleep')
    async function runTask() {
      for (let count = 0; count < 4; count++) {
        await yieldIfDue()
        assert.equal(sleep.mock.callCount(), count + 1)
        clock.compute(SLICE_MS)
      }
    }
    await Promise.all([runTask(), clock.advance(10 * SLICE_MS)])
  })
})
