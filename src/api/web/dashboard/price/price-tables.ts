/** The tables of recent prices and of sources, below the chart. */

import { buildPath } from '../../site/api-client.ts'
import type { RoundJson } from '../../site/api-types.ts'
import { formatLinkTime } from '../../site/page-link.ts'
import { getTimeRange } from '../../site/time-ranges.ts'
import { type Content, el } from '../../site/ui/dom.ts'
import { type Gap, describeGap } from '../../site/ui/gap.ts'
import { type HtmlRow, createSection, createHtmlTable } from '../../site/ui/html-table.ts'
import { chooseDecimalsForRounds, formatDisplayPrice } from '../../site/ui/price-format.ts'
import { MINUTE_MS, formatAge, formatRoundTime, formatTimeZone } from '../../site/ui/time-format.ts'
import { computeChartPoints, isGap } from '../chart/chart-data.ts'
import { getSignersAt } from '../signers/signer-status.ts'
import { findLatestMissedRound, getLastPastDueRoundInWindow } from '../state/missing-rounds.ts'
import { type Page, type PageState, getSettings, getVisibleRounds } from '../state/page-state.ts'
import { roundToRow } from '../verification/row-checker.ts'
import { openPastPrices } from './past-prices.ts'
import { openPriceDialog, openRoundByNumber } from './price-dialog.ts'
import { getTableStatus } from './price-verdict.ts'
import { findSignedDayStatus } from './signed-days.ts'

/** How many rows the "Show older prices" button adds. */
const OLDER_ROWS_PER_CLICK = 20

/** Draws the table of the newest rounds. Consecutive rounds without a price share one row. */
export function drawRecentPrices(page: Page): HTMLElement {
  const { tableRowCount } = page
  const header = el('div', { class: 'title' }, [
    el('h2', { id: 'rounds-title' }, 'Recent prices'),
    drawSignedDaysButton(page),
  ])

  const entries = listTableEntries(page)
  const rows = entries
    .slice(0, tableRowCount)
    .map((entry) => (isGap(entry) ? toGapRow(page, entry) : toPriceRow(page, entry)))
  // Each header maps to its column's CSS classes.
  const columns = {
    [`Time (${formatTimeZone(page.nowMs)})`]: '',
    Price: 'number strong',
    // For example `3 of 4`.
    'Signed by': 'signature-count',
    // Whether the signatures are valid, for example `✓ verified`.
    Signatures: 'price-status',
  }

  const hasOlderEntries = entries.length > tableRowCount
  const showOlder = (): void => page.update({ tableRowCount: tableRowCount + OLDER_ROWS_PER_CLICK })
  return el('section', { 'aria-labelledby': 'rounds-title' }, [
    header,
    createHtmlTable('rounds', columns, rows),
    hasOlderEntries && [el('button', { type: 'button', id: 'older', onclick: showOlder }, 'Show older prices'), ' '],
    page.isLoaded && page.rounds.length > 0 && drawSpreadsheetLink(page),
  ])
}

/**
 * Draws a button whose label states which prices can no longer change. Clicking it opens the calendar, or the dialog of an
 * invalid price if the page has found one.
 */
function drawSignedDaysButton(page: Page): Content {
  const status = findSignedDayStatus(page)
  if (status === undefined) return null

  const { text, isHealthy, invalidRound } = status
  const onclick = (): void => {
    if (invalidRound === undefined) openPastPrices(page)
    else openPriceDialog(page, invalidRound)
  }
  const attributes = { type: 'button', id: 'signed-days', 'aria-haspopup': 'dialog', onclick }
  return el('button', { ...attributes, class: ['plain', isHealthy ? 'soft' : 'warn'] }, text)
}

/**
 * Lists the newest rounds and gaps in the chart's window, newest first. If there are enough, the list has one more entry than
 * the table has rows, which tells the caller that older entries exist.
 */
export function listTableEntries(state: PageState): readonly (RoundJson | Gap)[] {
  const { fromMs = 0, toMs = Infinity } = state.zoom?.window ?? {}
  const firstRoundInWindow = Math.ceil(fromMs / getSettings(state).intervalMs)
  const maxEntries = state.tableRowCount + 1

  const rounds = getVisibleRounds(state).filter(({ startTime }) => Date.parse(startTime) < toMs)
  const points = computeChartPoints(rounds.slice(0, maxEntries), getLastPastDueRoundInWindow(state))

  const entries: (RoundJson | Gap)[] = []
  for (const { entry } of points.slice(-maxEntries).toReversed()) {
    const lastRound = isGap(entry) ? entry.last : entry.round
    if (lastRound < firstRoundInWindow) continue

    if (isGap(entry)) {
      // Cut off the part of the gap that lies before the window.
      entries.push({ ...entry, first: Math.max(firstRoundInWindow, entry.first) })
    } else {
      entries.push(entry)
    }
  }
  return entries
}

function drawSpreadsheetLink(state: PageState): HTMLElement {
  const period = state.zoom === null ? getTimeRange(state.range).name : 'this range'
  // Spreadsheets have no time zones, so the file's times are in UTC.
  const zoneNote = formatTimeZone(state.nowMs) === 'UTC' ? '' : ' (times in UTC)'
  const attributes = { id: 'spreadsheet', href: buildSpreadsheetUrl(state), download: true }
  return el('a', attributes, `Download ${period} for Excel${zoneNote}`)
}

/** Builds the URL of a spreadsheet with all prices that the chart shows. */
export function buildSpreadsheetUrl({ pair, range, zoom, nowMs }: PageState): string {
  const { spanMs } = getTimeRange(range)
  let from: string | undefined
  let to: string | undefined
  if (zoom !== null) {
    from = formatLinkTime(zoom.window.fromMs)
    to = formatLinkTime(zoom.window.toMs)
  } else if (spanMs !== null) {
    // Round down to the minute, so that the link doesn't change on every render.
    const currentMinuteMs = nowMs - (nowMs % MINUTE_MS)
    from = formatLinkTime(currentMinuteMs - spanMs)
  }
  return buildPath('./v1/rounds', { format: 'xlsx', pair, from, to })
}

function toGapRow(page: Page, gap: Gap): HtmlRow {
  const cells = formatGapCells(page, gap)
  const button = { label: `${cells.join(', ')}. Show why`, open: () => openRoundByNumber(page, gap.first) }
  return { key: String(gap.first), cells, state: 'missing', button }
}

function formatGapCells(state: PageState, gap: Gap): readonly string[] {
  const { intervalMs } = getSettings(state)
  const continuesUntilNow = gap.last === findLatestMissedRound(state)
  if (continuesUntilNow) {
    // Use the time of the latest price, so that it matches the row below.
    const latestPriceMs = Date.parse(state.rounds[0]?.time ?? '')
    return [`no price since ${formatRoundTime(latestPriceMs, intervalMs, state.nowMs)}`]
  }
  return [formatRoundTime(gap.first * intervalMs, intervalMs, state.nowMs), describeGap(gap, '')]
}

function toPriceRow(page: Page, round: RoundJson): HtmlRow {
  const check = page.checker.check(roundToRow(round))
  const { state, status } = getTableStatus(check, round.unstored === undefined)
  const signatureCount = check.result?.signers.length ?? 0

  const price = formatDisplayPrice(round.price, chooseDecimalsForRounds(page.rounds))
  const time = formatRoundTime(Date.parse(round.time), getSettings(page).intervalMs, page.nowMs)
  // Former signers may no longer be listed, so a row can have more signatures than its round has known signers.
  const signerCount = Math.max(signatureCount, getSignersAt(page, Date.parse(round.startTime))?.length ?? 0)

  return {
    key: String(round.round),
    cells: [time, price, check.result && `${signatureCount} of ${signerCount}`, status],
    state,
    button: {
      label: `${time}, ${price}, ${status}. Show proposals and proofs`,
      open: () => openPriceDialog(page, round),
    },
    signatures: { count: signatureCount, signerCount },
  }
}

/**
 * Draws the table with the latest price from each of this node's sources.
 *
 * @param notice - the warning at the top of the page. The table doesn't repeat a source's problem if this warning includes it.
 */
export function drawSourceTable({ network, pair, rounds, nowMs }: PageState, notice: string): Content {
  const sources = network?.sources.filter((source) => source.pair === pair) ?? []
  if (sources.length === 0) return null

  const rows = sources.map(({ name, price, time, problem }): HtmlRow => {
    if (problem !== null && !notice.includes(problem)) return { key: name, state: 'missing', cells: [name, problem] }
    const formattedPrice = price === null ? '–' : formatDisplayPrice(price, chooseDecimalsForRounds(rounds))
    const age = time && formatAge(nowMs - Date.parse(time))
    // The stylesheet gives the state `behind` a warning color. It is borrowed from the table of nodes, where it means lagging.
    const state = problem === null ? 'received' : 'behind'
    return { key: name, state, cells: [name, formattedPrice, age] }
  })
  const columns = { Name: '', Price: 'number', Fetched: 'state' }
  return createSection('sources', 'Sources', createHtmlTable('sources', columns, rows))
}
