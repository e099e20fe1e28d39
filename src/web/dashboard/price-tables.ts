import { pathOf } from './api-client.ts'
import type { PendingStatement, PriceJson, RoundJson } from './api-types.ts'
import { type Gap, chartPoints, rangeOf } from './chart-data.ts'
import { type Content, el } from './dom.ts'
import { MINUTE, ago, duration, signerText, timeCell, timeText, zoneOf } from './format.ts'
import { failedRound, gapText, lastShownRound } from './missing-rounds.ts'
import { linkedTime } from './page-link.ts'
import { LINES, type Page, type PageState, constantsOf, quietLeftMs, shownRounds } from './page-state.ts'
import { decimalsIn, displayPrice } from './price-text.ts'
import { openRound, openRoundNumber, statementContent } from './round-details.ts'
import { checkState, rowOf, rowOfPrice } from './row-checker.ts'
import { daysContent, signedDayState } from './signed-days.ts'
import { signersAt } from './signers.ts'
import { type Line, section, signerCell, table } from './table-view.ts'

const CHECK_TEXTS = {
  true: '✓ verified',
  unstored: 'not stored',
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
  const time = `Time ${zoneOf(nowMs)}`
  const showOlder = (): void => page.update({ lines: lines + 4 * LINES })
  // Spreadsheets know no time zones.
  const zone = zoneOf(nowMs) === 'UTC' ? '' : ' (times in UTC)'
  const text = `Spreadsheet of ${zoom === null ? rangeOf(range).name : 'this range'}${zone}`
  const spreadsheet = el('a', { id: 'spreadsheet', href: spreadsheetUrl(page), download: true }, text)
  return el('section', { 'aria-labelledby': 'rounds-title' }, [
    el('div', { class: 'title' }, el('h2', { id: 'rounds-title' }, 'Prices'), signedDays),
    table('rounds', { [time]: '', Price: 'number strong', 'Signed by': 'signed', 'In your browser': 'check' }, shown),
    entries.length > lines && [el('button', { type: 'button', id: 'older', onclick: showOlder }, 'Older prices'), ' '],
    page.isLoaded && rounds.length > 0 && spreadsheet,
  ])
}

function signedDaysButton(page: Page): Content {
  const { text, isWell, falsePrice } = signedDayState(page)
  const onclick = (): void => (falsePrice === undefined ? page.open(daysContent) : openRound(page, falsePrice))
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
  const button = { label: `${cells.join(', ')}: reasons`, open: () => openRoundNumber(page, gap.first) }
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
  const label = `${time}, ${price}, ${CHECK_TEXTS[state]}: proposals and proofs`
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
  const columns = { Name: '', Price: 'number', Received: 'state' }
  return lines.length > 0 && section('sources', 'Sources', table('sources', columns, lines))
}

/** Single statements: those that collect signatures, then the newest committed ones. */
export function statementsTable(page: Page): HTMLElement {
  const { statements, prices, network, nowMs } = page
  const lineOf = (statement: PendingStatement | PriceJson, state: string, text: string): Line => {
    const { id, pair, price, round, observedTime, proposer, signers } = statement
    const [shown, time] = [displayPrice(price), timeCell(Date.parse(observedTime), nowMs)]
    const cells = [time, pair, shown, text, String(signers.length), signerCell(proposer, network?.names), String(round)]
    const label = `${time}, ${pair} ${shown} by ${signerText(proposer, network?.names)}, ${text}: details`
    return { key: id, state, cells, button: { label, open: () => page.open((now) => statementContent(now, id)) } }
  }
  const columns = {
    [`Observed ${zoneOf(nowMs)}`]: '',
    Pair: '',
    Price: 'number strong',
    State: 'check',
    Signatures: 'number',
    Proposer: 'who',
    Round: 'number',
  }
  const pending = statements.filter(({ id }) => !prices.some((price) => price.id === id))
  return table('statements', columns, [
    ...pending.map((each) => lineOf(each, each.phase, phaseText(each, quietLeftMs(page, each)))),
    ...prices.map((price) => {
      const state = checkState(page.checker.check(rowOfPrice(price)))
      return lineOf(price, state, `${CHECK_TEXTS[state]}${price.disputed ? ', disputed' : ''}`)
    }),
  ])
}

function phaseText({ phase, minimum, leftOut }: PendingStatement, leftMs: number): string {
  if (leftOut !== undefined) return leftOut === 'late' ? 'left out: came late' : 'left out: edge of the range'
  if (phase === 'parked') return 'rejected by the database'
  if (leftMs === Infinity) return `waits for a quorum of ${minimum}`
  return leftMs > 0 ? `stored in ${duration(leftMs + 999)}` : 'being stored'
}
