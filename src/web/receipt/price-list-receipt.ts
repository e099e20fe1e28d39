import { asSentence, counted } from '../../lib/text.ts'
import { type ListedResult, type PriceList, judgeList, signersIn } from '../../protocol/proofs/price-list.ts'
import { readableMoments } from '../../protocol/proofs/readable-text.ts'
import { el } from '../dashboard/dom.ts'
import { OUTDATED, UNCHANGED, type Verdict, mark, markSigners } from './receipt-verdict.ts'
import type { ReaderTrust } from './trust.ts'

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
    return {
      state: 'bad',
      title: `✕ ${title}`,
      text: `${readableMoments(asSentence(fault ?? unproven ?? ''))} ${OUTDATED}`,
    }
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
