/** Computes what the price chart shows: its time window, its points and its extreme prices. Nothing here touches the DOM. */

import { formatCount } from '../../../../lib/text.ts'
import type { RoundJson } from '../../site/api-types.ts'
import { type RangeId, type TimeWindow, getTimeRange } from '../../site/time-ranges.ts'
import type { Gap } from '../../site/ui/gap.ts'
import { chooseDecimals, formatDisplayPrice } from '../../site/ui/price-format.ts'

/** How many rounds the page requests from the API at a time. */
export const ROUNDS_PER_PAGE = 500
/** The chart stops loading older rounds once it has this many. */
export const MAX_LOADED_ROUNDS = 10_000

/** Returns when a round's price was observed. An invalid row can claim any time, so the result is clamped to the round. */
export function getObservedMs({ time, startTime, endTime }: RoundJson): number {
  return Math.max(Date.parse(startTime), Math.min(Date.parse(time), Date.parse(endTime)))
}

/** The window spans at least this many rounds, even if the network has fewer prices. */
const MIN_VISIBLE_ROUNDS = 3
/** The empty space on each side of the chart, as a fraction of its width. */
const MARGIN_FRACTION = 0.02

/**
 * Computes the time window for a range. The window ends at `nowMs`, or at the newest price if that is later.
 * If the prices don't fill the range, the window starts at the oldest price.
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
  const endMs = newest === undefined ? nowMs : Math.max(nowMs, getObservedMs(newest))
  const startMs = oldest === undefined ? endMs : getObservedMs(oldest)

  const availableMs = Math.max(endMs - startMs, MIN_VISIBLE_ROUNDS * intervalMs)
  const widthMs = Math.min(getTimeRange(range).spanMs ?? Infinity, availableMs)
  return { fromMs: endMs - widthMs * (1 + MARGIN_FRACTION), toMs: endMs + widthMs * MARGIN_FRACTION }
}

/** Scales a window's width by `factor` around its center, and keeps the result within `bounds`. */
export function zoomWindow({ fromMs, toMs }: TimeWindow, factor: number, bounds: TimeWindow): TimeWindow {
  const widthMs = Math.min((toMs - fromMs) * factor, bounds.toMs - bounds.fromMs)
  const centeredStartMs = (fromMs + toMs - widthMs) / 2
  const startMs = Math.min(Math.max(centeredStartMs, bounds.fromMs), bounds.toMs - widthMs)
  return { fromMs: startMs, toMs: startMs + widthMs }
}

/** Merges two lists of rounds, newest first. If a round is in both lists, the copy in `preferred` is kept. */
export function mergeRounds(preferred: readonly RoundJson[], others: readonly RoundJson[]): readonly RoundJson[] {
  const byNumber = new Map([...others, ...preferred].map((round) => [round.round, round]))
  return [...byNumber.values()].toSorted((a, b) => b.round - a.round)
}

export function isGap(entry: RoundJson | Gap): entry is Gap {
  return 'last' in entry
}

/** A position on the chart: either a round's price, or a gap that interrupts the line. */
export interface ChartPoint {
  readonly entry: RoundJson | Gap
  /** The time when the price was observed, or the middle of the gap. */
  readonly timeMs: number
  /** How far a gap extends to each side of `timeMs`. Zero for a price. */
  readonly halfWidthMs: number
}

/**
 * Computes the chart's points in chronological order.
 *
 * @param rounds - the rounds of one pair, newest first
 * @param lastPastDueRound - the newest round that should have a price. If it has none, the chart ends with a gap.
 */
export function computeChartPoints(rounds: readonly RoundJson[], lastPastDueRound = 0): readonly ChartPoint[] {
  const points: ChartPoint[] = []
  let previous: RoundJson | undefined
  for (const current of rounds.toReversed()) {
    const timeMs = getObservedMs(current)
    if (previous !== undefined && previous.round + 1 !== current.round) {
      points.push(createGapPoint(previous, current.round - 1, timeMs))
    }
    points.push({ entry: current, timeMs, halfWidthMs: 0 })
    previous = current
  }

  const [newest] = rounds
  if (newest !== undefined && newest.round < lastPastDueRound) {
    const newestEndMs = Date.parse(newest.endTime)
    const intervalMs = newestEndMs - Date.parse(newest.startTime)
    points.push(createGapPoint(newest, lastPastDueRound, newestEndMs + (lastPastDueRound - newest.round) * intervalMs))
  }
  return points
}

/** Creates a gap that extends from the price of `roundBefore` to `endMs`. */
function createGapPoint(roundBefore: RoundJson, lastMissingRound: number, endMs: number): ChartPoint {
  const startMs = getObservedMs(roundBefore)
  return {
    entry: { first: roundBefore.round + 1, last: lastMissingRound },
    timeMs: (startMs + endMs) / 2,
    halfWidthMs: (endMs - startMs) / 2,
  }
}

/** Finds the gap that contains a time, or otherwise the price that is closest to it. */
export function findNearestPoint(points: readonly ChartPoint[], timeMs: number): ChartPoint | undefined {
  const before = points.findLast((point) => point.timeMs < timeMs)
  const after = points.find((point) => point.timeMs >= timeMs)
  if (before === undefined || after === undefined) return before ?? after

  const getDistanceMs = (point: ChartPoint): number => Math.max(0, Math.abs(point.timeMs - timeMs) - point.halfWidthMs)
  return getDistanceMs(before) < getDistanceMs(after) ? before : after
}

/**
 * Selects the rounds in a window, plus the nearest round on each side so that the line continues to the chart's edges.
 *
 * @param rounds - newest first
 */
export function selectRoundsAround(rounds: readonly RoundJson[], { fromMs, toMs }: TimeWindow): readonly RoundJson[] {
  const newestInsideIndex = rounds.findIndex(({ startTime }) => Date.parse(startTime) < toMs)
  if (newestInsideIndex === -1) return []
  const startIndex = Math.max(0, newestInsideIndex - 1)

  const olderNeighborIndex = rounds.findIndex(({ startTime }) => Date.parse(startTime) < fromMs)
  if (olderNeighborIndex === -1) return rounds.slice(startIndex)
  return rounds.slice(startIndex, olderNeighborIndex + 1)
}

/** The rounds with the first, last, lowest and highest price in a window, and the number of prices in it. */
export interface PriceExtent {
  readonly first: RoundJson
  readonly last: RoundJson
  readonly low: RoundJson
  readonly high: RoundJson
  readonly count: number
}

/**
 * Computes the extent of the prices in a window. Returns undefined if the window contains no prices.
 *
 * @param rounds - newest first
 */
export function computeExtent(rounds: readonly RoundJson[], { fromMs, toMs }: TimeWindow): PriceExtent | undefined {
  const roundsInWindow = rounds.filter((round) => {
    const observedMs = getObservedMs(round)
    return observedMs >= fromMs && observedMs <= toMs
  })
  const [last] = roundsInWindow
  const first = roundsInWindow.at(-1)
  if (first === undefined || last === undefined) return undefined

  let low = last
  let high = last
  for (const round of roundsInWindow) {
    if (Number(round.price) < Number(low.price)) low = round
    if (Number(round.price) > Number(high.price)) high = round
  }
  return { first, last, low, high, count: roundsInWindow.length }
}

/** Summarizes the chart for screen readers. */
export function describeChart(extent: PriceExtent | undefined): string {
  if (extent === undefined) return 'No prices in this time range.'
  const { first, last, low, high, count } = extent
  const decimals = chooseDecimals([first.price, last.price, low.price, high.price])
  const format = ({ price }: RoundJson): string => formatDisplayPrice(price, decimals)
  return `${formatCount(count, 'price')}: from ${format(first)} to ${format(last)}, lowest ${format(low)}, highest ${format(high)}.`
}
