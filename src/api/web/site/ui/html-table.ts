import { type Content, el, setAttributes } from './dom.ts'
import { type SignerNames, shortenHex } from './format.ts'

export interface HtmlRow {
  /** Identifies the row across renders. */
  readonly key: string
  /** One cell per column. If there are fewer cells than columns, the last cell spans the remaining columns. */
  readonly cells: readonly Content[]
  /** Becomes the row's `data-state` attribute, which the stylesheet uses to color it. */
  readonly state?: string
  /** Makes the row clickable. Its first cell becomes a button with this label, for keyboards and screen readers. */
  readonly button?: { readonly label: string; readonly open: () => void }
  /** How many of the signers have signed. The stylesheet draws this as dots in the column with the class `signature-count`. */
  readonly signatures?: { readonly count: number; readonly signerCount: number }
}

/** With more signers, the dots wouldn't fit in their column, so none are drawn. */
const MAX_SIGNER_DOTS = 8
/** Numeric columns are always wide enough for this many characters. */
const MIN_NUMBER_LENGTH = 8

/**
 * Creates a table, which is labeled by the element with the id `${id}-title`.
 *
 * @param columns - maps each column's header to the CSS classes of its cells
 */
export function createHtmlTable(
  id: string,
  columns: Readonly<Record<string, string>>,
  rows: readonly HtmlRow[],
): HTMLElement {
  const columnClasses = Object.values(columns)
  const headers = Object.entries(columns).map(([header, classes]) => el('th', { scope: 'col', class: classes }, header))
  const rowElements = rows.map((row) => createRow(row, columnClasses))
  const attributes = {
    id,
    'aria-labelledby': `${id}-title`,
    // The stylesheet makes numeric columns wide enough for this many characters.
    '--characters': getMaxNumberLength(rows, columnClasses),
  }
  return el('table', attributes, el('thead', {}, el('tr', {}, headers)), el('tbody', {}, rowElements))
}

function getMaxNumberLength(rows: readonly HtmlRow[], columnClasses: readonly string[]): number {
  let maxLength = MIN_NUMBER_LENGTH
  for (const { cells } of rows) {
    // A row with fewer cells contains a message instead of numbers.
    if (cells.length !== columnClasses.length) continue
    for (const [index, cell] of cells.entries()) {
      const isNumeric = columnClasses[index]?.startsWith('number') === true
      if (isNumeric && typeof cell === 'string') maxLength = Math.max(maxLength, cell.length)
    }
  }
  return maxLength
}

function createRow({ key, cells, state, button, signatures }: HtmlRow, columnClasses: readonly string[]): HTMLElement {
  const cellElements = cells.map((cell, index) => {
    const spansRemainingColumns = index === cells.length - 1 && cells.length < columnClasses.length
    const attributes = { class: columnClasses[index], colspan: spansRemainingColumns && columnClasses.length - index }
    if (index > 0) return el('td', attributes, cell)

    const content = button === undefined ? cell : el('button', { type: 'button', 'aria-label': button.label }, cell)
    return el('th', { scope: 'row', ...attributes }, content)
  })

  const row = el('tr', { 'data-key': key, 'data-state': state }, cellElements)
  if (button !== undefined) setAttributes(row, { onclick: (event) => handleRowClick(event, button.open) })
  if (signatures !== undefined) {
    const { count, signerCount } = signatures
    const dotCount = signerCount > MAX_SIGNER_DOTS ? 0 : signerCount
    setAttributes(row, { '--signed': count, '--signers': dotCount })
  }
  return row
}

function handleRowClick({ currentTarget }: MouseEvent, open: () => void): void {
  const isSelectingText = getSelection()?.isCollapsed === false
  if (isSelectingText) return
  // Focus the row's button first, so that the focus returns to it when the dialog closes.
  if (currentTarget instanceof Element) currentTarget.querySelector('button')?.focus()
  open()
}

/** Creates a section with a heading. The heading also labels the table that has the same `id`. */
export function createSection(id: string, title: string, ...content: readonly Content[]): HTMLElement {
  const heading = el('h2', { id: `${id}-title` }, title)
  return el('section', { id: `${id}-section`, 'aria-labelledby': heading.id }, heading, content)
}

/** Creates a signer's name, if it has one, followed by its address in small type. */
export function createSignerCell(
  address: string,
  names: SignerNames = {},
  displayedAddress = shortenHex(address),
): HTMLElement {
  const name = names[address] !== undefined && [el('bdi', {}, names[address]), ' ']
  return el('span', {}, name, el('span', { class: 'address' }, displayedAddress))
}
