import { formatCount } from '../../../lib/text.ts'
import type { PendingStatement, PriceJson } from '../state/api-types.ts'
import { createParagraph } from '../ui/dialog.ts'
import { type Content, el } from '../ui/dom.ts'
import { formatCountdown, formatTableTime, formatRoundTime, formatTimeZone } from '../ui/format.ts'
import { hasQuorum, isPassedOver } from '../round/live-round.ts'
import {
  LISTED_ROUNDS,
  type Page,
  type PageState,
  getConstants,
  getPricesLimit,
  getQuietLeftMs,
} from '../state/page-state.ts'
import { chooseDecimals, formatDisplayPrice, isDecimal } from '../ui/price-format.ts'
import { CHECK_LABELS } from '../price/price-tables.ts'
import { getStatementDialog } from '../price/price-dialog.ts'
import { getCheckState, priceToRow } from '../verification/row-checker.ts'
import { type TableRow, createSection, createSignerCell, createTable } from '../ui/table.ts'

/** The newest round starts out expanded, unless its statements would push the other rounds off the screen. */
const MAX_AUTO_EXPANDED_STATEMENTS = 8
/** The browser verifies this many of the newest rows, and older ones only when their round is expanded. */
const ALWAYS_VERIFIED_ROWS = 20

export interface StatementGroup {
  readonly round: number
  readonly pending: readonly PendingStatement[]
  readonly written: readonly PriceJson[]
  /** Whether the round has more rows than the page has loaded. */
  readonly isIncomplete: boolean
}

/**
 * Groups the pending and the written statements of all pairs by round, newest first. Beyond the live round and the few
 * before it, a round is listed only while it has pending statements.
 */
export function groupStatements(state: PageState): readonly StatementGroup[] {
  const { prices, statements } = state
  const writtenIds = new Set(prices.map(({ id }) => id))
  const unwritten = statements.filter(({ id }) => !writtenIds.has(id))
  const pendingByRound = Map.groupBy(unwritten, ({ round }) => round)
  const writtenByRound = Map.groupBy(prices, ({ round }) => round)
  // If the list of rows is full, its oldest round has probably been cut off.
  const cutRound = prices.length >= getPricesLimit(state) ? Math.min(...writtenByRound.keys()) : -1
  const rounds = [...new Set([...pendingByRound.keys(), ...writtenByRound.keys()])].toSorted((a, b) => b - a)
  return rounds
    .map((round) => ({
      round,
      pending: pendingByRound.get(round) ?? [],
      written: writtenByRound.get(round) ?? [],
      isIncomplete: round <= cutRound,
    }))
    .filter(({ isIncomplete, pending }) => !isIncomplete || pending.length > 0 || writtenByRound.size === 1)
    .filter(({ pending }, index) => index <= LISTED_ROUNDS || pending.length > 0)
}

/** The recent rounds, one line each. A line expands to the round's statements. */
export function drawStatementGroups(page: Page): HTMLElement {
  const groups = groupStatements(page).map((group, index) => drawGroup(page, group, index === 0))
  const help = `Each signer proposes one statement per pair and round. Times are in ${formatTimeZone(page.nowMs)}.`
  const content = groups.length > 0 ? el('ul', { id: 'statements' }, groups) : createParagraph('No statements yet.')
  return createSection('statements', 'Recent rounds', createParagraph(help, 'soft'), content)
}

/** A statement with its status, as a row of the table and as part of its round's summary. */
interface Entry {
  readonly statement: PendingStatement | PriceJson
  /** For the stylesheet. */
  readonly state: string
  readonly status: string
  /** Follows a count in the summary, as in `3 written`. */
  readonly category: string
}

function drawGroup(page: Page, group: StatementGroup, isNewest: boolean): HTMLElement {
  const { round, pending, written } = group
  const isExpanded =
    page.expandedRounds.get(round) ?? (isNewest && pending.length + written.length <= MAX_AUTO_EXPANDED_STATEMENTS)
  const agreedPairs = new Set([...written, ...pending.filter(hasQuorum)].map(({ pair }) => pair))
  const entries = [
    ...written.map((price) => getWrittenEntry(page, price, isExpanded)),
    ...pending.map((statement) => getPendingEntry(page, statement, agreedPairs.has(statement.pair))),
  ]
  const { intervalMs } = getConstants(page)
  const id = `round-${round}`
  const toggle = (): void => page.update({ expandedRounds: new Map(page.expandedRounds).set(round, !isExpanded) })
  const attributes = { type: 'button', id: `${id}-title`, 'aria-expanded': String(isExpanded), onclick: toggle }
  const heading = el('button', attributes, [
    el('span', { class: 'group-time' }, formatRoundTime(round * intervalMs, intervalMs, page.nowMs)),
    el('span', { class: 'group-round soft' }, `Round ${round}`),
    el('span', { class: 'group-prices' }, summarizePrices(group)),
    el('span', { class: 'group-status' }, summarizeEntries(entries, group.isIncomplete)),
  ])
  return el('li', { 'data-key': round }, heading, isExpanded && drawTable(page, id, entries))
}

function getWrittenEntry(page: Page, price: PriceJson, isShown: boolean): Entry {
  const isVerified = isShown || page.prices.indexOf(price) < ALWAYS_VERIFIED_ROWS
  const check = isVerified ? getCheckState(page.checker.check(priceToRow(price))) : 'waiting'
  const status = `${CHECK_LABELS[check]}${price.disputed ? ', disputed' : ''}`
  if (check === 'false') return { statement: price, state: check, status, category: 'invalid' }
  if (price.disputed) return { statement: price, state: 'disputed', status, category: 'disputed' }
  return { statement: price, state: check, status, category: 'written' }
}

function getPendingEntry(state: PageState, statement: PendingStatement, hasAgreement: boolean): Entry {
  const { phase, leftOut, minimum, signers } = statement
  const entry = { statement, state: phase }
  if (leftOut !== undefined) {
    return { ...entry, status: leftOut === 'late' ? 'left out: too late' : 'left out: outlier', category: 'left out' }
  }
  if (phase === 'parked')
    return { statement, state: 'failed', status: 'rejected by the database', category: 'rejected' }
  const leftMs = getQuietLeftMs(state, statement)
  if (leftMs === Infinity) {
    if (isPassedOver(statement, hasAgreement, state.nowMs)) {
      return { statement, state: 'failed', status: 'not signed', category: 'not signed' }
    }
    const status = `needs ${formatCount(minimum - signers.length, 'more signature')}`
    return { ...entry, status, category: 'collecting signatures' }
  }
  const status = leftMs > 0 ? `quiet period, ${formatCountdown(leftMs)}` : 'being written'
  return { ...entry, status, category: 'with a quorum' }
}

/** The range of the proposed prices, or the number of pairs if there are several. */
function summarizePrices({ pending, written }: StatementGroup): string {
  const statements = written.length > 0 ? written : pending
  const pairs = new Set([...pending, ...written].map(({ pair }) => pair))
  if (pairs.size > 1) return formatCount(pairs.size, 'pair')
  const prices = statements.map(({ price }) => price).filter(isDecimal)
  const ascending = prices.toSorted((a, b) => Number(a) - Number(b))
  const decimals = chooseDecimals(prices)
  const low = formatDisplayPrice(ascending[0] ?? '', decimals)
  const high = formatDisplayPrice(ascending.at(-1) ?? '', decimals)
  return low === high ? low : `${low} to ${high}`
}

const CATEGORY_CLASSES: Readonly<Record<string, string>> = {
  invalid: 'bad strong',
  disputed: 'bad strong',
  rejected: 'warn',
  'not signed': 'warn',
}

/** For example `✓ 3 written and verified, 1 left out`. */
function summarizeEntries(entries: readonly Entry[], isIncomplete: boolean): Content {
  const byCategory = Map.groupBy(entries, ({ category }) => category)
  return Array.from(byCategory, ([category, members], index) => {
    const count = `${isIncomplete && category === 'written' ? 'at least ' : ''}${members.length}`
    const summary = members.every(({ state }) => state === 'true')
      ? el('span', { class: 'good' }, `✓ ${count} written and verified`)
      : el('span', { class: CATEGORY_CLASSES[category] ?? 'soft' }, `${count} ${category}`)
    return [index > 0 && ', ', summary]
  })
}

function drawTable(page: Page, id: string, entries: readonly Entry[]): HTMLElement {
  const names = page.network?.names
  const { pairs } = getConstants(page)
  // The order doesn't depend on the status, so rows stay in place while a round progresses.
  const sorted = entries.toSorted(
    ({ statement: a }, { statement: b }) =>
      a.pair.localeCompare(b.pair) || Number(a.price) - Number(b.price) || a.proposer.localeCompare(b.proposer),
  )
  const lines = sorted.map(({ statement, state, status }): TableRow => {
    const { pair, proposer, signers } = statement
    const price = formatDisplayPrice(statement.price)
    const isOnlyPair = pairs.length === 1 && pairs[0] === pair
    const name = createSignerCell(proposer, names)
    const cells = [
      name,
      [!isOnlyPair && el('span', { class: 'pair-label' }, `${pair} `), price],
      String(signers.length),
      formatTableTime(Date.parse(statement.observedTime), page.nowMs),
      status,
    ]
    const label = `${name.textContent} proposed ${pair} ${price}, ${status}. Show details`
    const open = (): void => page.openDialog((current) => getStatementDialog(current, statement.id))
    return { key: statement.id, state, cells, button: { label, open } }
  })
  const columns = {
    Proposer: 'who',
    Price: 'number strong',
    Signatures: 'number',
    Observed: 'number from-tablet',
    Status: 'check',
  }
  return createTable(id, columns, lines)
}
