import { compareTables } from '../../payments/compare-tables.ts'
import type { PriceList } from '../../protocol/proofs/price-list.ts'
import { el } from '../dashboard/dom.ts'

const SIGNS = { right: '✓', changed: '✕', missing: '✕', added: '✕' } as const

/** Where a reader adds the tables whose values a file proves. Both stay in the browser. */
export function tableComparison(list: PriceList): HTMLElement {
  const input = el('input', { type: 'file', multiple: true, accept: '.csv,.txt,.tsv,.xlsx,.xlsm' })
  const result = el('div', { role: 'status' })
  const compare = async (): Promise<void> => {
    const files = Array.from(input.files ?? [], async (file) => {
      return { name: file.name, bytes: new Uint8Array(await file.arrayBuffer()) }
    })
    try {
      const { rows, isRight, sentence } = await compareTables(await Promise.all(files), list)
      // What is wrong comes first.
      const sorted = rows.toSorted((a, b) => Number(a.state === 'right') - Number(b.state === 'right'))
      const lines = sorted.map(({ state, place, text }) =>
        el('tr', {}, ...[`${SIGNS[state]} ${state}`, place, text].map((cell) => el('td', {}, cell))),
      )
      const table = el(
        'div',
        { class: 'scroll', tabindex: 0, role: 'group', 'aria-label': 'Rows' },
        el('table', {}, ...lines),
      )
      result.replaceChildren(el('strong', { class: isRight ? 'good' : 'bad' }, sentence), table)
    } catch (error) {
      result.replaceChildren(el('strong', { class: 'bad' }, (error as Error).message))
    }
  }
  input.addEventListener('change', () => void compare())
  const text = 'Add the table that was made with this proof: each row is compared, and stays in your browser.'
  return el('div', { class: 'tables' }, el('label', {}, text, input), result)
}
