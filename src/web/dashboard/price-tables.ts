import { pathOf } from './api-client.ts'
import type { Network, PendingStatement, PriceJson, RoundJson } from './api-types.ts'
import { type Gap, type RangeId, type TimeWindow, rangeOf } from './chart-data.ts'
import { byId, setAttributes, showText } from './dom.ts'
import { MINUTE, duration, signerText, timeCell, zoneOf } from './format.ts'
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
    // Spreadsheets know no time zones.
    const zone = zoneOf(nowMs) === 'UTC' ? '' : ' (times in UTC)'
    const text = `Spreadsheet of ${zoom === null ? rangeOf(range).name : 'this range'}${zone}`
    const spreadsheet = showText('spreadsheet', state.isLoaded && rounds.length > 0 ? text : '')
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
  const query = { format: 'xlsx', pair }
  const path = './v1/rounds'
  if (typeof shown === 'object')
    return pathOf(path, { ...query, from: linkedTime(shown.fromMs), to: linkedTime(shown.toMs) })
  const { spanMs } = rangeOf(shown)
  // To the minute, so that the link seldom changes.
  return pathOf(path, { ...query, from: spanMs === null ? undefined : linkedTime(nowMs - spanMs - (nowMs % MINUTE)) })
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
    const lineOf = (statement: PendingStatement | PriceJson, state: string, text: string): Line => {
      const { id, pair, price, round, observedTime, proposer, signers } = statement
      const [shown, time] = [displayPrice(price), timeCell(Date.parse(observedTime), nowMs)]
      return {
        key: id,
        state,
        cells: [time, pair, shown, text, String(signers.length), signerCell(proposer, names), String(round)],
        label: `${time}, ${pair} ${shown} by ${signerText(proposer, names)}, ${text}: details`,
      }
    }
    const committed = new Set(prices.map(({ id }) => id))
    const pending = statements.filter(({ id }) => !committed.has(id))
    showLines([
      ...pending.map((each) => lineOf(each, each.phase, phaseText(each, nowMs - statementsAtMs))),
      ...prices.map((price) => {
        const state = stateOf(checker.check(rowOfPrice(price)))
        return lineOf(price, state, `${CHECK_TEXTS[state] ?? ''}${price.disputed ? ', disputed' : ''}`)
      }),
    ])
  }
}

/** @param elapsedMs - since the statement was received */
function phaseText({ phase, signers, minimum, quietEndsInMs }: PendingStatement, elapsedMs: number): string {
  if (phase === 'parked') return 'rejected by the database'
  if (signers.length < minimum) return `waits for a quorum of ${minimum}`
  const leftMs = (quietEndsInMs ?? 0) - elapsedMs
  return leftMs > 0 ? `stored in ${duration(leftMs + 999)}` : 'being stored'
}
