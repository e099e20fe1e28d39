import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createReadinessLog } from '../../../../../src/node/monitoring/health/readiness-log.ts'
import type { ReadinessProblem } from '../../../../../src/node/monitoring/health/readiness.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'

/** Runs one check every 25 seconds, and returns the level that each of them logged at. */
function runChecks(...checks: readonly (readonly ReadinessProblem['code'][])[]): readonly string[] {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const logReadiness = createReadinessLog({ clock, logger })
  return checks.map((codes, index) => {
    logReadiness(codes.map((code) => ({ code, reason: `reason ${index}` })))
    clock.compute(25_000)
    const line = logger.lines.pop()
    if (line !== undefined && codes.length > 0) assert.ok(line.message.includes(`reason ${index}`))
    return line?.level ?? ''
  })
}

describe('the log of readiness', () => {
  it('has one warning for each new problem, and one line for the recovery', () => {
    const levels = runChecks([], ['table'], ['table'], ['table', 'disk'], ['disk'], [], [], ['table'])
    assert.deepEqual(levels, ['info', 'warn', '', 'warn', '', 'info', '', 'warn'])
  })

  it('has no warning while this node starts or another restarts', () => {
    assert.deepEqual(runChecks(['starting'], ['peers'], [], ['signers'], []), ['', '', 'info', 'info', 'info'])
  })

  it('has a warning if signers stay away', () => {
    assert.deepEqual(runChecks(['peers'], ['peers'], ['peers'], ['signers'], ['signers']), ['', '', '', 'warn', ''])
  })
})
