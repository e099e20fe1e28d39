import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { HeldDays, type RowStatus } from '../../../../src/agreements/days/held-days.ts'
import { TableUnavailableError } from '../../../../src/core/consensus/price-rows.ts'
import { type DayNumber, getDayOfRound, getFirstRoundOfDay } from '../../../../src/protocol/days/day-record.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import type { Round } from '../../../../src/protocol/statement.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { SETTINGS } from '../../../helpers/p2p/test-sync.ts'
import { alice, statement } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const settings = createFixedSettings(SETTINGS)
const DAY = 100 as DayNumber
const CHECK_INTERVAL_MS = 15_000

/** @param rows - the statuses of each day's rows. A test can change them later */
function createHeldDays(t: TestContext, rows: Record<number, readonly RowStatus[]>, signedDays: number[] = []) {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const table = { failure: undefined as Error | undefined, surveyCount: 0 }
  const getStatuses = (round: Round) => rows[getDayOfRound(round, settings)] ?? []
  const heldDays = new HeldDays({
    clock,
    logger,
    settings,
    getSignedDays: () => signedDays as DayNumber[],
    table: {
      async findLastRound(before) {
        const rounds = Object.keys(rows).map((day) => getFirstRoundOfDay(Number(day), settings))
        return rounds.findLast((round) => round < before)
      },
      async readChangeMarker({ from }) {
        if (table.failure !== undefined) throw table.failure
        return getStatuses(from).join()
      },
    },
    async survey({ from }) {
      table.surveyCount++
      const row = statement({ round: from })
      const statuses = getStatuses(from)
      const groups = statuses.map((status) => ({
        status,
        signers: [alice.address],
        first: row,
        last: row,
        rowCount: 1,
      }))
      return { groups, hasPrice: statuses.includes('valid') }
    },
  })
  t.after(() => heldDays.stop())
  return { heldDays, clock, logger, table, listHeld: () => heldDays.days.map(({ day }) => day) }
}

describe('HeldDays', () => {
  it('holds a day only for rows that may be genuine prices', async (t) => {
    const isHeld = (...statuses: RowStatus[]) =>
      createHeldDays(t, { 99: ['valid'], 100: statuses }).heldDays.isHeld(DAY)
    assert.equal(await isHeld(), false)
    assert.equal(await isHeld('valid'), false)
    assert.equal(await isHeld('valid', 'invalid'), false)
    assert.equal(await isHeld('valid', 'invalid', 'holds'), true)
  })

  it("holds a day for strangers' rows only if no earlier day has a price or a record", async (t) => {
    const isHeld = (earlier: Record<number, RowStatus[]>, signedDays?: number[]) =>
      createHeldDays(t, { ...earlier, 100: ['holds-if-first'] }, signedDays).heldDays.isHeld(DAY)
    assert.equal(await isHeld({}), true)
    assert.equal(await isHeld({ 90: ['invalid'], 95: ['invalid'] }), true)
    assert.equal(await isHeld({}, [101]), true)
    assert.equal(await isHeld({ 95: ['valid'] }), false)
    assert.equal(await isHeld({ 90: ['valid'], 95: ['invalid'] }), false)
    assert.equal(await isHeld({}, [50, 101]), false)
  })

  it('does not hold a day for invalid rows, even if it is the first', async (t) => {
    assert.equal(await createHeldDays(t, { 100: ['invalid'] }).heldDays.isHeld(DAY), false)
  })

  it('finds the neighboring held days in order, and holds no other day', async (t) => {
    const rows = { 90: ['valid'], 95: ['holds'], 100: ['valid', 'holds'], 101: ['holds'], 102: ['valid'] } as const
    const { heldDays, listHeld } = createHeldDays(t, rows)
    await heldDays.watch(DAY)
    assert.deepEqual(listHeld(), [95, 100, 101])
    assert.deepEqual(
      heldDays.days[1]?.holding.map(({ status }) => status),
      ['holds'],
    )
    assert.equal(await heldDays.isHeld(102 as DayNumber), false)
    assert.deepEqual(listHeld(), [95, 100, 101])
  })

  it('releases a day once its rows are deleted, and verifies rows again only when they have changed', async (t) => {
    const rows: Record<number, RowStatus[]> = { 100: ['valid', 'holds'] }
    const { heldDays, clock, table, listHeld } = createHeldDays(t, rows)
    await heldDays.watch(DAY)
    const { surveyCount } = table
    await clock.advance(CHECK_INTERVAL_MS)
    assert.deepEqual([listHeld(), table.surveyCount], [[100], surveyCount])
    rows[100] = ['valid']
    await clock.advance(CHECK_INTERVAL_MS)
    assert.deepEqual(listHeld(), [])
  })

  it('keeps holding a neighboring day after the day that led to it is released', async (t) => {
    const rows: Record<number, RowStatus[]> = { 100: ['holds'], 101: ['holds'] }
    const { heldDays, clock, listHeld } = createHeldDays(t, rows)
    await heldDays.watch(DAY)
    rows[100] = ['valid']
    await clock.advance(CHECK_INTERVAL_MS)
    assert.deepEqual(listHeld(), [101])
  })

  it('holds a watched day again when the earlier prices disappear', async (t) => {
    const rows: Record<number, RowStatus[]> = { 99: ['valid'], 100: ['holds-if-first'] }
    const { heldDays, clock, listHeld } = createHeldDays(t, rows)
    await heldDays.watch(DAY)
    assert.deepEqual(listHeld(), [])
    delete rows[99]
    await clock.advance(CHECK_INTERVAL_MS)
    assert.deepEqual(listHeld(), [100])
  })

  it('releases a day that other nodes have signed, even next to a held one', async (t) => {
    const signedDays: number[] = []
    const { heldDays, clock, listHeld } = createHeldDays(t, { 100: ['holds'], 101: ['holds'] }, signedDays)
    await heldDays.watch(DAY)
    signedDays.push(101)
    await clock.advance(CHECK_INTERVAL_MS)
    assert.deepEqual(listHeld(), [100])
  })

  it('never releases a day because the table cannot be read', async (t) => {
    const rows: Record<number, RowStatus[]> = { 100: ['holds'] }
    const { heldDays, clock, logger, table, listHeld } = createHeldDays(t, rows)
    await heldDays.watch(DAY)
    table.failure = new TableUnavailableError('unreachable', 'the database is down')
    await assert.rejects(heldDays.isHeld(50 as DayNumber), TableUnavailableError)
    await clock.advance(CHECK_INTERVAL_MS)
    assert.deepEqual([listHeld(), logger.at('warn').length], [[100], 0])

    table.failure = new Error('unexpected')
    await clock.advance(CHECK_INTERVAL_MS)
    assert.deepEqual([listHeld(), logger.at('warn').length], [[100], 1])

    table.failure = undefined
    delete rows[100]
    await clock.advance(CHECK_INTERVAL_MS)
    assert.deepEqual(listHeld(), [])
  })
})
