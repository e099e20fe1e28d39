import { greatestAgeMs } from '../../protocol/price-rules.ts'
import type { RoundJson } from './api-types.ts'
import { byId, el, setAttributes, setText } from './dom.ts'
import { DAY, ago, duration, formatPercent, formatTime } from './format.ts'
import type { PageState } from './page-state.ts'
import { currencySign, decimalsIn, displayPrice, isDecimal } from './price-text.ts'
import type { RowCheck } from './row-checker.ts'
import { signersAt } from './signers.ts'

/** Shows the newest price, whether it is valid and current, and the title of the tab. */
export function renderPrice(state: PageState, nowMs: number, check: RowCheck | undefined): void {
  const { network, pair, rounds } = state
  const [newest] = rounds
  showPairs(network?.constants?.pairs ?? [], pair ?? '')
  const amount = newest === undefined ? emptyText(state) : displayPrice(newest.price, decimalsIn(rounds))
  const currency = newest === undefined || pair === null ? '' : currencySign(pair)
  const currentness = currentnessOf(state, nowMs)
  const signers = network && newest && signersAt(network, Date.parse(newest.startTime))
  showPrice({
    state: check?.kind === 'checked' && check.result.fault !== undefined ? 'invalid' : currentness,
    currency,
    amount,
    proof: proofText(check, signers?.length, currentness, newest?.unstored === undefined),
    age: newest === undefined ? '' : ageText(newest, currentness, nowMs),
  })
  setText(byId('change', HTMLElement), currentness === 'lost' ? '' : changeText(state))
  setText(byId('spread', HTMLElement), newest === undefined ? '' : spreadText(newest, decimalsIn(rounds)))
  const proof = byId('proof', HTMLButtonElement)
  proof.hidden = newest === undefined
  proof.dataset['check'] = check?.kind === 'checked' ? String(check.result.fault === undefined) : 'waiting'
  setAttributes(byId('age', HTMLElement), { title: newest && formatTime(Date.parse(newest.time), nowMs) })
  document.title = titleOf(state, `${currency}${amount}`, currentness)
}

/** The name of the selected pair; a list if there are several. */
export function showPairs(pairs: readonly string[], selected: string): void {
  const [name, list] = [byId('pair-name', HTMLElement), byId('pair', HTMLSelectElement)]
  setText(name, selected.replace('-', ' / '))
  name.classList.toggle('visually-hidden', pairs.length > 1)
  list.hidden = pairs.length < 2
  if (Array.from(list.options, ({ value }) => value).join() !== pairs.join()) {
    list.replaceChildren(...pairs.map((pair) => el('option', { value: pair }, pair.replace('-', ' / '))))
  }
  if (list.value !== selected) list.value = selected
}

/** The texts of the newest price, by the ids of their elements. @param state - for the style sheet */
export function showPrice(shown: Readonly<Record<'state' | 'currency' | 'amount' | 'proof' | 'age', string>>): void {
  const { state, ...texts } = shown
  const view = byId('newest', HTMLElement)
  view.dataset['state'] = state
  // The style sheet makes long prices smaller.
  view.style.setProperty('--length', String(texts.currency.length + texts.amount.length))
  for (const [id, text] of Object.entries(texts)) setText(byId(id, HTMLElement), text)
}

type Currentness = 'current' | 'old' | 'lost' | 'none'

/** Whether the newest price is the current one: not without a connection, nor when it is older than clients accept. */
export function currentnessOf({ connection, rounds, network }: PageState, nowMs: number): Currentness {
  const [newest] = rounds
  if (connection === 'lost') return 'lost'
  if (newest === undefined) return 'none'
  return nowMs - Date.parse(newest.time) > greatestAgeMs(network?.constants ?? undefined) ? 'old' : 'current'
}

function titleOf({ pair, network }: PageState, price: string, currentness: Currentness): string {
  if (network?.role === 'bootstrap') return `${network.network} · gossip-price`
  if (currentness === 'lost') return 'No connection · gossip-price'
  return `${currentness === 'old' ? 'Old: ' : ''}${price} · ${pair ?? 'gossip-price'}`
}

function emptyText({ tableError, isLoaded }: PageState): string {
  return tableError !== null ? 'Unavailable' : isLoaded ? 'No price yet' : 'Loading…'
}

function ageText({ time }: RoundJson, currentness: Currentness, nowMs: number): string {
  const age = ago(nowMs - Date.parse(time))
  if (currentness === 'lost') return `no connection: this was the price ${age}`
  return currentness === 'old' ? `${age}: too old to use` : age
}

/** @param signers - of the round; undefined in an open network */
export function proofText(
  check: RowCheck | undefined,
  signers: number | undefined,
  currentness: Currentness = 'current',
  isStored = true,
): string {
  if (check?.kind === 'failed') return 'proof not available'
  if (check?.kind !== 'checked') return 'verifying signatures…'
  if (check.result.fault !== undefined) return '✕ not valid: do not use this price'
  const { length } = check.result.signers
  // A tick would say that the price can be used.
  return `${currentness === 'current' ? '✓ ' : ''}signed by ${length}${signers === undefined ? '' : ` of ${signers}`}, ${isStored ? 'verified in your browser' : 'not stored yet'}`
}

/** How far the signers were apart: the lowest and the highest of their proposals. */
export function spreadText({ prices }: RoundJson, decimals: number | undefined): string {
  const ascending = prices.filter(isDecimal).toSorted((a, b) => Number(a) - Number(b))
  const [low = '', high = ''] = [ascending[0], ascending.at(-1)].map((price) => price && displayPrice(price, decimals))
  if (ascending.length < 2) return ascending.length === 0 ? '' : 'proposed by one signer'
  return low === high ? `${ascending.length} signers saw the same` : `${ascending.length} signers saw ${low} to ${high}`
}

/** The change in 24 hours, or since the oldest price if that is shorter. */
export function changeText({ rounds }: Pick<PageState, 'rounds'>): string {
  const [newest] = rounds
  if (newest === undefined) return ''
  const newestMs = Date.parse(newest.startTime)
  const before = rounds.find(({ startTime }) => Date.parse(startTime) <= newestMs - DAY) ?? rounds.at(-1)
  if (before === undefined || before === newest) return ''
  const change = Number(newest.price) / Number(before.price) - 1
  const arrow = change < 0 ? '▼' : change > 0 ? '▲' : '='
  const span = Math.min(DAY, newestMs - Date.parse(before.startTime))
  return `${arrow} ${formatPercent(Math.abs(change))} in ${span === DAY ? '24 h' : duration(span)}`
}
