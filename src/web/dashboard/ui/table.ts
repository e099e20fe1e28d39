import { type Content, el } from './dom.ts'
import { type SignerNames, shortenHex } from './format.ts'

/** The name of a signer, and its address in small type. */
export function createSignerCell(signer: string, names: SignerNames = {}, address = shortenHex(signer)): HTMLElement {
  const name = names[signer] !== undefined && [el('bdi', {}, names[signer]), ' ']
  return el('span', {}, name, el('span', { class: 'address' }, address))
}

/** A part of a page with a heading, which also names the table with this id. */
export function createSection(id: string, title: string, ...content: readonly Content[]): HTMLElement {
  const heading = el('h2', { id: `${id}-title` }, title)
  return el('section', { id: `${id}-section`, 'aria-labelledby': heading.id }, heading, content)
}

export interface TableRow {
  readonly key: string
  /** One for each column; if there are fewer, the last one takes the space of the others. */
  readonly cells: readonly Content[]
  /** For the style sheet. */
  readonly state?: string
  /** What the button of the line is called, and what it shows. */
  readonly button?: { readonly label: string; readonly open: () => void }
  /** Shown as dots in the column `signed`. */
  readonly signed?: { readonly count: number; readonly of: number }
}

/** More would not fit into the column. */
const MAX_SIGNER_DOTS = 8

/** @param columns - the classes of the cells of each column, by its heading */
export function createTable(
  id: string,
  columns: Readonly<Record<string, string>>,
  lines: readonly TableRow[],
): HTMLElement {
  const classes = Object.values(columns)
  const headings = Object.keys(columns).map((text, at) => el('th', { scope: 'col', class: classes[at] }, text))
  // The style sheet makes room for the longest number.
  const lengths = lines
    .filter(({ cells }) => cells.length === classes.length)
    .flatMap(({ cells }) => cells.filter((_, at) => classes[at]?.startsWith('number')))
    .map((cell) => (typeof cell === 'string' ? cell.length : 0))
  const rows = lines.map((line) => createRow(line, classes))
  const attributes = { id, 'aria-labelledby': `${id}-title`, '--characters': Math.max(8, ...lengths) }
  return el('table', attributes, el('thead', {}, el('tr', {}, headings)), el('tbody', {}, rows))
}

function createRow({ key, cells, state, button, signed }: TableRow, classes: readonly string[]): HTMLElement {
  const parts = cells.map((cell, at) => {
    const isWide = at === cells.length - 1 && cells.length < classes.length
    const shape = { class: classes[at], colspan: isWide && classes.length - at }
    if (at > 0) return el('td', shape, cell)
    const content = button === undefined ? cell : el('button', { type: 'button', 'aria-label': button.label }, cell)
    return el('th', { scope: 'row', ...shape }, content)
  })
  const dots = signed && { '--signed': signed.count, '--signers': signed.of > MAX_SIGNER_DOTS ? 0 : signed.of }
  const onclick = ({ currentTarget }: MouseEvent): void => {
    // Not while text is selected.
    if (getSelection()?.isCollapsed === false) return
    // The focus returns there.
    if (currentTarget instanceof Element) currentTarget.querySelector('button')?.focus()
    button?.open()
  }
  return el('tr', { 'data-key': key, 'data-state': state, onclick: button && onclick, ...dots }, parts)
}
