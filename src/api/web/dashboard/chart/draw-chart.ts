/** Draws the price chart as SVG. Colors and the font size come from the stylesheet, and spacing scales with the font size. */

import type { TimeWindow } from '../../site/time-ranges.ts'
import { type Content, getElement, patchChildren, svg } from '../../site/ui/dom.ts'
import { formatPriceTicks } from '../../site/ui/price-format.ts'
import { formatTimeTick, formatTimeZone } from '../../site/ui/time-format.ts'
import { computePriceTicks, computeTimeTicks } from './axis-ticks.ts'
import { type ChartPoint, isGap } from './chart-data.ts'

/** A price that is marked with a horizontal line and a label on the price axis. */
export interface PriceLevel {
  readonly value: number
  readonly label: string
}

export interface PriceRange {
  readonly low: number
  readonly high: number
}

/** Converts between times, prices and pixel positions in a chart that has been drawn. */
export interface ChartGeometry {
  readonly timeToX: (timeMs: number) => number
  readonly priceToY: (price: number) => number
  readonly xToTime: (x: number) => number
  /** The size of the plot area, which excludes the axis labels. */
  readonly width: number
  readonly height: number
  /** The newest price in the window. It is marked unless the user selects another price. */
  readonly newestLevel: PriceLevel
}

// The following lengths are in em.

/** Leaves room for the upper half of the topmost price label. */
const TOP_MARGIN = 0.7
/** The top margin plus the height of the time axis. */
const VERTICAL_MARGINS = 3
/** The space on each side of the price labels. */
const PRICE_LABEL_PADDING = 0.7
const CHARACTER_WIDTH = 0.6
const MIN_PRICE_TICK_SPACING = 3.5
const MIN_TIME_TICK_SPACING = 7
/** The distance between the baseline of the time labels and the bottom of the chart. */
const TIME_LABEL_BOTTOM_MARGIN = 0.6
/** A tick's label is omitted if it is closer than this to the label of the newest price. */
const MIN_PRICE_LABEL_DISTANCE = 1.4
/** Lowering a label's baseline by this much centers the label on its grid line. */
const BASELINE_SHIFT = 0.35
/** How far a time label may extend beyond the plot without touching the time zone's label. */
const MAX_TIME_LABEL_OVERHANG = 0.5

/** The empty space above and below the line, as a fraction of the price range. */
const PRICE_MARGIN_FRACTION = 0.12
/** The minimum space above and below the line, as a fraction of the price. It keeps a change of one cent from looking like a crash. */
const MIN_PRICE_MARGIN_FRACTION = 0.0001

/**
 * Draws the prices as a line, with a price axis on the right and a time axis at the bottom.
 *
 * @param priceRange - the lowest and the highest price in the window
 */
export function drawChart(
  points: readonly ChartPoint[],
  window: TimeWindow,
  priceRange: PriceRange,
  newestLevel: PriceLevel,
): ChartGeometry {
  const container = getElement('chart')
  const { clientWidth, clientHeight } = container
  const em = parseFloat(getComputedStyle(container).fontSize)

  const { low, high } = padPriceRange(priceRange)
  const topMargin = TOP_MARGIN * em
  const plotHeight = clientHeight - VERTICAL_MARGINS * em
  const priceTicks = computePriceTicks(low, high, plotHeight / (MIN_PRICE_TICK_SPACING * em))
  const priceLabels = formatPriceTicks(priceTicks.values, priceTicks.step)

  // The plot fills the width that remains next to the longest price label.
  const maxLabelLength = Math.max(newestLevel.label.length, ...priceLabels.map((label) => label.length))
  const width = clientWidth - em * (2 * PRICE_LABEL_PADDING + CHARACTER_WIDTH * maxLabelLength)
  const spanMs = window.toMs - window.fromMs
  const geometry: ChartGeometry = {
    timeToX: (timeMs) => ((timeMs - window.fromMs) / spanMs) * width,
    priceToY: (price) => topMargin + ((high - price) / (high - low)) * plotHeight,
    xToTime: (x) => window.fromMs + (x / width) * spanMs,
    width,
    height: topMargin + plotHeight,
    newestLevel,
  }

  const axes = svg('g', { fill: 'var(--ink-soft)' }, [
    drawPriceAxis(priceTicks.values, priceLabels, geometry, em),
    drawTimeAxis(window, geometry, { em, baselineY: clientHeight - TIME_LABEL_BOTTOM_MARGIN * em }),
  ])
  // A nested SVG element clips whatever lies outside the window.
  const plot = svg('svg', { width, height: geometry.height }, drawSeries(points, geometry))
  patchChildren(getElement('drawing', SVGElement), axes, plot)
  return geometry
}

/** Adds a margin above and below the prices. */
function padPriceRange({ low, high }: PriceRange): PriceRange {
  const minMargin = Math.abs(high) * MIN_PRICE_MARGIN_FRACTION
  // If all prices are zero, a margin of 1 keeps the range from being empty.
  const margin = Math.max((high - low) * PRICE_MARGIN_FRACTION, minMargin) || 1
  return { low: low - margin, high: high + margin }
}

/** Draws a grid line and a label for each tick. */
function drawPriceAxis(
  prices: readonly number[],
  labels: readonly string[],
  { priceToY, width, newestLevel }: ChartGeometry,
  em: number,
): Content {
  return prices.map((price, index) => {
    const y = priceToY(price)
    const isCoveredByNewestLabel = Math.abs(y - priceToY(newestLevel.value)) < MIN_PRICE_LABEL_DISTANCE * em
    const labelPosition = { x: width + PRICE_LABEL_PADDING * em, y: y + BASELINE_SHIFT * em }
    return [
      svg('line', { x2: width, y1: y, y2: y, stroke: 'var(--rule)' }),
      svg('text', labelPosition, !isCoveredByNewestLabel && labels[index]),
    ]
  })
}

/** Draws a label for each tick, followed by the time zone. */
function drawTimeAxis(
  window: TimeWindow,
  { timeToX, width }: ChartGeometry,
  { em, baselineY }: { readonly em: number; readonly baselineY: number },
): Content {
  const ticks = computeTimeTicks(window, width / (MIN_TIME_TICK_SPACING * em))
  const labels = ticks.values.map((timeMs) => {
    const x = timeToX(timeMs)
    const label = formatTimeTick(timeMs, ticks.step)
    // Omit labels that would be cut off on the left, or would overlap the time zone on the right.
    const halfLabelWidth = (CHARACTER_WIDTH / 2) * em * label.length
    const isTooCloseToEdge = x < halfLabelWidth || x + halfLabelWidth > width + MAX_TIME_LABEL_OVERHANG * em
    return svg('text', { x, y: baselineY, 'text-anchor': 'middle' }, !isTooCloseToEdge && label)
  })
  const timeZone = svg('text', { x: width + PRICE_LABEL_PADDING * em, y: baselineY }, formatTimeZone(window.toMs))
  return [labels, timeZone]
}

/** Draws the price line and the area below it. A gap interrupts both, and is drawn as a hatched rectangle. */
function drawSeries(points: readonly ChartPoint[], geometry: ChartGeometry): Content {
  const paths = computeSeriesPaths(points, geometry)
  const gradientStops = [
    svg('stop', { 'stop-color': 'var(--area)' }),
    svg('stop', { 'stop-color': 'var(--area-end)', offset: 1 }),
  ]
  // These diagonal lines join up when the 6 by 6 pixel tile is repeated.
  const hatching = svg('path', { d: 'M0 6 6 0M-1 1 1-1M5 7 7 5', stroke: 'var(--control)', opacity: 0.6 })
  return [
    svg('linearGradient', { id: 'area', x2: 0, y2: 1 }, gradientStops),
    svg('pattern', { id: 'gap', width: 6, height: 6, patternUnits: 'userSpaceOnUse' }, hatching),
    svg('path', { fill: 'url(#gap)', d: paths.gaps }),
    svg('path', { fill: 'url(#area)', d: paths.area }),
    svg('path', { class: 'line', d: paths.line }),
  ]
}

/** Computes the SVG path data for the line, the area below it, and the gaps. */
function computeSeriesPaths(
  points: readonly ChartPoint[],
  { timeToX, priceToY, height }: ChartGeometry,
): Record<'line' | 'area' | 'gaps', string> {
  const bottom = height.toFixed(1)
  const paths = { line: '', area: '', gaps: '' }
  const formatX = (timeMs: number): string => timeToX(timeMs).toFixed(1)

  for (const [index, { entry, timeMs, halfWidthMs }] of points.entries()) {
    if (isGap(entry)) {
      const left = formatX(timeMs - halfWidthMs)
      paths.gaps += `M${left} 0H${formatX(timeMs + halfWidthMs)}V${bottom}H${left}Z`
      continue
    }

    const x = formatX(timeMs)
    const position = `${x} ${priceToY(Number(entry.price)).toFixed(1)}`
    const startsSegment = !isPricePoint(points[index - 1])
    const endsSegment = !isPricePoint(points[index + 1])
    if (startsSegment) {
      paths.line += `M${position}`
      paths.area += `M${x} ${bottom}`
    }
    // At the start of a segment, this adds a line of zero length, which makes an isolated price visible as a dot.
    paths.line += `L${position}`
    paths.area += `L${position}`
    if (endsSegment) paths.area += `L${x} ${bottom}Z`
  }
  return paths
}

function isPricePoint(point: ChartPoint | undefined): boolean {
  return point !== undefined && !isGap(point.entry)
}
