import { buildPath } from '../state/api-client.ts'
import type { RoundJson } from '../state/api-types.ts'
import { type Gap, computeChartPoints, getTimeRange } from '../chart/chart-data.ts'
import { type Content, el } from '../ui/dom.ts'
import { MINUTE_MS, formatAge, formatRoundTime, formatTimeZone } from '../ui/format.ts'
import { findFailedRound, describeGap, getLastVisibleRound } from '../state/missing-rounds.ts'
import { formatLinkTime } from '../state/page-link.ts'
import { DEFAULT_TABLE_ROWS, type Page, type PageState, getConstants, getVisibleRounds } from '../state/page-state.ts'
import { openPastPrices } from './past-prices.ts'
import { chooseDecimalsForRounds, formatDisplayPrice } from '../ui/price-format.ts'
import { openPriceDialog, openRoundByNumber } from './price-dialog.ts'
import { getCheckState, roundToRow } from '../verification/row-checker.ts'
import { getSignedDayStatus } from './signed-days.ts'
import { getSignersAt } from '../signers/signer-status.ts'
import { type TableRow, createSection, createTable } from '../ui/table.ts'

export const CHECK_LABELS = {
  true: '✓ verified',
  unstored: 'not written',
  false: '✕ invalid',
  waiting: 'verifying…',
  failed: 'no proof',
} as const

/** The newest rounds: their prices, or that they have none. */
export function drawRecentPrices(page: Page): HTMLElement {
  const { range, rounds, zoom, tableRowCount: lines, nowMs } = page
  const signedDays = drawSignedDaysButton(page)
  const entries = listTableEntries(page)
  const shown = entries
    .slice(0, lines)
    .map((entry) => ('last' in entry ? toGapRow(page, entry) : toPriceRow(page, entry)))
  const time = `Time (${formatTimeZone(nowMs)})`
  const showOlder = (): void => page.update({ tableRowCount: lines + 4 * DEFAULT_TABLE_ROWS })
  // Spreadsheets know no time zones.
  const zone = formatTimeZone(nowMs) === 'UTC' ? '' : ' (times in UTC)'
  const text = `Download ${zoom === null ? getTimeRange(range).name : 'this range'} for Excel${zone}`
  const spreadsheet = el('a', { id: 'spreadsheet', href: buildSpreadsheetUrl(page), download: true }, text)
  return el('section', { 'aria-labelledby': 'rounds-title' }, [
    el('div', { class: 'title' }, el('h2', { id: 'rounds-title' }, 'Recent prices'), signedDays),
    createTable('rounds', { [time]: '', Price: 'number strong', 'Signed by': 'signed', Signatures: 'check' }, shown),
    entries.length > lines && [
      el('button', { type: 'button', id: 'older', onclick: showOlder }, 'Show older prices'),
      ' ',
    ],
    page.isLoaded && rounds.length > 0 && spreadsheet,
  ])
}

function drawSignedDaysButton(page: Page): Content {
  const { text, isWell, falsePrice } = getSignedDayStatus(page)
  const onclick = (): void => (falsePrice === undefined ? openPastPrices(page) : openPriceDialog(page, falsePrice))
  const attributes = { type: 'button', id: 'signed-days', 'aria-haspopup': 'dialog', onclick }
  return text && el('button', { ...attributes, class: ['plain', isWell ? 'soft' : 'warn'] }, text)
}

/** The newest rounds that the chart shows, and the gaps between them: one entry more than there are lines. */
export function listTableEntries(state: PageState): readonly (RoundJson | Gap)[] {
  const { fromMs = 0, toMs = Infinity } = state.zoom?.window ?? {}
  const first = Math.ceil(fromMs / getConstants(state).intervalMs)
  const rounds = getVisibleRounds(state).filter(({ startTime }) => Date.parse(startTime) < toMs)
  const points = computeChartPoints(rounds.slice(0, state.tableRowCount + 1), getLastVisibleRound(state)).slice(
    -state.tableRowCount - 1,
  )
  return points.toReversed().flatMap(({ entry }): readonly (RoundJson | Gap)[] => {
    if (!('last' in entry)) return entry.round < first ? [] : [entry]
    return entry.last < first ? [] : [{ ...entry, first: Math.max(first, entry.first) }]
  })
}

/** All prices that the chart shows. */
export function buildSpreadsheetUrl({ pair, range, zoom, nowMs }: PageState): string {
  const { spanMs } = getTimeRange(range)
  // To the minute, so that the link seldom changes.
  const rangeStart = spanMs === null ? null : formatLinkTime(nowMs - spanMs - (nowMs % MINUTE_MS))
  const [from, to] = zoom === null ? [rangeStart] : [zoom.window.fromMs, zoom.window.toMs].map(formatLinkTime)
  return buildPath('./v1/rounds', { format: 'xlsx', pair, from, to })
}

function toGapRow(page: Page, gap: Gap): TableRow {
  const { intervalMs } = getConstants(page)
  // The newest price is in the line below.
  const cells =
    gap.last === findFailedRound(page)
      ? [`no price since ${formatRoundTime(Date.parse(page.rounds[0]?.time ?? ''), intervalMs, page.nowMs)}`]
      : [formatRoundTime(gap.first * intervalMs, intervalMs, page.nowMs), describeGap(gap, '')]
  const button = { label: `${cells.join(', ')}. Show why`, open: () => openRoundByNumber(page, gap.first) }
  return { key: String(gap.first), cells, state: 'missing', button }
}

function toPriceRow(page: Page, round: RoundJson): TableRow {
  const check = page.checker.check(roundToRow(round))
  const price = formatDisplayPrice(round.price, chooseDecimalsForRounds(page.rounds))
  const time = formatRoundTime(Date.parse(round.time), getConstants(page).intervalMs, page.nowMs)
  const count = check.result?.signers.length ?? 0
  // Former signers may be in no list any more.
  const of = Math.max(count, getSignersAt(page, Date.parse(round.startTime))?.length ?? 0)
  const state = getCheckState(check) === 'true' && round.unstored !== undefined ? 'unstored' : getCheckState(check)
  const cells = [time, price, check.result && `${count} of ${of}`, CHECK_LABELS[state]]
  const label = `${time}, ${price}, ${CHECK_LABELS[state]}. Show proposals and proofs`
  const button = { label, open: () => openPriceDialog(page, round) }
  return { key: String(round.round), cells, state, button, signed: { count, of } }
}

/** The last price of each exchange. @param notice - what the page says above: no other place repeats it */
export function drawSourceTable({ network, pair, rounds, nowMs }: PageState, notice: string): Content {
  const sources = network?.sources.filter((source) => source.pair === pair) ?? []
  const lines = sources.map(({ name, price, time, problem }): TableRow => {
    if (problem !== null && !notice.includes(problem)) return { key: name, state: 'missing', cells: [name, problem] }
    const shown = price === null ? '–' : formatDisplayPrice(price, chooseDecimalsForRounds(rounds))
    const cells = [name, shown, time && formatAge(nowMs - Date.parse(time))]
    return { key: name, state: problem === null ? 'received' : 'behind', cells }
  })
  const columns = { Name: '', Price: 'number', Fetched: 'state' }
  return lines.length > 0 && createSection('sources', 'Sources', createTable('sources', columns, lines))
}
