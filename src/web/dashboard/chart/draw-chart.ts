import type { ChartPoint, TimeWindow } from './chart-data.ts'
import { type Content, getElement, patchChildren, svg } from '../ui/dom.ts'
import {
  DAY_MS,
  HOUR_MS,
  MINUTE_MS,
  SECOND_MS,
  formatPriceTicks,
  formatTimeTick,
  formatTimeZone,
} from '../ui/format.ts'

/** A price that is marked on the axis. */
export interface PriceLevel {
  readonly value: number
  readonly label: string
}

/** Where times and prices are in a chart, pixels. */
export interface ChartGeometry {
  readonly left: (ms: number) => number
  readonly top: (price: number) => number
  readonly timeAt: (x: number) => number
  /** Of the area without the labels. */
  readonly width: number
  readonly height: number
  /** The newest price in the window, marked unless the pointer is at another one. */
  readonly newest: PriceLevel
}

/**
 * Draws prices as a line, with the colours and the text size of the style sheet.
 *
 * @param extent - the lowest and the highest price in the window
 */
export function drawChart(
  points: readonly ChartPoint[],
  window: TimeWindow,
  extent: readonly [low: number, high: number],
  newest: PriceLevel,
): ChartGeometry {
  const { clientWidth, clientHeight } = getElement('chart')
  const em = parseFloat(getComputedStyle(getElement('chart')).fontSize)
  const [low, high] = padPriceRange(extent)
  // Leaves room for half a label at the top.
  const [margin, plotHeight] = [0.7 * em, clientHeight - 3 * em]
  const prices = computePriceTicks(low, high, plotHeight / (3.5 * em))
  const labels = formatPriceTicks(prices.values, prices.step)
  const width = clientWidth - em * (1.4 + 0.6 * Math.max(...[...labels, newest.label].map(({ length }) => length)))
  const times = computeTimeTicks(window, width / (7 * em))
  const left = (ms: number): number => ((ms - window.fromMs) / (window.toMs - window.fromMs)) * width
  const top = (price: number): number => margin + ((high - price) / (high - low)) * plotHeight
  const timeAt = (x: number): number => window.fromMs + (x / width) * (window.toMs - window.fromMs)
  const drawing = { left, top, timeAt, width, height: margin + plotHeight, newest }
  const priceAxis = prices.values.map((price, at) => {
    const y = top(price)
    // The label of the newest price would cover this one.
    const isCovered = Math.abs(y - top(newest.value)) < 1.4 * em
    const text = svg('text', { x: width + 0.7 * em, y: y + 0.35 * em }, !isCovered && labels[at])
    return [svg('line', { x2: width, y1: y, y2: y, stroke: 'var(--rule)' }), text]
  })
  const timeAxis = times.values.map((ms) => {
    const [x, label] = [left(ms), formatTimeTick(ms, times.step)]
    // Labels at the edges would be cut, or cover the time zone.
    const half = 0.3 * em * label.length
    const isCut = x < half || x + half > width + 0.5 * em
    return svg('text', { x, y: clientHeight - 0.6 * em, 'text-anchor': 'middle' }, !isCut && label)
  })
  const zone = svg('text', { x: width + 0.7 * em, y: clientHeight - 0.6 * em }, formatTimeZone(window.toMs))
  // It cuts what is outside of the window.
  const plot = svg('svg', { width, height: drawing.height }, drawSeries(points, drawing))
  patchChildren(
    getElement('drawing', SVGElement),
    svg('g', { fill: 'var(--ink-soft)' }, priceAxis, timeAxis, zone),
    plot,
  )
  return drawing
}

/** The line and the area below it, both interrupted where prices are missing, and these gaps. */
function drawSeries(points: readonly ChartPoint[], { left, top, height }: ChartGeometry): Content {
  const runs: string[][] = [[]]
  const gaps: string[] = []
  for (const { entry, ms, reachMs } of points) {
    if ('last' in entry) {
      runs.push([])
      const [from, to] = [ms - reachMs, ms + reachMs].map((each) => left(each).toFixed(1))
      gaps.push(`M${from} 0H${to}V${height.toFixed(1)}H${from}Z`)
    } else runs.at(-1)?.push(`${left(ms).toFixed(1)} ${top(Number(entry.price)).toFixed(1)}`)
  }
  const full = runs.filter(({ length }) => length > 0)
  const edge = (point = ''): string => `${point.split(' ')[0]} ${height.toFixed(1)}`
  const areas = full.map((run) => `M${edge(run[0])}L${run.join('L')}L${edge(run.at(-1))}Z`)
  const stops = [
    svg('stop', { 'stop-color': 'var(--area)' }),
    svg('stop', { 'stop-color': 'var(--area-end)', offset: 1 }),
  ]
  const hatching = svg('path', { d: 'M0 6 6 0M-1 1 1-1M5 7 7 5', stroke: 'var(--control)', opacity: 0.6 })
  return [
    svg('linearGradient', { id: 'area', x2: 0, y2: 1 }, stops),
    svg('pattern', { id: 'gap', width: 6, height: 6, patternUnits: 'userSpaceOnUse' }, hatching),
    svg('path', { fill: 'url(#gap)', d: gaps.join('') }),
    svg('path', { fill: 'url(#area)', d: areas.join('') }),
    // A line to the same point is a dot.
    svg('path', { class: 'line', d: full.map((run) => `M${run[0]}L${run.join('L')}`).join('') }),
  ]
}

function padPriceRange([low, high]: readonly [number, number]): readonly [number, number] {
  // A change of a cent must not look like a crash.
  const margin = Math.max((high - low) * 0.12, Math.abs(high) * 0.0001) || 1
  return [low - margin, high + margin]
}

/** Between the labels of a time axis, milliseconds. */
const TIME_STEPS_MS = [
  ...[SECOND_MS, MINUTE_MS].flatMap((unit) => [1, 2, 5, 10, 15, 30].map((count) => count * unit)),
  ...[1, 2, 4, 6, 8, 12].map((hours) => hours * HOUR_MS),
  ...[1, 2, 7, 14, 28, 91, 182, 365].map((days) => days * DAY_MS),
]

interface Ticks {
  readonly values: readonly number[]
  readonly step: number
}

function computeTicks(from: number, to: number, step: number): Ticks {
  const first = Math.ceil(from / step)
  const count = Math.max(0, Math.floor(to / step) - first + 1)
  return { values: Array.from({ length: count }, (_, at) => (first + at) * step), step }
}

/** Round prices. @param limit - how many at most */
export function computePriceTicks(low: number, high: number, limit: number): Ticks {
  const least = (high - low) / Math.max(1, limit)
  const power = 10 ** Math.floor(Math.log10(least))
  const step = [1, 2, 2.5, 5].map((factor) => factor * power).find((each) => each >= least) ?? 10 * power
  return computeTicks(low, high, step)
}

/** Round times of the local time zone, milliseconds since the Unix epoch. @param limit - how many at most */
export function computeTimeTicks({ fromMs, toMs }: TimeWindow, limit: number): Ticks {
  const least = (toMs - fromMs) / Math.max(1, limit)
  const step = TIME_STEPS_MS.find((each) => each >= least) ?? Math.ceil(least / DAY_MS) * DAY_MS
  const offset = new Date(toMs).getTimezoneOffset() * MINUTE_MS
  return { values: computeTicks(fromMs - offset, toMs - offset, step).values.map((value) => value + offset), step }
}
