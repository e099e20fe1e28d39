import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BEAT_INTERVAL_MS, getBeatDelayMs } from '../../../src/lib/beat.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'

const getDelayAt = (wallMs: number, minDelayMs?: number) => getBeatDelayMs(new ManualClock({ wallMs }), minDelayMs)

describe('getBeatDelayMs', () => {
  it('leads to the same beat from any time before it', () => {
    assert.deepEqual([getDelayAt(0), getDelayAt(2_500), getDelayAt(6_000)], [7_000, 4_500, 1_000])
  })

  it('skips a beat that is too close, so that an early timer does not run twice', () => {
    assert.equal(getDelayAt(6_999), BEAT_INTERVAL_MS + 1)
    assert.equal(getDelayAt(7_000), BEAT_INTERVAL_MS)
    assert.equal(getDelayAt(0, 7_500), BEAT_INTERVAL_MS + 7_000)
  })
})
