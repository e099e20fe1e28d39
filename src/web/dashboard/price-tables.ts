import type { Network, PendingStatement, PriceJson, RoundJson } from './api-types.ts'
import { type Gap, type RangeId, type TimeWindow, rangeOf } from './chart-data.ts'
import { byId, setAttributes, setText } from './dom.ts'
import { type SignerNames, duration, signerText, timeCell, zoneOf } from './format.ts'
import { failedRound, gapText, lastShownRound, withGaps } from './missing-rounds.ts'
import { linkedTime } from './page-link.ts'
import { type PageState, shownRounds } from './page-state.ts'
import { decimalsIn, displayPrice } from './price-text.ts'
import { type RowCheck, type RowChecker, rowOf, rowOfPrice } from './row-checker.ts'
import { signersAt } from './signers.ts'
import { type Line, findTable, signerCell } from './table-view.ts'

/**
 * Shows the newest rounds: their prices, or that they have none.
 *
 * @param onOpen - called with the number of a round
 */
export function createRoundsView(checker: RowChecker, onOpen: (round: number) => void) {
  const showLines = findTable('rounds', { onOpen: (key) => onOpen(Number(key)) })
  return (state: PageState, nowMs: number): void => {
    const { network, pair, range, rounds, zoom, lines } = state
    const constants = network?.constants ?? null
    if (network === null || constants === null || pair === null) return
    const { intervalMs } = constants
    const entries = listedEntries(state, nowMs)
    const decimals = decimalsIn(rounds)
    showLines(
      entries.slice(0, lines).map((entry): Line => {
        if ('last' in entry) {
          // The newest price is in the line below.
          if (entry.last === failedRound(state, nowMs))
            return gapLine(entry, [`no price since ${timeText(Date.parse(rounds[0]?.time ?? ''), intervalMs, nowMs)}`])
          return gapLine(entry, [timeText(entry.first * intervalMs, intervalMs, nowMs), gapText(entry, '')])
        }
        const price = displayPrice(entry.price, decimals)
        const time = timeText(Date.parse(entry.time), intervalMs, nowMs)
        return roundLine(entry, checker.check(rowOf(entry)), { network, price, time })
      }),
    )
    byId('older', HTMLElement).hidden = entries.length <= lines
    const spreadsheet = byId('spreadsheet', HTMLAnchorElement)
    spreadsheet.hidden = rounds.length === 0
    // Spreadsheets know no time zones.
    const zone = zoneOf(nowMs) === 'UTC' ? '' : ' (times in UTC)'
    setText(spreadsheet, `Spreadsheet of ${zoom === null ? rangeOf(range).name : 'this range'}${zone}`)
    setAttributes(spreadsheet, { href: spreadsheetUrl(pair, zoom?.window ?? range, nowMs) })
  }
}

/** The newest rounds that the chart shows, and the gaps between them: one entry more than there are lines. */
export function listedEntries(state: PageState, nowMs: number): readonly (RoundJson | Gap)[] {
  const { network, zoom, lines } = state
  const { intervalMs = 1 } = network?.constants ?? {}
  const { fromMs = 0, toMs = Infinity } = zoom?.window ?? {}
  const first = Math.ceil(fromMs / intervalMs)
  const rounds = shownRounds(state).filter(({ startTime }) => Date.parse(startTime) < toMs)
  return withGaps(rounds, lastShownRound(state, nowMs), lines + 1).flatMap((entry): readonly (RoundJson | Gap)[] => {
    if (!('last' in entry)) return entry.round < first ? [] : [entry]
    return entry.last < first ? [] : [{ ...entry, first: Math.max(first, entry.first) }]
  })
}

/** With seconds if rounds are shorter than minutes. */
export function timeText(ms: number, intervalMs: number, nowMs: number): string {
  const time = timeCell(ms, nowMs)
  return intervalMs % 60_000 === 0 ? time.replace(/(:\d\d):\d\d/, '$1') : time
}

/** All prices that the chart shows. */
export function spreadsheetUrl(pair: string, shown: RangeId | TimeWindow, nowMs: number): string {
  const query = new URLSearchParams({ format: 'xlsx', pair })
  if (typeof shown === 'object') {
    query.set('from', linkedTime(shown.fromMs))
    query.set('to', linkedTime(shown.toMs))
  } else {
    const { spanMs } = rangeOf(shown)
    // To the minute, so that the link seldom changes.
    if (spanMs !== null) query.set('from', `${new Date(nowMs - spanMs).toISOString().slice(0, 16)}Z`)
  }
  return `./v1/rounds?${query.toString()}`
}

function gapLine({ first }: Gap, cells: readonly string[]): Line {
  return { key: String(first), cells, state: 'missing', label: `${cells.join(', ')}: reasons` }
}

function roundLine(
  round: RoundJson,
  check: RowCheck,
  { network, price, time }: { readonly network: Network; readonly price: string; readonly time: string },
): Line {
  const count = check.kind === 'checked' ? check.result.signers.length : 0
  // Former signers may be in no list any more.
  const of = Math.max(count, signersAt(network, Date.parse(round.startTime))?.length ?? 0)
  const isValid = check.kind === 'checked' && check.result.fault === undefined
  const state = isValid && round.unstored !== undefined ? 'unstored' : stateOf(check)
  const text = CHECK_TEXTS[state] ?? ''
  return {
    key: String(round.round),
    cells: [time, price, check.kind === 'checked' ? `${count} of ${of}` : '', text],
    state,
    label: `${time}, ${price}, ${text}: proposals and proofs`,
    signed: { count, of },
  }
}

/** For the style sheet, and for {@link CHECK_TEXTS}. */
function stateOf(check: RowCheck): string {
  return check.kind === 'checked' ? String(check.result.fault === undefined) : check.kind
}

const CHECK_TEXTS: Readonly<Record<string, string>> = {
  true: '✓ verified',
  unstored: 'not stored',
  false: '✕ invalid',
  waiting: 'verifying…',
  failed: 'no proof',
}

/** Shows single statements: those that collect signatures, then the newest committed ones. */
export function createStatementsView(checker: RowChecker, onOpen: (id: string) => void) {
  const showLines = findTable('statements', { onOpen })
  return ({ statements, statementsAtMs, prices, network }: PageState, nowMs: number): void => {
    const names = network?.names
    const committed = new Set(prices.map(({ id }) => id))
    showLines([
      ...statements
        .filter(({ id }) => !committed.has(id))
        .map((pending) => {
          const state = phaseText(pending, nowMs - statementsAtMs)
          const line = lineOf(pending, state, names, nowMs)
          return Object.assign(line, { state: pending.phase })
        }),
      ...prices.map((price) => priceLine(price, checker.check(rowOfPrice(price)), names, nowMs)),
    ])
  }
}

function priceLine(price: PriceJson, check: RowCheck, names: SignerNames | undefined, nowMs: number): Line {
  const state = stateOf(check)
  const text = `${CHECK_TEXTS[state] ?? ''}${price.disputed ? ', disputed' : ''}`
  return { ...lineOf(price, text, names, nowMs), state }
}

function lineOf(
  { id, pair, price, round, observedTime, proposer, signers }: PendingStatement | PriceJson,
  state: string,
  names: SignerNames | undefined,
  nowMs: number,
): Line {
  const [shown, by] = [displayPrice(price), signerText(proposer, names)]
  const time = timeCell(Date.parse(observedTime), nowMs)
  return {
    key: id,
    cells: [time, pair, shown, state, String(signers.length), signerCell(proposer, names), String(round)],
    label: `${time}, ${pair} ${shown} by ${by}, ${state}: details`,
  }
}

/** @param elapsedMs - since the statement was received */
function phaseText({ phase, signers, minimum, quietEndsInMs }: PendingStatement, elapsedMs: number): string {
  if (phase === 'parked') return 'rejected by the database'
  if (signers.length < minimum) return `waits for a quorum of ${minimum}`
  const leftMs = (quietEndsInMs ?? 0) - elapsedMs
  return leftMs > 0 ? `stored in ${duration(leftMs + 999)}` : 'being stored'
}
