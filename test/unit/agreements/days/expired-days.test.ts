import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  describeExpiredDays,
  findExpiredDays,
  getSigningDeadlineMs,
} from '../../../../src/agreements/days/expired-days.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import { type DayNumber, getFirstRoundOfDay } from '../../../../src/protocol/days/day-record.ts'
import { type NetworkSettings, createFixedSettings } from '../../../../src/protocol/network.ts'
import { SETTINGS } from '../../../helpers/p2p/test-sync.ts'

interface Situation {
  readonly daysWithRows: readonly number[]
  readonly signedDays?: readonly number[]
  /** The time is this much later than the deadline of day 100. */
  readonly laterMs?: number
  readonly changes?: Partial<NetworkSettings>
}

function findExpired({ daysWithRows, signedDays = [], laterMs = 0, changes }: Situation) {
  const settings = createFixedSettings({ ...SETTINGS, ...changes })
  const rounds = daysWithRows.map((day) => getFirstRoundOfDay(day, settings))
  return findExpiredDays({
    settings,
    table: {
      findLastRound: async (before) => rounds.findLast((round) => round < before),
      readChangeMarker: () => assert.fail('it needs no marker'),
    },
    nowMs: getSigningDeadlineMs(100 as DayNumber, settings) + laterMs,
    skippedDays: new Set(signedDays as DayNumber[]),
  })
}

describe('expired days', () => {
  it('begin exactly a week after a day has ended', async () => {
    assert.equal(getSigningDeadlineMs(100 as DayNumber, SETTINGS), 108 * DAY_MS)
    assert.deepEqual(await findExpired({ daysWithRows: [99, 100, 101], laterMs: -1 }), [99])
    assert.deepEqual(await findExpired({ daysWithRows: [99, 100, 101] }), [99, 100])
  })

  it('leave out signed days and the days before the first price, but not a day without prices', async () => {
    assert.deepEqual(await findExpired({ daysWithRows: [97, 100], signedDays: [98] }), [97, 99, 100])
    assert.deepEqual(await findExpired({ daysWithRows: [] }), [])
  })

  it('are reported for 30 days', async () => {
    const days = await findExpired({ daysWithRows: [1] })
    assert.deepEqual([days[0], days.length], [71, 30])
  })

  it('leave out the pauses of a simulated network', async () => {
    assert.deepEqual(await findExpired({ daysWithRows: [97, 100], changes: { network: 'test-simulated' } }), [97, 100])
  })

  it('leave out the days on which no round starts', async () => {
    assert.deepEqual(await findExpired({ daysWithRows: [96], changes: { intervalMs: 2 * DAY_MS } }), [96, 98, 100])
  })

  it('are described with their dates', () => {
    assert.equal(describeExpiredDays([], 'test-network'), undefined)
    assert.match(describeExpiredDays([1, 3] as DayNumber[], 'test-network') ?? '', /1970-01-02 to 1970-01-04/)
  })
})
