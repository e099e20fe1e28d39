import { type Content, byId, el, setAttributes, setText } from './dom.ts'
import { type SignerNames, shortHex } from './format.ts'

/** The name of a signer, and its address in small type. */
export function signerCell(signer: string, names: SignerNames = {}): HTMLElement {
  const name = names[signer] === undefined ? [] : [el('bdi', {}, names[signer]), ' ']
  return el('span', {}, ...name, el('span', { class: 'address' }, shortHex(signer)))
}

export interface Line {
  readonly key: string
  /** One for each column of the table head; if there are fewer, the last one takes the space of the others. */
  readonly cells: readonly Content[]
  /** For the style sheet. */
  readonly state?: string
  /** What the button of the line is called. */
  readonly label?: string
  /** Shown as dots in the column `signed`. */
  readonly signed?: { readonly count: number; readonly of: number }
}

/** More would not fit into the column. */
const DOTS_LIMIT = 8

interface TableListeners {
  readonly onOpen?: (key: string) => void
  /** The pointer or the focus is at this line, or has left the table. */
  readonly onPoint?: (key: string | undefined) => void
}

/**
 * Finds a table of text. Lines keep their elements when others are added, so that the focus stays where it is.
 *
 * @param id - of a table whose head has a cell for each column; the cells below it get the same classes
 * @returns shows lines in place of those that are there
 */
export function findTable(id: string, { onOpen, onPoint }: TableListeners = {}): (lines: readonly Line[]) => void {
  const table = byId(id, HTMLTableElement)
  const columns = Array.from(table.tHead?.rows[0]?.cells ?? [], ({ className }) => className)
  const body = table.createTBody()
  const rows = new Map<string, HTMLTableRowElement>()
  for (const event of ['pointerleave', 'focusout']) body.addEventListener(event, () => onPoint?.(undefined))

  function createRow(key: string): HTMLTableRowElement {
    const cells = columns.map((name, index) =>
      index > 0
        ? el('td', { class: name })
        : el('th', { scope: 'row', class: name }, ...(onOpen === undefined ? [] : [el('button', { type: 'button' })])),
    )
    const row = el('tr', {}, ...cells)
    if (onOpen !== undefined) {
      row.addEventListener('click', () => {
        // Not while text is selected.
        if (getSelection()?.isCollapsed === false) return
        // The focus returns there.
        row.querySelector('button')?.focus()
        onOpen(key)
      })
    }
    for (const event of ['pointerenter', 'focusin']) row.addEventListener(event, () => onPoint?.(key))
    rows.set(key, row)
    return row
  }

  return (lines) => {
    // The style sheet makes room for the longest number.
    const numbers = lines
      .filter(({ cells }) => cells.length === columns.length)
      .flatMap(({ cells }) => cells.filter((_, at) => columns[at]?.startsWith('number')))
      .map((cell) => (typeof cell === 'string' ? cell.length : 0))
    table.style.setProperty('--characters', String(Math.max(8, ...numbers)))
    const keys = new Set(lines.map(({ key }) => key))
    for (const [key, row] of rows) {
      if (keys.has(key)) continue
      row.remove()
      rows.delete(key)
    }
    lines.forEach((line, index) => {
      const row = rows.get(line.key) ?? createRow(line.key)
      const present = body.rows[index]
      if (present !== row) body.insertBefore(row, present ?? null)
      showLine(row, line)
    })
  }
}

function showLine(row: HTMLTableRowElement, { cells, state = '', label, signed }: Line): void {
  row.dataset['state'] = state
  Array.from(row.cells).forEach((cell, index) => {
    cell.hidden = index >= cells.length
    cell.colSpan = index === cells.length - 1 ? row.cells.length - index : 1
    const [element, content] = [cell.querySelector('button') ?? cell, cells[index] ?? '']
    if (typeof content === 'string') setText(element, content)
    else if (!content.isEqualNode(element.firstChild)) element.replaceChildren(content)
  })
  const button = row.querySelector('button')
  if (button !== null) setAttributes(button, { 'aria-label': label })
  if (signed === undefined) return
  row.style.setProperty('--signed', String(signed.count))
  row.style.setProperty('--signers', String(signed.of > DOTS_LIMIT ? 0 : signed.of))
}
