import type { RoundJson } from '../../site/api-types.ts'
import { toZoomChanges } from '../../site/page-link.ts'
import { type RangeId, TIME_RANGES, type TimeWindow } from '../../site/time-ranges.ts'
import { announce, el, getElement, patchChildren, setAttributes, setText, svg } from '../../site/ui/dom.ts'
import { describeGap } from '../../site/ui/gap.ts'
import { chooseDecimalsForRounds, formatDisplayPrice } from '../../site/ui/price-format.ts'
import { formatTime, formatWindow } from '../../site/ui/time-format.ts'
import { openRoundByNumber } from '../price/price-dialog.ts'
import { getLastPastDueRoundInWindow } from '../state/missing-rounds.ts'
import { type Page, type PageState, findUnloadedBeforeMs, getSettings, getVisibleRounds } from '../state/page-state.ts'
import {
  type ChartPoint,
  MAX_LOADED_ROUNDS,
  type PriceExtent,
  computeChartPoints,
  computeExtent,
  computeWindow,
  describeChart,
  findNearestPoint,
  isGap,
  zoomWindow,
} from './chart-data.ts'
import { type ChartGeometry, type PriceLevel, drawChart } from './draw-chart.ts'

/** A shorter pointer movement counts as a click. */
const MIN_DRAG_PIXELS = 4
/** Fingers are imprecise, so a second tap within this distance counts as a tap on the selected point. */
const TAP_TOLERANCE_PIXELS = 24

/**
 * Creates the interactive price chart. The user can select a point with the pointer or the keyboard, open its details, and
 * zoom by dragging. `drawChart` does the actual drawing.
 *
 * @returns `render`, which updates the chart for a new state, and `resize`, which redraws it immediately at its current size
 */
export function createChartView(initialPage: Page) {
  const container = getElement('chart')
  let page = initialPage
  let points: readonly ChartPoint[] = []
  let extent: PriceExtent | undefined
  /** Undefined until the chart has been drawn. */
  let geometry: ChartGeometry | undefined
  let selected: ChartPoint | undefined
  /** Set while the pointer is pressed. */
  let drag: { readonly startX: number; readonly currentX: number } | undefined
  /** Whether the next click opens the selected point. On a touch screen, the first tap only selects it. */
  let shouldOpenOnClick = false

  const rangeInputs = createRangeInputs((range) => page.navigate({ range, ...toZoomChanges() }))
  getElement('zoom-reset').addEventListener('click', resetZoom)
  container.addEventListener('keydown', onKeyDown)
  container.addEventListener('blur', () => select(undefined))
  container.addEventListener('pointerdown', onPointerDown)
  container.addEventListener('pointermove', onPointerMove)
  container.addEventListener('pointerup', onPointerEnd)
  container.addEventListener('pointercancel', onPointerEnd)
  // If the dialog opened on `pointerup`, the click that follows a tap would land on its backdrop and close it.
  container.addEventListener('click', () => {
    if (shouldOpenOnClick) openSelected()
  })
  container.addEventListener('pointerleave', ({ pointerType }) => {
    // Every tap ends with a `pointerleave`, which must not clear the selection.
    if (pointerType !== 'touch') select(undefined)
  })
  new ResizeObserver(draw).observe(container)

  function render(nextPage: Page): void {
    const rounds = getVisibleRounds(nextPage)
    const lastPastDueRound = getLastPastDueRoundInWindow(nextPage)
    const hasNewData = rounds !== getVisibleRounds(page) || lastPastDueRound !== getLastPastDueRoundInWindow(page)
    page = nextPage

    for (const input of rangeInputs) input.checked = page.zoom === null && input.value === page.range
    getElement('zoom-reset').hidden = page.zoom === null

    if (hasNewData) points = computeChartPoints(rounds, lastPastDueRound)
    if (hasNewData || hasWindowMoved()) {
      draw()
    } else {
      // Refresh the selection's tooltip, because the node's explanation of a gap may have arrived since the last render.
      select(selected)
    }
  }

  /** Whether the time window has moved by at least a pixel since the chart was drawn. */
  function hasWindowMoved(): boolean {
    if (geometry === undefined) return true
    const { fromMs, toMs } = getVisibleWindow(page)
    return Math.abs(geometry.timeToX(fromMs)) >= 1 || Math.abs(geometry.timeToX(toMs) - geometry.width) >= 1
  }

  function draw(): void {
    const window = getVisibleWindow(page)
    extent = computeExtent(getVisibleRounds(page), window)
    const newest = extent?.last ?? page.rounds[0]
    if (newest !== undefined) {
      const { low = newest, high = newest } = extent ?? {}
      const priceRange = { low: Number(low.price), high: Number(high.price) }
      // A hidden chart has no size. The resize observer draws it once it becomes visible.
      if (container.clientWidth > 0) geometry = drawChart(points, window, priceRange, toPriceLevel(page, newest))
      setText(getElement('chart-summary'), describeChart(extent))
    }

    // The points may have been recomputed, so find the selected point again by its time.
    select(getVisiblePoints().find(({ timeMs }) => timeMs === selected?.timeMs))
  }

  function getVisiblePoints(): readonly ChartPoint[] {
    const { fromMs, toMs } = getVisibleWindow(page)
    return points.filter(({ timeMs }) => timeMs >= fromMs && timeMs <= toMs)
  }

  /** Selects a point and displays its description. If no price is selected, the chart marks the newest price. */
  function select(point: ChartPoint | undefined): void {
    selected = point
    let selectedLevel: PriceLevel | undefined
    if (point !== undefined && !isGap(point.entry)) selectedLevel = toPriceLevel(page, point.entry)
    const description = point && describePoint(page, point)

    // A selected price is normally described in the readout, the line of text above the chart. On a touch screen, changing
    // that line could move the chart under the user's finger, so a tooltip is used instead. A gap always gets a tooltip.
    const usesTooltip = selectedLevel === undefined || matchMedia('(hover: none)').matches
    if (usesTooltip || description === undefined) {
      setText(getElement('readout'), describeExtent(page, extent))
      drawMarks(selectedLevel, description)
    } else {
      setText(getElement('readout'), description)
      drawMarks(selectedLevel, undefined)
    }
  }

  /** Draws everything that lies on top of the chart: the dragged area, the price level, the crosshair and the tooltip. */
  function drawMarks(selectedLevel: PriceLevel | undefined, tooltip: string | undefined): void {
    if (geometry === undefined) return
    const { timeToX, priceToY, width, height, newestLevel } = geometry
    const isPriceSelected = selectedLevel !== undefined
    const level = selectedLevel ?? newestLevel
    const x = timeToX(selected?.timeMs ?? 0)
    const y = priceToY(level.value)

    // The stylesheet positions the marks with these variables.
    setAttributes(container, {
      '--x': `${x.toFixed(1)}px`,
      '--y': `${y.toFixed(1)}px`,
      '--width': `${width}px`,
      '--height': `${height}px`,
    })

    const draggedArea = drag && {
      x: Math.min(drag.startX, drag.currentX),
      width: Math.abs(drag.currentX - drag.startX),
      height,
    }
    const levelAttributes = { class: ['level', isPriceSelected && 'selected'], hidden: y < 0 || y > height }
    patchChildren(getElement('marks'), [
      svg('svg', { 'aria-hidden': 'true' }, svg('rect', { ...draggedArea, fill: 'var(--ink)', opacity: 0.08 })),
      el('div', levelAttributes, el('span', {}, level.label)),
      isPriceSelected && el('div', { class: 'crosshair' }),
      tooltip && el('p', { class: 'tooltip' }, tooltip, isPriceSelected && '. Tap again to see the proof.'),
    ])
  }

  function openSelected(): void {
    if (selected === undefined) return
    const { entry } = selected
    openRoundByNumber(page, isGap(entry) ? entry.first : entry.round)
  }

  /** Returns the pointer's horizontal position, clamped to the plot area. */
  function getPointerX({ clientX }: PointerEvent): number {
    const x = clientX - container.getBoundingClientRect().left
    return Math.min(Math.max(0, x), geometry?.width ?? 0)
  }

  function findPointAt(x: number): ChartPoint | undefined {
    return geometry && findNearestPoint(points, geometry.xToTime(x))
  }

  function onPointerDown(event: PointerEvent): void {
    const isPrimaryButton = event.button === 0
    if (!isPrimaryButton) return
    const x = getPointerX(event)
    const point = findPointAt(x)
    drag = { startX: x, currentX: x }

    const isTouch = event.pointerType === 'touch'
    const isSecondTap = isTouch && (point === selected || isNearSelectedPoint(x))
    shouldOpenOnClick = !isTouch || isSecondTap
    if (!isSecondTap) select(point)
  }

  function isNearSelectedPoint(x: number): boolean {
    if (selected === undefined) return false
    const selectedX = geometry?.timeToX(selected.timeMs) ?? 0
    return Math.abs(selectedX - x) < TAP_TOLERANCE_PIXELS
  }

  function onPointerMove(event: PointerEvent): void {
    const x = getPointerX(event)
    if (drag !== undefined) {
      if (Math.abs(x - drag.startX) < MIN_DRAG_PIXELS) return
      container.setPointerCapture(event.pointerId)
      drag = { ...drag, currentX: x }
    }
    select(findPointAt(x))
  }

  /** Ends a drag, and zooms to the dragged area. */
  function onPointerEnd(event: PointerEvent): void {
    const endX = getPointerX(event)
    const startX = drag?.startX ?? endX
    drag = undefined
    // Redraw the marks without the dragged area.
    select(selected)

    const isClick = Math.abs(endX - startX) < MIN_DRAG_PIXELS
    if (isClick || event.type === 'pointercancel' || geometry === undefined) return
    shouldOpenOnClick = false
    zoomTo({ fromMs: geometry.xToTime(Math.min(startX, endX)), toMs: geometry.xToTime(Math.max(startX, endX)) })
  }

  function onKeyDown(event: KeyboardEvent): void {
    const visiblePoints = getVisiblePoints()
    const selectedIndex = visiblePoints.findIndex((point) => point === selected)
    // Without a selection, the left arrow starts at the last point, and the right arrow at the first.
    const previousIndex = selectedIndex === -1 ? visiblePoints.length - 1 : selectedIndex - 1
    const actionsByKey: Readonly<Record<string, () => void>> = {
      ArrowLeft: () => selectAndAnnounce(visiblePoints[previousIndex]),
      ArrowRight: () => selectAndAnnounce(visiblePoints[selectedIndex + 1]),
      Home: () => selectAndAnnounce(visiblePoints[0]),
      End: () => selectAndAnnounce(visiblePoints.at(-1)),
      Enter: openSelected,
      '+': () => zoomBy(0.5),
      '=': () => zoomBy(0.5),
      '-': () => zoomBy(2),
      Escape: resetZoom,
    }

    const action = actionsByKey[event.key]
    if (action === undefined || event.ctrlKey || event.metaKey || event.altKey) return
    action()
    event.preventDefault()
  }

  function selectAndAnnounce(point: ChartPoint | undefined): void {
    if (point === undefined) return
    select(point)
    announce(describePoint(page, point))
  }

  /** Scales the visible time window by `factor`, centered on the selected point if there is one. */
  function zoomBy(factor: number): void {
    const { fromMs, toMs } = getVisibleWindow(page)
    const shiftMs = selected === undefined ? 0 : selected.timeMs - (fromMs + toMs) / 2
    const centeredWindow = { fromMs: fromMs + shiftMs, toMs: toMs + shiftMs }

    let bounds = getVisibleWindow({ ...page, zoom: null })
    if (page.zoom !== null) {
      // Zooming out of an already zoomed chart may reach further back than the selected range, by up to one window width.
      const widthMs = toMs - fromMs
      bounds = { ...bounds, fromMs: Math.min(bounds.fromMs, fromMs - widthMs) }
    }
    zoomTo(zoomWindow(centeredWindow, factor, bounds))
  }

  function zoomTo(window: TimeWindow): void {
    page.navigate(toZoomChanges(window))
  }

  function resetZoom(): void {
    page.navigate(toZoomChanges())
  }

  return { render, resize: draw }
}

/** Adds a radio button for each time range to the page. */
function createRangeInputs(onSelect: (range: RangeId) => void): readonly HTMLInputElement[] {
  const inputs: HTMLInputElement[] = []
  for (const { id, label, name } of TIME_RANGES) {
    const input = el('input', { type: 'radio', name: 'range', value: id, autocomplete: 'off', 'aria-label': name })
    input.addEventListener('change', () => onSelect(id))
    getElement('ranges').append(el('label', {}, input, el('span', {}, label)))
    inputs.push(input)
  }
  return inputs
}

function getVisibleWindow(state: PageState): TimeWindow {
  if (state.zoom !== null) return state.zoom.window
  const { intervalMs, quietPeriodMs } = getSettings(state)
  // A price is written only after the quiet period, a wait for late signatures. The window ends that much earlier than now,
  // or the chart would always end in a gap.
  return computeWindow(state.range, state.rounds, state.nowMs - quietPeriodMs, intervalMs)
}

function toPriceLevel({ rounds }: PageState, { price }: RoundJson): PriceLevel {
  return { value: Number(price), label: formatDisplayPrice(price, chooseDecimalsForRounds(rounds)) }
}

function describePoint(page: Page, { entry }: ChartPoint): string {
  if (isGap(entry)) {
    const startTime = formatTime(entry.first * getSettings(page).intervalMs, page.nowMs)
    return `${startTime}: ${describeGap(entry, page.getFailureReason(entry.first))}`
  }
  return `${formatTime(Date.parse(entry.time), page.nowMs)}: ${toPriceLevel(page, entry).label}`
}

/** Describes the lowest and highest price in the visible window, preceded by the window itself if the chart is zoomed. */
function describeExtent(state: PageState, extent: PriceExtent | undefined): string {
  const lowAndHigh = describeLowAndHigh(state, extent)
  if (state.zoom === null) return lowAndHigh
  return `${formatWindow(state.zoom.window)}: ${lowAndHigh}`
}

function describeLowAndHigh(state: PageState, extent: PriceExtent | undefined): string {
  const hasUnloadedRounds = !state.isLoaded || findUnloadedBeforeMs(state) !== undefined
  if (hasUnloadedRounds) return state.roundsError === null ? 'loading…' : 'low and high unavailable'
  if (extent === undefined) return 'no prices'

  const lowAndHigh = `low ${toPriceLevel(state, extent.low).label}, high ${toPriceLevel(state, extent.high).label}`
  const isTruncated = extent.count >= MAX_LOADED_ROUNDS
  if (isTruncated) return `latest ${extent.count.toLocaleString('en')} prices, ${lowAndHigh}`
  return lowAndHigh
}
