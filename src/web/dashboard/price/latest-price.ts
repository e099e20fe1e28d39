import { getMaxPriceAgeMs } from '../../../protocol/price-rules.ts'
import type { RoundJson } from '../state/api-types.ts'
import { getElement, el, patchChildren, setAttributes, showText } from '../ui/dom.ts'
import {
  DAY_MS,
  formatAge,
  formatDuration,
  formatTimeToMinute,
  formatPercent,
  formatTime,
  localizeMessage,
} from '../ui/format.ts'
import type { LiveRound } from '../round/live-round.ts'
import { findFailedRound } from '../state/missing-rounds.ts'
import { describeClockOffset } from '../state/network-time.ts'
import { describeNetwork } from './network-intro.ts'
import { type Page, type PageState, getConstants, hasTooFewPricesForChart } from '../state/page-state.ts'
import { getCurrencySymbol, chooseDecimalsForRounds, formatDisplayPrice, isDecimal } from '../ui/price-format.ts'
import { type RowCheck, getCheckState, roundToRow } from '../verification/row-checker.ts'
import { describeMissingQuorum, getPriceProblems, getSignersAt } from '../signers/signer-status.ts'
import { describeDatabaseOutage } from '../state/unstored-rounds.ts'

/** Shows the newest price, whether it is valid and current, and the title of the tab. */
export function renderPrice(page: Page): void {
  const { pair, rounds, nowMs } = page
  const [newest] = rounds
  const check = newest && page.checker.check(roundToRow(newest))
  const amount =
    newest === undefined ? formatPlaceholder(page) : formatDisplayPrice(newest.price, chooseDecimalsForRounds(rounds))
  const currency = newest === undefined ? '' : getCurrencySymbol(newest.pair)
  const currentness = getFreshness(page)
  const signers = newest && getSignersAt(page, Date.parse(newest.startTime))
  const proof = check && describeProof(check, signers?.length, currentness, newest.unstored === undefined)
  const age = newest === undefined ? '' : formatPriceAge(newest, currentness, nowMs)
  const verdict = check === undefined ? 'waiting' : getCheckState(check)
  showPairs(getConstants(page).pairs, pair ?? '')
  showPrice(verdict === 'false' ? 'invalid' : currentness, { currency, amount, age })
  showText('proof', proof ?? '', { 'data-check': verdict, class: ['plain', getProofClasses(verdict, currentness)] })
  showText('change', currentness === 'lost' ? '' : describePriceChange(page))
  showText('spread', newest === undefined ? '' : describeSpread(newest, chooseDecimalsForRounds(rounds)))
  setAttributes(getElement('age'), { title: newest && formatTime(Date.parse(newest.time), nowMs) })
  document.title = formatTabTitle(page, `${currency}${amount}`, currentness)
}

/** Shows the sentence that explains where the price comes from. */
export function renderIntro(state: PageState): void {
  const parts = describeNetwork(state)
  patchChildren(
    getElement('intro'),
    parts.map((part) => (typeof part === 'string' ? part : el('strong', {}, part.emphasis))),
  )
}

/** The name of the selected pair; a list if there are several. */
export function showPairs(pairs: readonly string[], selected: string): void {
  const list = getElement('pair', HTMLSelectElement)
  showText('pair-name', selected.replace('-', ' / '), { class: pairs.length > 1 && 'visually-hidden' })
  list.hidden = pairs.length < 2
  patchChildren(list, ...pairs.map((pair) => el('option', { value: pair }, pair.replace('-', ' / '))))
  if (list.value !== selected) list.value = selected
}

/** The texts of the newest price, by the ids of their elements. @param state - for the style sheet */
export function showPrice(state: string, texts: Readonly<Record<'currency' | 'amount' | 'age', string>>): void {
  // The style sheet makes long prices smaller.
  setAttributes(getElement('newest'), { 'data-state': state, '--length': texts.currency.length + texts.amount.length })
  for (const [id, text] of Object.entries(texts)) showText(id, text)
}

type Freshness = 'current' | 'old' | 'lost' | 'none'

/** Whether the newest price is the current one: not without a connection, nor when it is older than clients accept. */
export function getFreshness({ connection, rounds, network, nowMs }: PageState): Freshness {
  const [newest] = rounds
  if (connection === 'lost') return 'lost'
  if (newest === undefined) return 'none'
  return nowMs - Date.parse(newest.time) > getMaxPriceAgeMs(network?.constants ?? undefined) ? 'old' : 'current'
}

function formatTabTitle({ pair, network }: PageState, price: string, currentness: Freshness): string {
  if (network?.role === 'bootstrap') return `${network.network} · gossip-price`
  if (currentness === 'lost') return 'No connection · gossip-price'
  return `${currentness === 'old' ? 'Outdated: ' : ''}${price} · ${pair ?? 'gossip-price'}`
}

function formatPlaceholder({ tableError, isLoaded }: PageState): string {
  return tableError !== null ? 'Unavailable' : isLoaded ? 'No price yet' : 'Loading…'
}

function formatPriceAge({ time }: RoundJson, currentness: Freshness, nowMs: number): string {
  const age = formatAge(nowMs - Date.parse(time))
  if (currentness === 'lost') return `${age}, connection lost`
  return currentness === 'old' ? `${age}, too old to use` : age
}

function getProofClasses(verdict: ReturnType<typeof getCheckState>, currentness: Freshness): string {
  if (verdict === 'false') return 'bad strong'
  return verdict === 'true' && currentness !== 'old' ? 'good strong' : 'soft'
}

/** @param signers - of the round; undefined in an open network */
export function describeProof(
  check: RowCheck,
  signers: number | undefined,
  currentness: Freshness = 'current',
  isStored = true,
): string {
  if (check.kind === 'failed') return 'Proof unavailable'
  if (check.kind === 'waiting') return 'Verifying signatures…'
  if (check.result.fault !== undefined) return '✕ Invalid: do not use this price'
  const { length } = check.result.signers
  // A tick would say that the price can be used.
  return `${currentness === 'current' ? '✓ ' : ''}Signed by ${length}${signers === undefined ? '' : ` of ${signers}`}, ${isStored ? 'verified in your browser' : 'not in the database yet'}`
}

/** How far the signers were apart: the lowest and the highest of their proposals. */
export function describeSpread({ prices }: RoundJson, decimals: number | undefined): string {
  const ascending = prices.filter(isDecimal).toSorted((a, b) => Number(a) - Number(b))
  const [low = '', high = ''] = [ascending[0], ascending.at(-1)].map(
    (price) => price && formatDisplayPrice(price, decimals),
  )
  if (ascending.length < 2) return ascending.length === 0 ? '' : 'Only one proposal'
  return low === high ? `All ${ascending.length} proposals match` : `Proposals from ${low} to ${high}`
}

/** The change in 24 hours, or since the oldest price if that is shorter. */
export function describePriceChange({ rounds }: Pick<PageState, 'rounds'>): string {
  const [newest] = rounds
  if (newest === undefined) return ''
  const newestMs = Date.parse(newest.startTime)
  const before = rounds.find(({ startTime }) => Date.parse(startTime) <= newestMs - DAY_MS) ?? rounds.at(-1)
  if (before === undefined || before === newest) return ''
  const change = Number(newest.price) / Number(before.price) - 1
  const arrow = change < 0 ? '▼' : change > 0 ? '▲' : '='
  const span = Math.min(DAY_MS, newestMs - Date.parse(before.startTime))
  return `${arrow} ${formatPercent(Math.abs(change))} in ${span === DAY_MS ? '24 h' : formatDuration(span)}`
}

/** Why there is no new price, or what else is wrong; empty if nothing is. */
export function getNotice(page: Page, round: LiveRound): string {
  return page.connection === 'lost'
    ? ''
    : `${describeClockOffset()} ${describeDatabaseOutage(page) || describeMissingPrice(page, round)}`.trim()
}

function describeMissingPrice(page: Page, { phase }: LiveRound): string {
  // Signatures arrive before the node knows that their signers are online again. Without a chart, the text is in its place.
  if (phase === 'blocked') return hasTooFewPricesForChart(page) ? '' : describeMissingQuorum(page)
  const round = findFailedRound(page)
  const reason = round === undefined ? '' : page.getFailureReason(round)
  const since = formatTimeToMinute(Date.parse(page.rounds[0]?.time ?? ''), page.nowMs)
  if (reason !== '') return `No new price since ${since}: ${localizeMessage(reason)}.`
  // The round has not ended yet, or the pair has never had a price.
  const overdue = getPriceProblems(page).find(
    ({ code, pairs }) => code === 'overdue' && pairs.includes(page.pair ?? ''),
  )
  return overdue === undefined ? '' : localizeMessage(overdue.sentence, page.nowMs)
}
