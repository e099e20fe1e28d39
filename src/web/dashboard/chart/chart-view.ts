import type { RoundJson } from '../state/api-types.ts'
import {
  type PriceExtent,
  type ChartPoint,
  TIME_RANGES,
  MAX_LOADED_ROUNDS,
  type TimeWindow,
  computeChartPoints,
  describeChart,
  computeExtent,
  findNearestPoint,
  computeWindow,
  zoomWindow,
} from './chart-data.ts'
import { announce, getElement, el, patchChildren, setAttributes, setText, svg } from '../ui/dom.ts'
import { formatTime, formatWindow } from '../ui/format.ts'
import { describeGap, getLastVisibleRound } from '../state/missing-rounds.ts'
import { toZoomChanges } from '../state/page-link.ts'
import { type Page, type PageState, getConstants, findUnloadedBeforeMs, getVisibleRounds } from '../state/page-state.ts'
import { type ChartGeometry, type PriceLevel, drawChart } from './draw-chart.ts'
import { chooseDecimalsForRounds, formatDisplayPrice } from '../ui/price-format.ts'
import { openRoundByNumber } from '../price/price-dialog.ts'

/** A shorter way is a click. */
const MIN_DRAG_PIXELS = 4
/** A finger does not touch the same place twice. */
const TAP_TOLERANCE_PIXELS = 24

/**
 * Shows the chart with its range buttons, and the price that a pointer or the keyboard has selected.
 *
 * @returns `resize`: draws the chart for a new size of its element at once
 */
export function createChartView(page: Page) {
  const box = getElement('chart')
  let points: readonly ChartPoint[] = []
  let extent: PriceExtent | undefined
  let drawn: ChartGeometry | undefined
  let selected: ChartPoint | undefined
  /** Where the pointer was pressed and where it is, pixels. */
  let drag: { readonly from: number; readonly to: number } | undefined
  /** Whether the pointer opens what it points at; a finger selects it first. */
  let isOpening = false
  const zoomTo = (window?: TimeWindow): void => page.navigate(toZoomChanges(window))
  const ranges = TIME_RANGES.map(({ id, label, name }) => {
    const input = el('input', { type: 'radio', name: 'range', value: id, 'aria-label': name })
    input.addEventListener('change', () => page.navigate({ range: id, ...toZoomChanges() }))
    getElement('ranges').append(el('label', {}, input, el('span', {}, label)))
    return input
  })
  getElement('zoom-reset').addEventListener('click', () => zoomTo())
  box.addEventListener('keydown', onKey)
  box.addEventListener('blur', () => select(undefined))
  box.addEventListener('pointerdown', onDown)
  box.addEventListener('pointermove', onMove)
  box.addEventListener('pointerup', endDrag)
  box.addEventListener('pointercancel', endDrag)
  // Not before: the click of a finger would close a dialog that opens under it.
  box.addEventListener('click', () => {
    if (isOpening) openSelected()
  })
  box.addEventListener('pointerleave', ({ pointerType }) => {
    // A finger leaves with each tap.
    if (pointerType !== 'touch') select(undefined)
  })
  new ResizeObserver(draw).observe(box)

  function render(next: Page): void {
    const isNew =
      getVisibleRounds(next) !== getVisibleRounds(page) || getLastVisibleRound(next) !== getLastVisibleRound(page)
    page = next
    for (const input of ranges) input.checked = page.zoom === null && input.value === page.range
    getElement('zoom-reset').hidden = page.zoom === null
    if (isNew) points = computeChartPoints(getVisibleRounds(page), getLastVisibleRound(page))
    if (isNew || hasMoved()) draw()
    // The reason for a gap may have arrived.
    else select(selected)
  }

  /** Whether the chart would look different if it was drawn again. */
  function hasMoved(): boolean {
    const { fromMs, toMs } = getVisibleWindow(page)
    return drawn === undefined || Math.abs(drawn.left(fromMs)) >= 1 || Math.abs(drawn.left(toMs) - drawn.width) >= 1
  }

  function draw(): void {
    const window = getVisibleWindow(page)
    extent = computeExtent(getVisibleRounds(page), window)
    const newest = extent?.last ?? page.rounds[0]
    // When it is hidden, it is drawn as soon as its size is known.
    if (newest !== undefined && box.clientWidth > 0) {
      const { low = newest, high = newest } = extent ?? {}
      drawn = drawChart(points, window, [Number(low.price), Number(high.price)], toPriceLevel(page, newest))
    }
    if (newest !== undefined) setText(getElement('chart-summary'), describeChart(extent))
    select(visible().find(({ ms }) => ms === selected?.ms))
  }

  function visible(): readonly ChartPoint[] {
    const { fromMs, toMs } = getVisibleWindow(page)
    return points.filter(({ ms }) => ms >= fromMs && ms <= toMs)
  }

  /** Selects a point, and marks it; without one, the newest price. */
  function select(point: ChartPoint | undefined): void {
    selected = point
    const pointed = point !== undefined && 'price' in point.entry ? toPriceLevel(page, point.entry) : undefined
    const text = point && describePoint(page, point)
    // A text above the chart would move it under the finger.
    const isInChart = matchMedia('(hover: none)').matches || pointed === undefined
    setText(getElement('readout'), text === undefined || isInChart ? describeExtent(page, extent) : text)
    if (drawn === undefined) return
    const { left, top, width, height, newest } = drawn
    const { value, label } = pointed ?? newest
    const [x, y] = [left(point?.ms ?? 0), top(value)]
    const selection = drag && { x: Math.min(drag.from, drag.to), width: Math.abs(drag.to - drag.from), height }
    setAttributes(box, { '--x': `${x.toFixed(1)}px`, '--y': `${y.toFixed(1)}px` })
    setAttributes(box, { '--width': `${width}px`, '--height': `${height}px` })
    patchChildren(getElement('marks'), [
      svg('svg', { 'aria-hidden': 'true' }, svg('rect', { ...selection, fill: 'var(--ink)', opacity: 0.08 })),
      el('div', { class: pointed ? 'level pointed' : 'level', hidden: y < 0 || y > height }, el('span', {}, label)),
      pointed && el('div', { class: 'hair' }),
      isInChart && text && el('p', { class: 'tip' }, text, pointed && '. Tap again to see the proof.'),
    ])
  }

  function openSelected(): void {
    const { entry } = selected ?? {}
    if (entry !== undefined) openRoundByNumber(page, 'first' in entry ? entry.first : entry.round)
  }

  /** Where a pointer is, pixels, and the point next to it. */
  function placeOf({ clientX }: PointerEvent): readonly [x: number, point: ChartPoint | undefined] {
    const x = Math.min(Math.max(0, clientX - box.getBoundingClientRect().left), drawn?.width ?? 0)
    return [x, drawn && findNearestPoint(points, drawn.timeAt(x))]
  }

  function onDown(event: PointerEvent): void {
    if (event.button !== 0) return
    const [x, point] = placeOf(event)
    drag = { from: x, to: x }
    const isNear = selected !== undefined && Math.abs((drawn?.left(selected.ms) ?? 0) - x) < TAP_TOLERANCE_PIXELS
    const isMarked = event.pointerType === 'touch' && (isNear || point === selected)
    isOpening = isMarked || event.pointerType !== 'touch'
    if (!isMarked) select(point)
  }

  function onMove(event: PointerEvent): void {
    const [x, point] = placeOf(event)
    if (drag !== undefined) {
      if (Math.abs(x - drag.from) < MIN_DRAG_PIXELS) return
      box.setPointerCapture(event.pointerId)
      drag = { ...drag, to: x }
    }
    select(point)
  }

  function endDrag(event: PointerEvent): void {
    const [x] = placeOf(event)
    const { from = x } = drag ?? {}
    drag = undefined
    select(selected)
    if (event.type === 'pointercancel' || drawn === undefined || Math.abs(x - from) < MIN_DRAG_PIXELS) return
    isOpening = false
    zoomTo({ fromMs: drawn.timeAt(Math.min(x, from)), toMs: drawn.timeAt(Math.max(x, from)) })
  }

  function onKey(event: KeyboardEvent): void {
    const all = visible()
    const at = all.findIndex((point) => point === selected)
    const actions: Readonly<Record<string, () => void>> = {
      ArrowLeft: () => goTo(all[(at === -1 ? all.length : at) - 1]),
      ArrowRight: () => goTo(all[at + 1]),
      Home: () => goTo(all[0]),
      End: () => goTo(all.at(-1)),
      Enter: openSelected,
      '+': () => zoomBy(0.5),
      '=': () => zoomBy(0.5),
      '-': () => zoomBy(2),
      Escape: () => zoomTo(),
    }
    const action = actions[event.key]
    if (action === undefined || event.ctrlKey || event.metaKey || event.altKey) return
    action()
    event.preventDefault()
  }

  function goTo(point: ChartPoint | undefined): void {
    if (point === undefined) return
    select(point)
    announce(describePoint(page, point))
  }

  /** Zooms around the selected point, or else around the middle. */
  function zoomBy(factor: number): void {
    const { fromMs, toMs } = getVisibleWindow(page)
    const shiftMs = selected === undefined ? 0 : selected.ms - (fromMs + toMs) / 2
    const full = getVisibleWindow({ ...page, zoom: null })
    // Once zoomed, the time before the selected range can be reached, too.
    const widest = page.zoom === null ? full : { ...full, fromMs: Math.min(full.fromMs, 2 * fromMs - toMs) }
    zoomTo(zoomWindow({ fromMs: fromMs + shiftMs, toMs: toMs + shiftMs }, factor, widest))
  }

  return { render, resize: draw }
}

function getVisibleWindow(state: PageState): TimeWindow {
  const { intervalMs, quietPeriodMs } = getConstants(state)
  // Later prices cannot be committed yet: the chart would end in a gap.
  return state.zoom?.window ?? computeWindow(state.range, state.rounds, state.nowMs - quietPeriodMs, intervalMs)
}

function toPriceLevel({ rounds }: PageState, { price }: RoundJson): PriceLevel {
  return { value: Number(price), label: formatDisplayPrice(price, chooseDecimalsForRounds(rounds)) }
}

function describePoint(page: Page, { entry }: ChartPoint): string {
  if ('price' in entry) return `${formatTime(Date.parse(entry.time), page.nowMs)}: ${toPriceLevel(page, entry).label}`
  const from = formatTime(entry.first * getConstants(page).intervalMs, page.nowMs)
  return `${from}: ${describeGap(entry, page.getFailureReason(entry.first))}`
}

/** The lowest and the highest price, or why they are not known. */
function describeExtent(state: PageState, extent: PriceExtent | undefined): string {
  const { zoom, isLoaded, tableError } = state
  const range = zoom === null ? '' : `${formatWindow(zoom.window)}: `
  if (!isLoaded || findUnloadedBeforeMs(state) !== undefined) {
    return `${range}${tableError === null ? 'loading…' : 'low and high unavailable'}`
  }
  if (extent === undefined) return `${range}no prices`
  const [low, high] = [extent.low, extent.high].map((round) => toPriceLevel(state, round).label)
  const isCut = extent.count >= MAX_LOADED_ROUNDS
  return `${range}${isCut ? `latest ${extent.count.toLocaleString('en')} prices, ` : ''}low ${low}, high ${high}`
}
