import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { computePriceTicks, computeTimeTicks } from '../../../../../../src/api/web/dashboard/chart/axis-ticks.ts'
import {
  computeChartPoints,
  computeExtent,
  computeWindow,
  describeChart,
  findNearestPoint,
  mergeRounds,
  selectRoundsAround,
  zoomWindow,
} from '../../../../../../src/api/web/dashboard/chart/chart-data.ts'
import { EMPTY_STATE, findUnloadedBeforeMs } from '../../../../../../src/api/web/dashboard/state/page-state.ts'
import type { RoundJson } from '../../../../../../src/api/web/site/api-types.ts'
import type { RangeId } from '../../../../../../src/api/web/site/time-ranges.ts'
import { formatPriceTicks } from '../../../../../../src/api/web/site/ui/price-format.ts'

const INTERVAL_MS = 600_000
const HOUR = 3_600_000

describe('the chart data', () => {
  const all = { fromMs: 0, toMs: 1e12 }

  it('lists prices in chronological order, with a gap where rounds are missing', () => {
    const rounds = [createRound(14, '3'), createRound(11, '2'), createRound(10, '1')]
    assert.deepEqual(computeChartPoints(rounds), [
      { entry: rounds[2], timeMs: 6_000_000, halfWidthMs: 0 },
      { entry: rounds[1], timeMs: 6_600_000, halfWidthMs: 0 },
      { entry: { first: 12, last: 13 }, timeMs: 7_500_000, halfWidthMs: 900_000 },
      { entry: rounds[0], timeMs: 8_400_000, halfWidthMs: 0 },
    ])
  })

  it('ends with a gap when the newest rounds have no price', () => {
    // The gap extends from the last price to the end of round 12.
    const gap = { entry: { first: 11, last: 12 }, timeMs: 6_900_000, halfWidthMs: 900_000 }
    assert.deepEqual(computeChartPoints([createRound(10, '1')], 12)[1], gap)
    assert.equal(computeChartPoints([createRound(10, '1')], 10).length, 1)
  })

  it('finds the gap or the nearest price for any time', () => {
    const points = computeChartPoints([createRound(14, '3'), createRound(11, '2'), createRound(10, '1')])
    const found = [0, 6_200, 6_400, 6_601, 8_399, 8_400, 9_999].map((time) => findNearestPoint(points, time * 1_000))
    assert.deepEqual(
      found,
      [0, 0, 1, 2, 2, 3, 3].map((at) => points[at]),
    )
    assert.equal(findNearestPoint(computeChartPoints([]), 1), undefined)
  })

  it('includes the nearest price on each side of a window', () => {
    const rounds = [20, 15, 14, 13, 5, 4].map((round) => createRound(round, '1'))
    const getShownRounds = (from: number, to: number): readonly number[] => {
      const window = { fromMs: from * INTERVAL_MS, toMs: to * INTERVAL_MS }
      return selectRoundsAround(rounds, window).map(({ round }) => round)
    }
    assert.deepEqual(getShownRounds(13, 15), [15, 14, 13, 5])
    assert.deepEqual(getShownRounds(7, 9), [13, 5])
    assert.deepEqual(getShownRounds(0, 5), [5, 4])
    assert.deepEqual(getShownRounds(0, 4), [])
  })

  it('places each price at its observation time, clamped to its round', () => {
    for (const [observed, shown] of [
      [6_494, 6_494],
      [1, 6_000],
      [99_999, 6_600],
    ] as const) {
      const round = { ...createRound(10, '1'), time: new Date(observed * 1_000).toISOString() }
      assert.equal(computeChartPoints([round])[0]?.timeMs, shown * 1_000)
    }
  })

  it('contains the latest version of each round once, newest first', () => {
    const merged = mergeRounds(
      [createRound(11, '2'), createRound(10, '5')],
      [createRound(10, '1'), createRound(9, '1')],
    )
    assert.deepEqual(
      merged.map(({ round, price }) => [round, price]),
      [
        [11, '2'],
        [10, '5'],
        [9, '1'],
      ],
    )
  })

  it('has a text summary with the first, last, lowest and highest price', () => {
    const rounds = [createRound(12, '3'), createRound(11, '900'), createRound(10, '200')]
    assert.deepEqual(describeChart(computeExtent(rounds, all)).match(/\d+/g), ['3', '200', '3', '3', '900'])
    assert.match(describeChart(computeExtent(rounds, { fromMs: 0, toMs: 1 })), /^No prices/)
  })
})

describe("the chart's time range", () => {
  const rounds = [createRound(1_000, '1'), createRound(900, '1')]
  const nowMs = 1_000 * INTERVAL_MS + 5_000

  const getShownWindow = (
    range: RangeId,
    { from = rounds, at = nowMs } = {},
  ): { fromMs: number; toMs: number; widthMs: number } => {
    const { fromMs, toMs } = computeWindow(range, from, at, INTERVAL_MS)
    return { fromMs, toMs, widthMs: toMs - fromMs }
  }

  it('ends now and has the selected length, with a small margin on both sides', () => {
    const { fromMs, toMs, widthMs } = getShownWindow('6h')
    assert.ok(fromMs < nowMs - 6 * HOUR && toMs > nowMs)
    assert.ok(widthMs > 6 * HOUR && widthMs < 6.5 * HOUR)
  })

  it('is limited by the oldest round', () => {
    for (const range of ['7d', 'all'] as const) {
      const { fromMs, widthMs } = getShownWindow(range)
      assert.ok(fromMs < 900 * INTERVAL_MS)
      assert.ok(widthMs < 105 * INTERVAL_MS)
    }
  })

  it('spans at least a few rounds, even when there are fewer prices', () => {
    for (const few of [[], rounds.slice(0, 1)])
      for (const range of ['1h', '24h', 'all'] as const) {
        const { fromMs, toMs, widthMs } = getShownWindow(range, { from: few })
        assert.ok(fromMs < nowMs && toMs > nowMs)
        assert.ok(widthMs >= 3 * INTERVAL_MS && widthMs < 4 * INTERVAL_MS, `${widthMs}`)
      }
  })

  it('includes the newest round even when the local clock is behind', () => {
    const { fromMs, toMs } = getShownWindow('1h', { at: 0 })
    assert.ok(fromMs < 1_000 * INTERVAL_MS && toMs > 1_000 * INTERVAL_MS)
  })

  it('needs older rounds until both the range and the last 24 hours are covered, up to a limit', () => {
    const state = { ...EMPTY_STATE, range: 'all' as const, rounds, hasOldestRound: false, nowMs }
    const oldestMs = Date.parse(rounds.at(-1)?.startTime ?? '')
    assert.deepEqual(
      [findUnloadedBeforeMs({ ...state, range: '1h' }), findUnloadedBeforeMs(state)],
      [oldestMs, oldestMs],
    )
    assert.equal(findUnloadedBeforeMs({ ...state, hasOldestRound: true }), undefined, 'there are no others')
    assert.equal(
      findUnloadedBeforeMs({ ...state, range: '24h', rounds: [...rounds, createRound(800, '1')] }),
      undefined,
    )
    assert.equal(
      findUnloadedBeforeMs({ ...state, rounds: Array.from({ length: 10_000 }, () => rounds[0] as RoundJson) }),
      undefined,
    )
  })

  it('zooms around its center and stays within the available range', () => {
    const outer = { fromMs: 0, toMs: 100 }
    assert.deepEqual(zoomWindow(outer, 0.5, outer), { fromMs: 25, toMs: 75 })
    assert.deepEqual(zoomWindow({ fromMs: 80, toMs: 100 }, 2, outer), { fromMs: 60, toMs: 100 })
    assert.deepEqual(zoomWindow(outer, 2, outer), outer)
  })
})

const formatLabels = (step: number): string[] => formatPriceTicks([3_037 + step, 3_037 + 2 * step], step)

describe("the chart's axes", () => {
  it('have ticks at round prices, and no more than fit', () => {
    assert.deepEqual(computePriceTicks(2_989, 3_057, 4), { values: [3_000, 3_020, 3_040], step: 20 })
    assert.deepEqual(computePriceTicks(1, 1.9, 5).values.length, 5)
  })

  it('have ticks at round local times', () => {
    const fromMs = new Date(2026, 10, 21, 9, 12).getTime()
    const { values, step } = computeTimeTicks({ fromMs, toMs: fromMs + 10 * HOUR }, 5)
    assert.equal(step, 2 * HOUR)
    assert.deepEqual(
      values.map((ms) => new Date(ms).getHours()),
      [10, 12, 14, 16, 18],
    )
  })
})

describe("the chart's price labels", () => {
  it('have only as many decimals as their steps need', () => {
    assert.deepEqual(formatLabels(0.25), ['3,037.25', '3,037.50'])
    assert.deepEqual(formatLabels(2.5), ['3,039.5', '3,042.0'])
    assert.deepEqual(formatLabels(0.5), ['3,037.5', '3,038.0'])
    assert.deepEqual(formatLabels(0.1), ['3,037.1', '3,037.2'])
    assert.deepEqual(formatLabels(1), ['3,038', '3,039'])
    assert.deepEqual(formatLabels(20), ['3,057', '3,077'])
  })

  it('are distinct even when their steps are very small', () => {
    assert.deepEqual(formatPriceTicks([0.000_000_25, 0.000_000_5], 0.000_000_25), ['0.00000025', '0.00000050'])
    assert.deepEqual(formatPriceTicks([0.3], 0.1 + 0.2), ['0.3'])
    assert.deepEqual(formatPriceTicks([1e-18, 2e-18], 1e-18), ['0.000000000000000001', '0.000000000000000002'])
  })
})

function createRound(round: number, price: string): RoundJson {
  const startTime = new Date(round * INTERVAL_MS).toISOString()
  const endTime = new Date((round + 1) * INTERVAL_MS).toISOString()
  const statement = {
    price,
    id: '0x',
    time: startTime,
    final: true,
    median: price,
    prices: [price],
    proposers: [],
    signers: [],
  }
  return { pair: 'ETH-USD', round, startTime, endTime, ...statement }
}
