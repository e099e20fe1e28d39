import { formatCount } from '../../../lib/text.ts'
import type { RoundJson } from '../state/api-types.ts'
import { DAY_MS, HOUR_MS } from '../ui/format.ts'
import { chooseDecimals, formatDisplayPrice } from '../ui/price-format.ts'

/** The selectable time ranges; null has no limit. */
export const TIME_RANGES = [
  { id: '1h', label: '1 h', name: '1 hour', spanMs: HOUR_MS },
  { id: '6h', label: '6 h', name: '6 hours', spanMs: 6 * HOUR_MS },
  { id: '24h', label: '24 h', name: '24 hours', spanMs: DAY_MS },
  { id: '7d', label: '7 d', name: '7 days', spanMs: 7 * DAY_MS },
  { id: 'all', label: 'All', name: 'all prices', spanMs: null },
] as const

export type RangeId = (typeof TIME_RANGES)[number]['id']

export function getTimeRange(id: string | null): (typeof TIME_RANGES)[number] {
  return TIME_RANGES.find((range) => range.id === id) ?? TIME_RANGES[2]
}

/** Of the API; and how many a chart loads at most. */
export const ROUNDS_PER_PAGE = 500
export const MAX_LOADED_ROUNDS = 10_000

/** When the price of a round was observed. A false row can have any time, and is shown within its round. */
export function getObservedMs({ time, startTime, endTime }: RoundJson): number {
  return Math.max(Date.parse(startTime), Math.min(Date.parse(time), Date.parse(endTime)))
}

export interface TimeWindow {
  readonly fromMs: number
  readonly toMs: number
}

/** The chart is at least that wide. */
const MIN_VISIBLE_ROUNDS = 3
/** Space before the first and after the newest round, as a share of the width. */
const MARGIN_FRACTION = 0.02

/**
 * The window of a range: from its start, or from the oldest round, to now, or to the newest round when a clock is behind.
 *
 * @param rounds - newest first
 */
export function computeWindow(
  range: RangeId,
  rounds: readonly RoundJson[],
  nowMs: number,
  intervalMs: number,
): TimeWindow {
  const [newest] = rounds
  const oldest = rounds.at(-1)
  const lastMs = newest === undefined ? nowMs : Math.max(nowMs, getObservedMs(newest))
  const firstMs = oldest === undefined ? lastMs : getObservedMs(oldest)
  const widthMs = Math.min(
    getTimeRange(range).spanMs ?? Infinity,
    Math.max(lastMs - firstMs, MIN_VISIBLE_ROUNDS * intervalMs),
  )
  return { fromMs: lastMs - widthMs * (1 + MARGIN_FRACTION), toMs: lastMs + widthMs * MARGIN_FRACTION }
}

/** Changes the width of a window around its middle, within `outer`. */
export function zoomWindow({ fromMs, toMs }: TimeWindow, factor: number, outer: TimeWindow): TimeWindow {
  const width = Math.min((toMs - fromMs) * factor, outer.toMs - outer.fromMs)
  const start = Math.min(Math.max((fromMs + toMs - width) / 2, outer.fromMs), outer.toMs - width)
  return { fromMs: start, toMs: start + width }
}

/** Two lists of rounds as one, newest first; of a round in both, the one from `newer`. */
export function mergeRounds(newer: readonly RoundJson[], older: readonly RoundJson[]): readonly RoundJson[] {
  const byNumber = new Map([...older, ...newer].map((round) => [round.round, round]))
  return [...byNumber.values()].toSorted((a, b) => b.round - a.round)
}

/** Consecutive rounds without a price, from the first to the last. */
export interface Gap {
  readonly first: number
  readonly last: number
}

/** A price, or a gap where rounds have none, which interrupts the line. */
export interface ChartPoint {
  readonly entry: RoundJson | Gap
  /** When the price was observed, or the middle of the gap. */
  readonly ms: number
  /** Half the length of a gap; 0 for a price. */
  readonly reachMs: number
}

/**
 * The points of a chart, in ascending time.
 *
 * @param rounds - of one pair, newest first
 * @param ended - the newest round that should have a price
 */
export function computeChartPoints(rounds: readonly RoundJson[], ended = 0): readonly ChartPoint[] {
  const points = rounds.toReversed().flatMap((entry, at, ascending): readonly ChartPoint[] => {
    const before = ascending[at - 1]
    const price = { entry, ms: getObservedMs(entry), reachMs: 0 }
    return before === undefined || before.round + 1 === entry.round
      ? [price]
      : [createGapPoint(before, entry.round - 1, price.ms), price]
  })
  const [newest] = rounds
  if (newest === undefined || newest.round >= ended) return points
  const lengthMs = Date.parse(newest.endTime) - Date.parse(newest.startTime)
  return [...points, createGapPoint(newest, ended, Date.parse(newest.endTime) + (ended - newest.round) * lengthMs)]
}

function createGapPoint(round: RoundJson, last: number, endMs: number): ChartPoint {
  const startMs = getObservedMs(round)
  return { entry: { first: round.round + 1, last }, ms: (startMs + endMs) / 2, reachMs: (endMs - startMs) / 2 }
}

/** The point at a time, or next to it. */
export function findNearestPoint(points: readonly ChartPoint[], timeMs: number): ChartPoint | undefined {
  const distance = ({ ms, reachMs }: ChartPoint): number => Math.max(0, Math.abs(ms - timeMs) - reachMs)
  const before = points.findLast(({ ms }) => ms < timeMs)
  const after = points.find(({ ms }) => ms >= timeMs)
  return before !== undefined && (after === undefined || distance(before) < distance(after)) ? before : after
}

/** The rounds in a window, and the next one on both sides, which the line of the chart leads to. @param rounds - newest first */
export function selectRoundsAround(rounds: readonly RoundJson[], { fromMs, toMs }: TimeWindow): readonly RoundJson[] {
  const newest = rounds.findIndex(({ startTime }) => Date.parse(startTime) < toMs)
  const older = rounds.findIndex(({ startTime }) => Date.parse(startTime) < fromMs)
  return newest === -1 ? [] : rounds.slice(Math.max(0, newest - 1), older === -1 ? undefined : older + 1)
}

export interface PriceExtent {
  readonly first: RoundJson
  readonly last: RoundJson
  readonly low: RoundJson
  readonly high: RoundJson
  readonly count: number
}

/** The first, last, lowest and highest of the rounds in a window; undefined when there is none. */
export function computeExtent(rounds: readonly RoundJson[], { fromMs, toMs }: TimeWindow): PriceExtent | undefined {
  const inWindow = rounds.filter((round) => getObservedMs(round) >= fromMs && getObservedMs(round) <= toMs)
  const [last] = inWindow
  const first = inWindow.at(-1)
  if (first === undefined || last === undefined) return undefined
  const low = inWindow.reduce((a, b) => (Number(b.price) < Number(a.price) ? b : a))
  const high = inWindow.reduce((a, b) => (Number(b.price) > Number(a.price) ? b : a))
  return { first, last, low, high, count: inWindow.length }
}

/** The chart as text, for screen readers. */
export function describeChart(extent: PriceExtent | undefined): string {
  if (extent === undefined) return 'No prices in this time range.'
  const { first, last, low, high, count } = extent
  const prices = [first, last, low, high].map(({ price }) => price)
  const [from, to, lowest, highest] = prices.map((price) => formatDisplayPrice(price, chooseDecimals(prices)))
  return `${formatCount(count, 'price')}: from ${from} to ${to}, lowest ${lowest}, highest ${highest}.`
}
