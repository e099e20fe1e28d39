import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createTimeSlice } from '../../../src/lib/async.ts'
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
})
