import { asSentence } from '../../lib/text.ts'
import type { Address } from '../../protocol/address.ts'
import { type SignedPrice, judgePrice } from '../../protocol/proofs/verify-price.ts'
import { setText } from '../dashboard/dom.ts'
import type { ReaderTrust } from './trust.ts'

export interface Verdict {
  /** `open` while the signers have not been compared. */
  readonly state: 'good' | 'bad' | 'open'
  readonly title: string
  readonly text: string
}

/** Before the reader has named anybody. */
export const UNCHANGED: Verdict = {
  state: 'open',
  title: 'Unchanged since it was signed',
  text: 'It is not confirmed yet who has signed it.',
}

/** What to do when the signers are not those of the list. */
export const OUTDATED =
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

interface Signers {
  /** Whose signatures are valid. */
  readonly valid: readonly Address[]
  /** Those of them whom the reader trusts. */
  readonly trusted: readonly Address[]
  /** Whether the others are a fault. @default true */
  readonly isNeeded?: boolean
}

/** Shows what is known of each signer in a list. */
export function markSigners(
  id: string,
  { valid, trusted, isNeeded = true }: Signers,
  { isOpen, listed }: ReaderTrust,
): void {
  for (const line of document.querySelectorAll(`#${id} li`)) {
    const signer = line.querySelector('.signer')?.textContent as Address
    if (!valid.includes(signer)) mark(line, 'bad', '✕ invalid signature')
    else if (isOpen) mark(line, 'open', 'valid signature')
    else if (trusted.includes(signer)) mark(line, 'good', `✓ ${listed}`)
    else mark(line, isNeeded ? 'bad' : 'open', `${isNeeded ? '✕ ' : ''}not ${listed}`)
  }
}

export function mark(line: Element | null, state: Verdict['state'], text: string): void {
  const result = line?.querySelector<HTMLElement>('.result')
  if (result === undefined || result === null) throw new RangeError('it is incomplete')
  result.dataset['state'] = state
  setText(result, text)
}
