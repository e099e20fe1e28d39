/** The "Recent rounds" list on the network page. A statement is one signer's proposed price for one pair and round. */

import { formatCount } from '../../../../lib/text.ts'
import type { PendingStatement, PriceJson } from '../../site/api-types.ts'
import { type Content, el } from '../../site/ui/dom.ts'
import { createParagraph } from '../../site/ui/elements.ts'
import { type HtmlRow, createSection, createSignerCell, createHtmlTable } from '../../site/ui/html-table.ts'
import { chooseDecimals, formatDisplayPrice, isDecimal } from '../../site/ui/price-format.ts'
import { formatCountdown, formatRoundTime, formatTableTime, formatTimeZone } from '../../site/ui/time-format.ts'
import { getStatementDialog } from '../price/price-dialog.ts'
import { CHECK_LABELS } from '../price/price-verdict.ts'
import { hasQuorum, isRefusedOrIgnored } from '../round/live-round.ts'
import {
  LISTED_ROUNDS,
  type Page,
  type PageState,
  getSettings,
  getPricesLimit,
  getQuietLeftMs,
} from '../state/page-state.ts'
import { type CheckState, getCheckState, priceToRow } from '../verification/row-checker.ts'

/** The newest round starts out expanded, unless its statements would push the other rounds off the screen. */
const MAX_AUTO_EXPANDED_STATEMENTS = 8
/** The browser always verifies this many of the newest rows. Older rows are verified only when their round is expanded. */
const ALWAYS_VERIFIED_ROWS = 20

/** The statements of one round, across all pairs. */
export interface StatementGroup {
  readonly round: number
  readonly pending: readonly PendingStatement[]
  readonly written: readonly PriceJson[]
  /** Whether the round has more rows than the page has loaded. */
  readonly isIncomplete: boolean
}

/**
 * Groups the pending and written statements of all pairs by round, newest first. The live round and the few rounds before it
 * are listed. An older round is listed only while it has pending statements.
 */
export function groupStatements(state: PageState): readonly StatementGroup[] {
  const { prices, statements } = state
  const writtenIds = new Set(prices.map(({ id }) => id))
  const unwritten = statements.filter(({ id }) => !writtenIds.has(id))
  const pendingByRound = Map.groupBy(unwritten, ({ round }) => round)
  const writtenByRound = Map.groupBy(prices, ({ round }) => round)
  const rounds = [...new Set([...pendingByRound.keys(), ...writtenByRound.keys()])].toSorted((a, b) => b - a)
  // If `prices` has reached its size limit, some rows of the oldest round have probably been cut off.
  const isListFull = prices.length >= getPricesLimit(state)
  const oldestWrittenRound = Math.min(...writtenByRound.keys())

  const groups: StatementGroup[] = []
  for (const round of rounds) {
    const pending = pendingByRound.get(round) ?? []
    const isIncomplete = isListFull && round <= oldestWrittenRound
    // Hide an incomplete round, unless it is still being signed or is the only round with rows.
    const isBeingSigned = pending.length > 0
    const isOnlyWrittenRound = writtenByRound.size === 1
    const isHidden = isIncomplete && !(isBeingSigned || isOnlyWrittenRound)
    if (isHidden) continue

    // The list has room for the live round plus `LISTED_ROUNDS` earlier ones.
    const isRecent = groups.length <= LISTED_ROUNDS
    if (isRecent || isBeingSigned) {
      groups.push({ round, pending, written: writtenByRound.get(round) ?? [], isIncomplete })
    }
  }
  return groups
}

/** Draws the network page's list of recent rounds. Each round expands to a table of its statements. */
export function drawStatementGroups(page: Page): HTMLElement {
  const groups = groupStatements(page).map((group, index) => drawGroup(page, group, index === 0))
  const help = `Each signer proposes one statement per pair and round. Times are in ${formatTimeZone(page.nowMs)}.`
  const content = groups.length > 0 ? el('ul', { id: 'statements' }, groups) : createParagraph('No statements yet.')
  return createSection('statements', 'Recent rounds', createParagraph(help, 'soft'), content)
}

/** A statement with its status. It becomes a table row, and is counted in its round's summary. */
interface StatementEntry {
  readonly statement: PendingStatement | PriceJson
  /** The row's `data-state` attribute, for the stylesheet. */
  readonly state: string
  /** The text in the status column. */
  readonly status: string
  /** The words after the count in the round's summary, such as `written` in `3 written`. */
  readonly category: string
}

function drawGroup(page: Page, group: StatementGroup, isNewest: boolean): HTMLElement {
  const { round, pending, written } = group
  const isExpandedByDefault = isNewest && pending.length + written.length <= MAX_AUTO_EXPANDED_STATEMENTS
  const isExpanded = page.expandedRounds.get(round) ?? isExpandedByDefault
  const pairsWithQuorum = new Set([...written, ...pending.filter(hasQuorum)].map(({ pair }) => pair))
  const entries = [
    ...written.map((price) => getWrittenEntry(page, price, isExpanded)),
    ...pending.map((statement) => getPendingEntry(page, statement, pairsWithQuorum.has(statement.pair))),
  ]

  const { intervalMs } = getSettings(page)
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

function getWrittenEntry(page: Page, price: PriceJson, isExpanded: boolean): StatementEntry {
  const shouldVerify = isExpanded || page.prices.indexOf(price) < ALWAYS_VERIFIED_ROWS
  let checkState: CheckState = 'waiting'
  if (shouldVerify) checkState = getCheckState(page.checker.check(priceToRow(price)))
  const status = price.disputed ? `${CHECK_LABELS[checkState]}, disputed` : CHECK_LABELS[checkState]

  if (checkState === 'invalid') return { statement: price, state: checkState, status, category: 'invalid' }
  if (price.disputed) return { statement: price, state: 'disputed', status, category: 'disputed' }
  return { statement: price, state: checkState, status, category: 'written' }
}

function getPendingEntry(state: PageState, statement: PendingStatement, roundHasQuorum: boolean): StatementEntry {
  const { phase, leftOut, minimum: minimumSigners, signers } = statement
  // Signers deliberately don't sign a proposal that is late or far from the others, which leaves it out of the round.
  if (leftOut !== undefined) {
    const status = leftOut === 'late' ? 'left out: too late' : 'left out: outlier'
    return { statement, state: phase, status, category: 'left out' }
  }
  // `parked` means that the database has rejected the statement's row.
  if (phase === 'parked') {
    return { statement, state: 'failed', status: 'rejected by the database', category: 'rejected' }
  }

  const missingSignatures = minimumSigners - signers.length
  if (missingSignatures <= 0) {
    const quietLeftMs = getQuietLeftMs(state, statement)
    const status = quietLeftMs > 0 ? `quiet period, ${formatCountdown(quietLeftMs)}` : 'being written'
    return { statement, state: phase, status, category: 'with a quorum' }
  }
  if (isRefusedOrIgnored(statement, roundHasQuorum, state.nowMs)) {
    return { statement, state: 'failed', status: 'not signed', category: 'not signed' }
  }
  const status = `needs ${formatCount(missingSignatures, 'more signature')}`
  return { statement, state: phase, status, category: 'collecting signatures' }
}

/** Formats a round's lowest and highest price. If the round covers several pairs, it formats the number of pairs instead. */
function summarizePrices({ pending, written }: StatementGroup): string {
  const pairs = new Set([...pending, ...written].map(({ pair }) => pair))
  if (pairs.size > 1) return formatCount(pairs.size, 'pair')

  const statements = written.length > 0 ? written : pending
  const prices = statements.map(({ price }) => price).filter(isDecimal)
  const ascending = prices.toSorted((a, b) => Number(a) - Number(b))
  const decimals = chooseDecimals(prices)
  const low = formatDisplayPrice(ascending[0] ?? '', decimals)
  const high = formatDisplayPrice(ascending.at(-1) ?? '', decimals)
  return low === high ? low : `${low} to ${high}`
}

/** The CSS classes that highlight a category in a round's summary. */
const CATEGORY_CLASSES: Readonly<Record<string, string>> = {
  invalid: 'bad strong',
  disputed: 'bad strong',
  rejected: 'warn',
  'not signed': 'warn',
}

/** Counts a round's statements by category, for example as `✓ 3 written and verified, 1 left out`. */
function summarizeEntries(entries: readonly StatementEntry[], isIncomplete: boolean): Content {
  const summary: Content[] = []
  for (const [category, categoryEntries] of Map.groupBy(entries, (entry) => entry.category)) {
    const isLowerBound = isIncomplete && category === 'written'
    const count = isLowerBound ? `at least ${categoryEntries.length}` : categoryEntries.length

    if (summary.length > 0) summary.push(', ')
    if (categoryEntries.every(({ state }) => state === 'valid')) {
      summary.push(el('span', { class: 'good' }, `✓ ${count} written and verified`))
    } else {
      summary.push(el('span', { class: CATEGORY_CLASSES[category] ?? 'soft' }, `${count} ${category}`))
    }
  }
  return summary
}

function drawTable(page: Page, id: string, entries: readonly StatementEntry[]): HTMLElement {
  const names = page.network?.names
  const { pairs } = getSettings(page)
  // The order doesn't depend on the status, so rows stay in place while a round progresses.
  const sorted = entries.toSorted(
    ({ statement: a }, { statement: b }) =>
      a.pair.localeCompare(b.pair) || Number(a.price) - Number(b.price) || a.proposer.localeCompare(b.proposer),
  )
  const rows = sorted.map(({ statement, state, status }): HtmlRow => {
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
    const open = (): void => page.openDialog((currentPage) => getStatementDialog(currentPage, statement.id))
    return { key: statement.id, state, cells, button: { label, open } }
  })
  const columns = {
    Proposer: 'who',
    Price: 'number strong',
    Signatures: 'number',
    Observed: 'number from-tablet',
    Status: 'price-status',
  }
  return createHtmlTable(id, columns, rows)
}
