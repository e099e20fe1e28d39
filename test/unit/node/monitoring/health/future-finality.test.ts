import assert from 'node:assert/strict'
import { it } from 'node:test'
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../../src/lib/time.ts'
import { describeFutureFinality } from '../../../../../src/node/monitoring/health/future-finality.ts'
import type { DayNumber } from '../../../../../src/protocol/days/day-record.ts'
import { round } from '../../../../helpers/protocol/statements.ts'

const TIMING = { network: 'test-network', intervalMs: HOUR_MS }

function isReported(nowMs: number, firstOpenRound: number, signedDays: readonly number[] = []): boolean {
  const history = { nowMs, firstOpenRound: round(firstOpenRound), signedDays: signedDays as DayNumber[] }
  return describeFutureFinality(TIMING, history) !== undefined
}

it('a final round is a problem only if it clearly has not begun', () => {
  assert.deepEqual([isReported(HOUR_MS - MINUTE_MS, 2), isReported(HOUR_MS / 2, 2)], [false, true])
})

it('a signed day is a problem only if it clearly has not ended', () => {
  assert.deepEqual([isReported(DAY_MS - MINUTE_MS, 0, [0]), isReported(DAY_MS - HOUR_MS, 0, [0])], [false, true])
})
