import { pathOf } from './api-client.ts'
import type { RoundJson } from './api-types.ts'
import { type Gap, chartPoints, rangeOf } from './chart-data.ts'
import { type Content, el } from './dom.ts'
import { MINUTE, ago, timeText, zoneOf } from './format.ts'
import { failedRound, gapText, lastShownRound } from './missing-rounds.ts'
import { linkedTime } from './page-link.ts'
import { LINES, type Page, type PageState, constantsOf, shownRounds } from './page-state.ts'
import { openPastPrices } from './past-prices.ts'
import { decimalsIn, displayPrice } from './price-text.ts'
import { openRound, openRoundNumber } from './round-details.ts'
import { checkState, rowOf } from './row-checker.ts'
import { signedDayState } from './signed-days.ts'
import { signersAt } from './signers.ts'
import { type Line, section, table } from './table-view.ts'

export const CHECK_TEXTS = {
  true: '✓ verified',
  unstored: 'not written',
  false: '✕ invalid',
  waiting: 'verifying…',
  failed: 'no proof',
} as const

/** The newest rounds: their prices, or that they have none. */
export function roundsSection(page: Page): HTMLElement {
  const { range, rounds, zoom, lines, nowMs } = page
  const signedDays = signedDaysButton(page)
  const entries = listedEntries(page)
  const shown = entries
    .slice(0, lines)
    .map((entry) => ('last' in entry ? gapLine(page, entry) : roundLine(page, entry)))
  const time = `Time (${zoneOf(nowMs)})`
  const showOlder = (): void => page.update({ lines: lines + 4 * LINES })
  // Spreadsheets know no time zones.
  const zone = zoneOf(nowMs) === 'UTC' ? '' : ' (times in UTC)'
  const text = `Download ${zoom === null ? rangeOf(range).name : 'this range'} for Excel${zone}`
  const spreadsheet = el('a', { id: 'spreadsheet', href: spreadsheetUrl(page), download: true }, text)
  return el('section', { 'aria-labelledby': 'rounds-title' }, [
    el('div', { class: 'title' }, el('h2', { id: 'rounds-title' }, 'Recent prices'), signedDays),
    table('rounds', { [time]: '', Price: 'number strong', 'Signed by': 'signed', Signatures: 'check' }, shown),
    entries.length > lines && [
      el('button', { type: 'button', id: 'older', onclick: showOlder }, 'Show older prices'),
      ' ',
    ],
    page.isLoaded && rounds.length > 0 && spreadsheet,
  ])
}

function signedDaysButton(page: Page): Content {
  const { text, isWell, falsePrice } = signedDayState(page)
  const onclick = (): void => (falsePrice === undefined ? openPastPrices(page) : openRound(page, falsePrice))
  const attributes = { type: 'button', id: 'signed-days', 'aria-haspopup': 'dialog', onclick }
  return text && el('button', { ...attributes, class: ['plain', isWell ? 'soft' : 'warn'] }, text)
}

/** The newest rounds that the chart shows, and the gaps between them: one entry more than there are lines. */
export function listedEntries(state: PageState): readonly (RoundJson | Gap)[] {
  const { fromMs = 0, toMs = Infinity } = state.zoom?.window ?? {}
  const first = Math.ceil(fromMs / constantsOf(state).intervalMs)
  const rounds = shownRounds(state).filter(({ startTime }) => Date.parse(startTime) < toMs)
  const points = chartPoints(rounds.slice(0, state.lines + 1), lastShownRound(state)).slice(-state.lines - 1)
  return points.toReversed().flatMap(({ entry }): readonly (RoundJson | Gap)[] => {
    if (!('last' in entry)) return entry.round < first ? [] : [entry]
    return entry.last < first ? [] : [{ ...entry, first: Math.max(first, entry.first) }]
  })
}

/** All prices that the chart shows. */
export function spreadsheetUrl({ pair, range, zoom, nowMs }: PageState): string {
  const { spanMs } = rangeOf(range)
  // To the minute, so that the link seldom changes.
  const rangeStart = spanMs === null ? null : linkedTime(nowMs - spanMs - (nowMs % MINUTE))
  const [from, to] = zoom === null ? [rangeStart] : [zoom.window.fromMs, zoom.window.toMs].map(linkedTime)
  return pathOf('./v1/rounds', { format: 'xlsx', pair, from, to })
}

function gapLine(page: Page, gap: Gap): Line {
  const { intervalMs } = constantsOf(page)
  // The newest price is in the line below.
  const cells =
    gap.last === failedRound(page)
      ? [`no price since ${timeText(Date.parse(page.rounds[0]?.time ?? ''), intervalMs, page.nowMs)}`]
      : [timeText(gap.first * intervalMs, intervalMs, page.nowMs), gapText(gap, '')]
  const button = { label: `${cells.join(', ')}. Show why`, open: () => openRoundNumber(page, gap.first) }
  return { key: String(gap.first), cells, state: 'missing', button }
}

function roundLine(page: Page, round: RoundJson): Line {
  const check = page.checker.check(rowOf(round))
  const price = displayPrice(round.price, decimalsIn(page.rounds))
  const time = timeText(Date.parse(round.time), constantsOf(page).intervalMs, page.nowMs)
  const count = check.result?.signers.length ?? 0
  // Former signers may be in no list any more.
  const of = Math.max(count, signersAt(page, Date.parse(round.startTime))?.length ?? 0)
  const state = checkState(check) === 'true' && round.unstored !== undefined ? 'unstored' : checkState(check)
  const cells = [time, price, check.result && `${count} of ${of}`, CHECK_TEXTS[state]]
  const label = `${time}, ${price}, ${CHECK_TEXTS[state]}. Show proposals and proofs`
  const button = { label, open: () => openRound(page, round) }
  return { key: String(round.round), cells, state, button, signed: { count, of } }
}

/** The last price of each exchange. @param notice - what the page says above: no other place repeats it */
export function sourcesSection({ network, pair, rounds, nowMs }: PageState, notice: string): Content {
  const sources = network?.sources.filter((source) => source.pair === pair) ?? []
  const lines = sources.map(({ name, price, time, problem }): Line => {
    if (problem !== null && !notice.includes(problem)) return { key: name, state: 'missing', cells: [name, problem] }
    const shown = price === null ? '–' : displayPrice(price, decimalsIn(rounds))
    const cells = [name, shown, time && ago(nowMs - Date.parse(time))]
    return { key: name, state: problem === null ? 'received' : 'behind', cells }
  })
  const columns = { Name: '', Price: 'number', Fetched: 'state' }
  return lines.length > 0 && section('sources', 'Sources', table('sources', columns, lines))
}
