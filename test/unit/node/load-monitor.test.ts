import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createBusyCheck } from '../../../src/node/load-monitor.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'

describe('createBusyCheck', () => {
  it('reports sustained load but not a short burst, and recovers within a second', () => {
    const clock = new ManualClock()
    let activeMs = 5_000
    const isBusy = createBusyCheck(clock, () => activeMs)
    const checkAfter = (elapsedMs: number, workMs: number) => {
      clock.compute(elapsedMs)
      activeMs += workMs
      return isBusy()
    }
    assert.equal(checkAfter(300, 300), false)
    assert.equal(checkAfter(700, 0), false)
    assert.equal(checkAfter(1_000, 900), true)
    assert.equal(checkAfter(500, 0), true)
    assert.equal(checkAfter(500, 0), false)
  })
})
