import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { loadCurve } from '../../../../src/node/runtime/components.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'

describe('secp256k1 implementation', () => {
  it('is reported in one log line and in the metrics', () => {
    const logger = new RecordingLogger()
    const counters = new RecordingCounters()
    const { implementation } = loadCurve({ clock: new ManualClock(), logger, counters }).curve
    const [line = '', ...more] = logger.at('info')
    assert.ok(line.includes(implementation), line)
    assert.deepEqual(more, [])
    assert.equal(counters.count('gp_secp256k1_loaded_total', { implementation }), 1)
  })
})
