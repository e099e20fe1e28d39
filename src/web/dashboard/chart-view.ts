import { counted } from '../../lib/text.ts'
import type { RoundJson } from './api-types.ts'
import {
  type Extent,
  type Gap,
  type Point,
  RANGES,
  ROUNDS_LIMIT,
  type RangeId,
  type TimeWindow,
  chartPoints,
  chartSummary,
  extentOf,
  windowOf,
  zoomed,
} from './chart-data.ts'
import { announce, byId, el, setText } from './dom.ts'
import { duration, formatTime, formatWindow } from './format.ts'
import { type FailureReasons, gapText, lastShownRound } from './missing-rounds.ts'
import { networkNow } from './network-time.ts'
import { nextPrice } from './next-price.ts'
import { EMPTY_STATE, type PageState, hasFewPrices, missingBefore, shownRounds } from './page-state.ts'
import { type Level, createPriceChart } from './price-chart.ts'
import { decimalsIn, displayPrice } from './price-text.ts'
import { absenceText } from './signers.ts'

interface ChartViewListeners {
  readonly onRange: (range: RangeId) => void
  /** @param window - undefined to show the whole range again */
  readonly onZoom: (window: TimeWindow | undefined) => void
  /** @param round - its number */
  readonly onOpen: (round: number) => void
}

/**
 * Shows the chart with its range buttons, keyboard control and the selected price.
 *
 * @returns `resize`: draws the chart for a new size of its element at once
 */
export function createChartView(reasons: FailureReasons, { onRange, onZoom, onOpen }: ChartViewListeners) {
  const box = byId('chart', HTMLElement)
  const ranges = byId('ranges', HTMLFieldSetElement)
  const reset = byId('zoom-reset', HTMLButtonElement)
  const chart = createPriceChart(box, { onPoint: select, onSelect: onZoom, onClick: openSelected })
  let state: PageState = EMPTY_STATE
  let points: readonly Point[] = []
  /** The newest round that should have a price. */
  let ended = 0
  let drawn: { readonly points: readonly Point[]; readonly window: TimeWindow } | undefined
  let extent: Extent | undefined
  /** Where the pointer or the keyboard is. */
  let selected: Point | undefined
  for (const { id, label, name } of RANGES) {
    const input = el('input', { type: 'radio', name: 'range', value: id, 'aria-label': name })
    input.addEventListener('change', () => onRange(id))
    ranges.append(el('label', {}, input, el('span', {}, label)))
  }
  reset.addEventListener('click', () => onZoom(undefined))
  box.addEventListener('keydown', onKey)
  box.addEventListener('blur', () => select(undefined))

  function render(next: PageState, nowMs: number): void {
    renderFew(next, nowMs)
    for (const input of ranges.querySelectorAll('input')) {
      input.checked = next.zoom === null && input.value === next.range
    }
    // Rounds of less than a minute have prices between the minutes.
    byId('at', HTMLInputElement).step = (next.network?.constants?.intervalMs ?? 0) % 60_000 === 0 ? '60' : '1'
    const shown = shownRounds(next)
    const nextEnded = lastShownRound(next, nowMs)
    const isNew = shown !== shownRounds(state) || nextEnded !== ended
    state = next
    ended = nextEnded
    if (isNew) {
      points = chartPoints(shown, ended)
      selected = points.find(({ ms }) => ms === selected?.ms)
    }
    draw()
    // The reason for a gap may have arrived.
    select(selected)
  }

  function openSelected(): void {
    const { entry } = selected ?? {}
    if (entry !== undefined) onOpen('first' in entry ? entry.first : entry.round)
  }

  function draw(): void {
    const window = shownWindow()
    reset.hidden = state.zoom === null
    if (isDrawn(window)) return
    drawn = { points, window }
    extent = extentOf(shownRounds(state), window)
    const newest = extent?.last ?? state.rounds[0]
    if (newest === undefined) return
    const { low = newest, high = newest } = extent ?? {}
    chart.show({ points, window, extent: [Number(low.price), Number(high.price)], newest: levelOf(newest) })
    setText(byId('chart-summary', HTMLElement), chartSummary(extent))
    if (!visible().includes(selected as Point)) selected = undefined
  }

  /** Whether the chart would look the same if it was drawn again. */
  function isDrawn({ fromMs, toMs }: TimeWindow): boolean {
    if (drawn?.points !== points) return false
    const { window } = drawn
    const pixelMs = (toMs - fromMs) / Math.max(1, box.clientWidth)
    return Math.abs(fromMs - window.fromMs) < pixelMs && Math.abs(toMs - window.toMs) < pixelMs
  }

  function shownWindow(): TimeWindow {
    return state.zoom?.window ?? fullWindow()
  }

  function fullWindow(): TimeWindow {
    const { network, range, rounds } = state
    const { intervalMs = 0, quietPeriodMs = 0 } = network?.constants ?? {}
    // Later prices cannot be committed yet: the chart would end in a gap.
    return windowOf(range, rounds, networkNow() - quietPeriodMs, intervalMs)
  }

  /** What can be zoomed out to: once zoomed, also the time before the selected range. */
  function widestWindow(): TimeWindow {
    const { fromMs, toMs } = fullWindow()
    const { zoom } = state
    if (zoom === null) return { fromMs, toMs }
    return { fromMs: Math.min(fromMs, 2 * zoom.window.fromMs - zoom.window.toMs), toMs }
  }

  /** Selects a point, and shows it; without one, the range of the prices. */
  function select(point: Point | undefined): void {
    const { entry } = point ?? {}
    selected = point
    const level = entry !== undefined && 'price' in entry ? levelOf(entry) : undefined
    const text = entry && textOf(entry)
    // A text above the chart would move it under the finger.
    const isTouched = matchMedia('(hover: none)').matches
    const hint = isTouched && level !== undefined ? '. Tap again for its proof.' : ''
    const isInChart = isTouched || level === undefined
    chart.mark(point && { point, level, text: isInChart ? `${text}${hint}` : undefined })
    setText(byId('readout', HTMLElement), text === undefined || isInChart ? extentText() : text)
  }

  /** The lowest and the highest price, or why they are not known. */
  function extentText(): string {
    const { zoom, isLoaded, tableError } = state
    const range = zoom === null ? '' : `${formatWindow(zoom.window)}: `
    if (!isLoaded || missingBefore(state, networkNow()) !== undefined) {
      return `${range}${tableError === null ? 'loading…' : 'low and high are not known'}`
    }
    if (extent === undefined) return `${range}no prices`
    const [low, high] = [extent.low, extent.high].map(priceText)
    const isCut = extent.count >= ROUNDS_LIMIT
    return `${range}${isCut ? `newest ${extent.count.toLocaleString('en')} prices, ` : ''}low ${low}, high ${high}`
  }

  function visible(): readonly Point[] {
    const { fromMs, toMs } = shownWindow()
    return points.filter(({ ms }) => ms >= fromMs && ms <= toMs)
  }

  function zoomBy(factor: number): void {
    onZoom(zoomed(centredWindow(), factor, widestWindow()))
  }

  function onKey(event: KeyboardEvent): void {
    if (event.ctrlKey || event.metaKey || event.altKey) return
    const actions: Readonly<Record<string, () => void>> = {
      ArrowLeft: () => goTo((all, at) => all[(at === -1 ? all.length : at) - 1]),
      ArrowRight: () => goTo((all, at) => all[at + 1]),
      Home: () => goTo((all) => all[0]),
      End: () => goTo((all) => all.at(-1)),
      Enter: openSelected,
      '+': () => zoomBy(0.5),
      '=': () => zoomBy(0.5),
      '-': () => zoomBy(2),
      Escape: () => onZoom(undefined),
    }
    const action = actions[event.key]
    if (action === undefined) return
    action()
    event.preventDefault()
  }

  /** @param choose - one of the visible points. `at`: where the selected one is; -1 without one */
  function goTo(choose: (all: readonly Point[], at: number) => Point | undefined): void {
    const all = visible()
    const point = choose(all, all.indexOf(selected as Point))
    if (point === undefined) return
    select(point)
    announce(textOf(point.entry))
  }

  /** The window with the selected point in its middle. */
  function centredWindow(): TimeWindow {
    const window = shownWindow()
    if (selected === undefined) return window
    const half = (window.toMs - window.fromMs) / 2
    return { fromMs: selected.ms - half, toMs: selected.ms + half }
  }

  function priceText({ price }: RoundJson): string {
    return displayPrice(price, decimalsIn(state.rounds))
  }

  function levelOf(round: RoundJson): Level {
    return { value: Number(round.price), label: priceText(round) }
  }

  function textOf(entry: RoundJson | Gap): string {
    const { pair, network } = state
    if (!('first' in entry)) return `${formatTime(Date.parse(entry.time), networkNow())}: ${priceText(entry)}`
    const from = formatTime(entry.first * (network?.constants?.intervalMs ?? 0), networkNow())
    return `${from}: ${gapText(entry, reasons.textOf(pair ?? '', entry.first))}`
  }

  return { render, resize: chart.resize }
}

/** Instead of a chart with one or two points: when the next price comes, and how to get prices more often. */
function renderFew(state: PageState, nowMs: number): void {
  const { network } = state
  const isFew = hasFewPrices(state)
  const { phase, leftMs = 0, dots = [] } = nextPrice(state, nowMs) ?? {}
  byId('few', HTMLElement).hidden = !isFew || state.connection === 'lost'
  for (const id of ['chart', 'chart-tools']) byId(id, HTMLElement).hidden = isFew
  if (!isFew) return
  const missing = (network?.constants?.minimumSigners ?? 0) - dots.filter((dot) => dot === 'signed').length
  const text =
    leftMs === null ? `needs ${counted(missing, 'more signature')}` : `is expected in ${duration(leftMs + 999)}`
  const absence = phase === 'blocked' ? absenceText(state, nowMs) : ''
  setText(byId('few-next', HTMLElement), absence || `The next price ${text}.`)
  // No advice to beginners while something is wrong.
  byId('few-help', HTMLElement).hidden = absence !== ''
  byId('few-slow', HTMLElement).hidden = (network?.constants?.intervalMs ?? 0) <= 60_000
}
