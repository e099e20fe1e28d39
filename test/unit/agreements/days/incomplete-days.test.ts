import assert from 'node:assert/strict'
import { it } from 'node:test'
import { findIncompleteDays } from '../../../../src/agreements/days/incomplete-rounds.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { INTERVAL_MS, alice, round } from '../../../helpers/protocol/statements.ts'

it('signed days are incomplete only if they are missing a round within the period', async () => {
  const settings = createFixedSettings({ ...createSettings([alice]), intervalMs: INTERVAL_MS })
  const table = {
    // Day 12 is complete, and the others are missing their last round.
    findIncompleteRounds: async (day: number, { before }: { before: number }) =>
      day === 12 ? [] : [{ pair: 'ETH-USD', round: round(before - 1) }],
  }
  const context = { table, settings, signal: new AbortController().signal }
  const period = { fromMs: 11 * DAY_MS, untilMs: 15 * DAY_MS - INTERVAL_MS }
  assert.deepEqual(await findIncompleteDays(context, [14, 13, 12, 11, 10] as DayNumber[], period), [11, 13])
})
