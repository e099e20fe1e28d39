import { asSentence } from '../../lib/text.ts'
import { compareTables } from '../../payments/bound-tables.ts'
import type { PriceList } from '../../protocol/proofs/price-list.ts'
import { el } from '../dashboard/dom.ts'

const SIGNS = { right: '✓', changed: '✕', missing: '✕', added: '✕' } as const

const EXTENSIONS = ['.csv', '.txt', '.tsv', '.xlsx', '.xlsm']

export function isTableFile({ name }: File): boolean {
  return EXTENSIONS.some((extension) => name.toLowerCase().endsWith(extension))
}

/**
 * Where a reader adds the tables whose values a file proves. Both stay in the browser.
 *
 * @param given - tables that were chosen with the proof
 */
export function tableComparison(list: PriceList, given: readonly File[]): HTMLElement {
  const input = el('input', { type: 'file', multiple: true, accept: EXTENSIONS.join() })
  const result = el('div', { role: 'status' })
  const warning = el('p', {}, el('strong', { class: 'bad' }, '✕ But the table differs from it: see below.'))
  const compare = async (chosen: readonly File[]): Promise<void> => {
    const files = chosen.map(async (file) => ({ name: file.name, bytes: new Uint8Array(await file.arrayBuffer()) }))
    const { rows, isRight, sentence } = await Promise.all(files)
      .then(async (read) => compareTables(read, list))
      .catch((error: Error) => ({ rows: [], isRight: false, sentence: asSentence(error.message) }))
    // What is wrong comes first.
    const sorted = rows.toSorted((a, b) => Number(a.state === 'right') - Number(b.state === 'right'))
    const lines = sorted.map(({ state, place, text }) => [`${SIGNS[state]}\u{a0}${state}`, place, text])
    const table = lines.length === 0 ? '' : scrollingTable('Rows', lines)
    result.replaceChildren(el('strong', { class: isRight ? 'good' : 'bad' }, sentence), table)
    // Genuine prices must not make a changed table look right.
    const article = result.closest('article')
    if (isRight) warning.remove()
    else article?.querySelector('h2')?.after(warning)
    result.scrollIntoView({ block: 'nearest' })
  }
  input.addEventListener('change', () => void compare([...(input.files ?? [])]))
  if (given.length > 0) void compare(given)
  const text = 'Add the tables that were made with this proof: each row is compared, and stays in your browser.'
  return el('div', { class: 'tables' }, el('label', {}, text, input), result)
}

/** @param isOfPrices - then its first row has the headings */
export function scrollingTable(label: string, rows: readonly (readonly string[])[], isOfPrices = false): HTMLElement {
  const tagOf = (row: number): 'th' | 'td' => (isOfPrices && row === 0 ? 'th' : 'td')
  const lines = rows.map((texts, row) => el('tr', {}, ...texts.map((text) => el(tagOf(row), {}, text))))
  const attributes = { class: isOfPrices ? 'scroll prices' : 'scroll', tabindex: 0, role: 'group', 'aria-label': label }
  return el('div', attributes, el('table', {}, ...lines))
}
