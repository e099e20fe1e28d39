import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Day, getDayState, getDayWindow } from '../../../../../../src/api/web/dashboard/price/day-calendar.ts'
import { describeFinality } from '../../../../../../src/api/web/dashboard/price/signed-days.ts'
import { EMPTY_STATE, type PageState } from '../../../../../../src/api/web/dashboard/state/page-state.ts'
import { getDayOfRound, getFirstRoundOfDay, getDayStartMs } from '../../../../../../src/protocol/days/day-record.ts'
import type { PriceRole } from '../../../../../../src/protocol/proofs/verify-price.ts'
import { SampleNetwork } from '../../../../../helpers/browser/sample-network.ts'
import { INTERVAL_MS } from '../../../../../helpers/protocol/statements.ts'

const world = new SampleNetwork({ rounds: 1 })
const row = world.toProvedPrice(world.table.rows[0] ?? assert.fail())
const network = world.describe()
const settings = { network: world.network, intervalMs: INTERVAL_MS }
const yesterday = getDayOfRound(world.newest, settings) - 1
const [startTime = '', endTime = ''] = [yesterday, yesterday + 1].map((day) =>
  new Date(getDayStartMs(day, settings)).toISOString(),
)
const state: PageState = {
  ...EMPTY_STATE,
  network,
  signedDays: [{ day: yesterday, id: row.id, startTime, endTime }],
}
const overdue: PageState = {
  ...state,
  overdueDay: {
    startTime: '2026-12-19T00:00:00.000Z',
    endTime: '2026-12-20T00:00:00.000Z',
    reason: 'the databases differ',
  },
}

/** `day` is the day that the price belongs to. */
function describeDay(day: number, role?: PriceRole, pageState = state): string {
  const result = { signers: [], role }
  return describeFinality(
    { kind: 'checked', row: { ...row, round: getFirstRoundOfDay(day, settings) }, result },
    pageState,
  )
}

describe('signed days on the dashboard', () => {
  it('show whether a price can still change', () => {
    assert.match(describeDay(yesterday, 'price'), /^(?!.*proposal).* nobody can /)
    assert.match(describeDay(yesterday, 'proposal'), / nobody can .* proposal/)
    assert.match(describeDay(yesterday + 1), / \d\d:00 UTC.* can still change/)
    assert.match(describeDay(yesterday - 1), /not signed/)
  })

  it("are not mentioned in networks that don't sign days", () => {
    assert.equal(describeDay(yesterday, undefined, { ...state, signedDays: [] }), '')
    assert.equal(describeDay(yesterday, 'price', { ...state, network: { ...network, signers: null } }), '')
  })

  it('come with an explanation when the last day is not signed', () => {
    const day = Date.parse('2026-12-19') / 86_400_000
    assert.match(describeDay(day, undefined, overdue), /overdue: the databases differ$/)
  })
})

describe('the day calendar', () => {
  it("has days that run from midnight to midnight in the browser's time zone", () => {
    const { fromMs, toMs } = getDayWindow('2026-02-28')
    assert.deepEqual([new Date(fromMs).getDate(), new Date(fromMs).getHours()], [28, 0])
    assert.deepEqual([new Date(toMs).getMonth(), new Date(toMs).getDate(), new Date(toMs).getHours()], [2, 1, 0])
  })

  it('shows whether a day is signed, can still be signed, or was skipped', () => {
    const [before, after] = ['2026-12-10', '2026-12-20'].map((day) => createDay(day)) as [Day, Day]
    const signedDays = [{ day: 1, id: '0x', startTime: '2026-12-14T00:00:00Z', endTime: '2026-12-15T00:00:00Z' }]
    const now = { ...state, signedDays }
    assert.equal(getDayState({ ...before, signed: true }, now), 'signed')
    assert.equal(getDayState({ ...before, signed: true, final: false }, now), 'waiting')
    assert.equal(getDayState(before, now), 'unsigned')
    assert.equal(getDayState(after, now), 'waiting')
    assert.equal(getDayState({ ...after, rounds: 0, missing: 144 }, now), 'without-prices')
    const { overdueDay } = overdue
    assert.equal(getDayState(createDay('2026-12-18'), { ...now, overdueDay }), 'unsigned')
    const open = { ...now, network: { ...network, signers: null } }
    assert.equal(getDayState(after, open), 'unsigned')
    assert.equal(getDayState({ ...after, final: false }, open), 'waiting')
  })
})

function createDay(day: string, change: Partial<Day> = {}): Day {
  const prices = { open: '1', high: '1', low: '1', close: '1', mean: '1', rounds: 144, missing: 0, closeId: null }
  return { day, pair: 'ETH-USD', ...prices, final: true, signed: false, ...change }
}
