import { asSentence, counted } from '../../lib/text.ts'
import type { Address } from '../../protocol/address.ts'
import { type ListedResult, type PriceList, judgeList, signersIn } from '../../protocol/proofs/price-list.ts'
import { readableMoments } from '../../protocol/proofs/readable-text.ts'
import { type SignedPrice, judgePrice } from '../../protocol/proofs/verify-price.ts'
import { el, setText } from '../dashboard/dom.ts'
import type { ReaderTrust } from './trust.ts'

export interface Verdict {
  /** `open` while the signers have not been compared. */
  readonly state: 'good' | 'bad' | 'open'
  readonly title: string
  readonly text: string
}

/** Before the reader has named anybody. */
const UNCHANGED: Verdict = {
  state: 'open',
  title: 'Unchanged since it was signed',
  text: 'It is not confirmed yet who has signed it.',
}

/** What to do when the signers are not those of the list. */
const OUTDATED =
  'Signers can have left since: ask for a new file, and for the present signers. Once a day is signed, present signers confirm its prices.'

/** Compares the signers of a price with those that the reader trusts, and marks them. */
export function comparePrice(price: SignedPrice, trust: ReaderTrust): Verdict {
  const { fault, signers, recordSigners, role, note } = judgePrice(price, trust.rulesAt)
  // With the record of its day, a price counts whoever has signed it.
  markSigners('signers', { valid: price.signers, trusted: signers, isNeeded: role === undefined }, trust)
  markSigners('record-signers', { valid: [...(price.record?.signers ?? [])], trusted: recordSigners }, trust)
  const { isOpen, whose } = trust
  if (isOpen) return UNCHANGED
  if (fault !== undefined) {
    const title = `✕ Not ${fault.code === 'proposer-missing' ? 'proposed by one' : 'signed by enough'} of ${whose} signers`
    return { state: 'bad', title, text: `${asSentence(fault.message)} ${OUTDATED}` }
  }
  if (role === 'proposal') {
    return { state: 'open', title: 'Signed, but not the price that counted', text: 'Ask for the receipt of that one.' }
  }
  const { length } = role === undefined ? signers : recordSigners
  const text = role === undefined ? (note ?? 'unchanged since they signed it') : 'this was the price of the network'
  return { state: 'good', title: `✓ Confirmed by ${length} of ${whose} signers`, text: asSentence(text) }
}

/** Compares the signers of several prices with those that the reader trusts, and marks them and each price. */
export function compareList(list: PriceList, trust: ReaderTrust): Verdict {
  const { results, signers, fault, unproven, notes } = judgeList(list, trust.rulesAt)
  const { isOpen, whose } = trust
  for (const [index, cell] of document.querySelectorAll<HTMLElement>('td.result').entries()) {
    showLine(cell, results[index] ?? 'fault', isOpen)
  }
  markSigners('record-signers', { valid: [...signersIn(list)], trusted: signers }, trust)
  const { length } = list.prices.filter(({ prices }) => prices.length > 0)
  const text = readableMoments(notes.map(asSentence).join(' '))
  if (length === 0) return { state: 'open', title: 'There is no price in this file', text }
  if (isOpen) return { ...UNCHANGED, text: `${UNCHANGED.text} ${text}` }
  if (fault !== undefined || unproven !== undefined) {
    const title = fault === undefined ? 'Some days are not proven' : `Not signed by enough of ${whose} signers`
    const reason = readableMoments(asSentence(fault ?? unproven ?? ''))
    return { state: 'bad', title: `✕ ${title}`, text: `${reason} ${OUTDATED}` }
  }
  const title = `✓ ${counted(length, 'price')} confirmed by ${whose} signers`
  return { state: 'good', title, text: `Nothing was changed since they signed them. ${text}` }
}

/** Shows what is proven of a time or day, at its line and in one below it. */
function showLine(cell: HTMLElement, result: ListedResult, isOpen: boolean): void {
  const { state, mark: sign, note } = MARKS[result]
  const line = cell.closest('tr')
  // Before the signers are compared, nothing is confirmed.
  mark(line, isOpen ? 'open' : state, isOpen && note === undefined ? '' : sign)
  if (line?.nextElementSibling?.className === 'note') line.nextElementSibling.remove()
  if (note !== undefined) line?.after(el('tr', { class: 'note' }, el('td', { colspan: `${line.cells.length}` }, note)))
}

interface Mark {
  readonly state: Verdict['state']
  readonly mark: string
  readonly note?: string
}

export const MARKS: Readonly<Record<ListedResult, Mark>> = {
  proven: { state: 'good', mark: '✓' },
  'no-price': { state: 'good', mark: '✓' },
  'no-record': { state: 'good', mark: '○', note: 'Its last price is not proven' },
  signed: { state: 'open', mark: '○', note: 'Another price may count' },
  unproven: { state: 'bad', mark: '✕', note: 'Another price may be the last one' },
  fault: { state: 'bad', mark: '✕' },
}

interface Signers {
  /** Whose signatures are valid. */
  readonly valid: readonly Address[]
  /** Those of them whom the reader trusts. */
  readonly trusted: readonly Address[]
  /** Whether the others are a fault. @default true */
  readonly isNeeded?: boolean
}

/** Shows what is known of each signer in a list. */
function markSigners(id: string, { valid, trusted, isNeeded = true }: Signers, { isOpen, listed }: ReaderTrust): void {
  for (const line of document.querySelectorAll(`#${id} li`)) {
    const signer = line.querySelector('.signer')?.textContent as Address
    if (!valid.includes(signer)) mark(line, 'bad', '✕ invalid signature')
    else if (isOpen) mark(line, 'open', 'valid signature')
    else if (trusted.includes(signer)) mark(line, 'good', `✓ ${listed}`)
    else mark(line, isNeeded ? 'bad' : 'open', `${isNeeded ? '✕ ' : ''}not ${listed}`)
  }
}

function mark(line: Element | null, state: Verdict['state'], text: string): void {
  const result = line?.querySelector<HTMLElement>('.result')
  if (result === undefined || result === null) throw new RangeError('it is incomplete')
  result.dataset['state'] = state
  setText(result, text)
}
