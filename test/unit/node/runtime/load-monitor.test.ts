import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createLoadMonitor } from '../../../../src/node/runtime/load-monitor.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingCounters } from '../../../helpers/recorders.ts'

function createMonitor() {
  const clock = new ManualClock()
  const recorded = new RecordingCounters()
  let activeMs = 5_000
  const { isBusy, counters } = createLoadMonitor({ clock, counters: recorded }, () => activeMs)
  const checkAfter = (elapsedMs: number, workMs: number) => {
    clock.compute(elapsedMs)
    activeMs += workMs
    return isBusy()
  }
  return { clock, counters, recorded, checkAfter }
}

describe('createLoadMonitor', () => {
  it('reports sustained load but not a short burst, and recovers within a second', () => {
    const { checkAfter } = createMonitor()
    assert.equal(checkAfter(300, 300), false)
    assert.equal(checkAfter(700, 0), false)
    assert.equal(checkAfter(1_000, 900), true)
    assert.equal(checkAfter(500, 0), true)
    assert.equal(checkAfter(500, 0), false)
  })

  it('notices an overload within a second, even after a long pause without any check', () => {
    const { clock, counters, recorded, checkAfter } = createMonitor()
    clock.compute(14_000)
    counters.add('gp_peer_searches_total')
    assert.equal(checkAfter(1_000, 900), true)
    assert.equal(recorded.count('gp_peer_searches_total'), 1)
  })
})
